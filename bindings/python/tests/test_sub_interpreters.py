"""Each interpreter gets errors of its own classes, as an application under mod_wsgi needs."""

import _testcapi
import sys
import threading

import tenure
from support.programs import script_of


def catch_each_kind():
    client = tenure.Client("memory://")
    lock = client.lock("k")
    guard = lock.acquire()

    def show(call):
        try:
            call()
        except tenure.Error as error:
            print(type(error).__name__, getattr(error, "key", None), flush=True)

    show(lambda: lock.acquire(wait=0))
    show(client.lock("k", ttl=0).acquire)
    guard.release()
    show(guard.ensure_held)
    client.close()
    show(lock.acquire)
    # A sub-interpreter must end without threads.
    for thread in threading.enumerate():
        if thread is not threading.current_thread():
            thread.join()


CAUGHT = ["Busy k", "Invalid None", "Lost None", "Closed None"]


def test_interpreters_that_follow_each_other_catch_their_errors(programs):
    def program(script):
        for _ in range(2):
            assert _testcapi.run_in_subinterp(script) == 0

    assert programs.run(program, script_of(catch_each_kind, ())) == CAUGHT * 2


def test_a_sub_interpreter_and_the_main_one_catch_their_errors(programs):
    def program(script):
        exec(script, {})
        assert _testcapi.run_in_subinterp(script) == 0
        exec(script, {})

    assert programs.run(program, script_of(catch_each_kind, ())) == CAUGHT * 3


def test_an_error_keeps_its_class_after_imports_have_ended(programs):
    def program():
        class Late:
            def __init__(self, guard):
                self.guard = guard
                self.expected = tenure.Lost
                self.output = sys.stdout

            def __del__(self):
                try:
                    __import__("tenure")
                except ImportError:
                    self.output.write("no imports\n")
                try:
                    self.guard.ensure_held()
                except self.expected as error:
                    self.output.write(f"{error.reason}\n")

        with tenure.Client("memory://") as client, client.lock("k").acquire() as guard:
            sys.modules["__main__"].late = Late(guard)

    assert programs.run(program) == ["no imports", "released"]


def test_a_second_import_shares_the_errors_of_the_first(programs):
    def program(script):
        exec(script, {})
        first = {name: module for name, module in sys.modules.items() if name.startswith("tenure")}
        for name in first:
            del sys.modules[name]
        exec(script, {})
        second = sys.modules["tenure"]
        assert second.Client is not tenure.Client
        for name in ["Error", "Busy", "Unavailable", "Lost", "Refused", "Invalid", "Closed"]:
            assert getattr(second, name) is getattr(tenure, name)
        sys.modules.update(first)
        exec(script, {})

    assert programs.run(program, script_of(catch_each_kind, ())) == CAUGHT * 3
