"""gevent. Each program imports for itself, since the order of patching and importing matters."""

import pytest

from support import OPTIONS


@pytest.mark.parametrize("patched", ["first", "after a call", "without threads"])
def test_greenlets_wait_for_each_other_and_events_arrive(programs, url, server, key, patched):
    def program(url, key, patched):
        import gevent.monkey

        if patched != "after a call":
            gevent.monkey.patch_all(thread=patched == "first")
        import logging

        import tenure

        events = []
        logger = logging.getLogger("tenure")
        logger.setLevel(logging.DEBUG)
        logger.addFilter(lambda record: events.append(record.getMessage()))
        lock = tenure.Client(url, **OPTIONS).lock(key)
        lock.acquire().release()
        if patched == "after a call":
            gevent.monkey.patch_all()
        counter = [0]

        def work():
            with lock.acquire():
                seen = counter[0]
                gevent.sleep(0.001)
                counter[0] = seen + 1

        gevent.joinall([gevent.spawn(work) for _ in range(20)], raise_error=True)
        while sum(event.startswith("released") for event in events) < 21:
            gevent.sleep(0.001)
        print(counter[0])

    assert programs.run(program, url, key, patched) == ["20"]
    assert server.is_clean(key)


def test_a_killed_greenlet_and_a_timeout_leave_the_queue(programs, url, rival, server, key):
    def program(url, key):
        import gevent.monkey

        gevent.monkey.patch_all()
        import tenure

        lock = tenure.Client(url, **OPTIONS).lock(key)
        waiter = gevent.spawn(lock.acquire)
        while not lock.inspect().waiting:
            gevent.sleep(0.001)
        waiter.kill()
        with gevent.Timeout(0.02, False):
            lock.acquire()
        lock.inspect()
        print("ended")
        input()

    with rival.lock(key).acquire():
        program = programs.start(program, url, key)
        program.expect("ended")
        server.await_waiters(key, 0)
    program.proceed()
    program.finish()


def test_the_threads_of_the_hub_share_the_client_with_greenlets(programs, url, key):
    def program(url, key):
        import gevent.monkey

        gevent.monkey.patch_all()
        import tenure

        lock = tenure.Client(url, **OPTIONS).lock(key)

        def work():
            for _ in range(20):
                lock.acquire().release()
            print("done")

        work()
        gevent.get_hub().threadpool.apply(work)
        work()

    assert programs.run(program, url, key) == ["done"] * 3


@pytest.mark.parametrize("threads", [True, False])
def test_a_waiting_greenlet_that_a_child_inherits_ends_there(programs, url, server, key, threads):
    def program(url, key, threads):
        import gevent.monkey

        gevent.monkey.patch_all(thread=threads)
        import os

        import tenure

        lock = tenure.Client(url, **OPTIONS).lock(key)

        def wait():
            try:
                with lock.acquire():
                    return "granted"
            except tenure.Closed:
                return "closed"

        guard = lock.acquire()
        waiter = gevent.spawn(wait)
        while not lock.inspect().waiting:
            gevent.sleep(0.001)
        child = os.fork()
        if child == 0:
            print("child", waiter.get(), lock.inspect().waiting)
            return
        os.waitpid(child, 0)
        guard.release()
        print("parent", waiter.get())

    assert programs.run(program, url, key, threads) == ["child closed 1", "parent granted"]
    assert server.is_clean(key)
