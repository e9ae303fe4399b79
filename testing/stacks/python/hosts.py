"""Locks inside of uWSGI and Celery, and the command at a terminal. The argument names the host."""

import contextlib
import http.client
import os
import pty
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = str(Path(__file__).parent)

# Each worker serves two calls, so most come from workers that have replaced others.
CALLS = 10

# The tool starts its witness of Ctrl-C just after the command.
AWAIT_WITNESS = (
    'until [ -z "$TENURE_KEY" ] || cat /proc/*/stat 2>&- | grep -q "(exe) S $PPID "; do :; done'
)


@contextlib.contextmanager
def running(command: list[str], descriptors: tuple[int, ...] = ()) -> Iterator[None]:
    environment = os.environ | {"PYTHONPATH": HERE, "PYTHONDONTWRITEBYTECODE": "1"}
    with subprocess.Popen(
        command, env=environment, pass_fds=descriptors, start_new_session=True
    ) as master:
        try:
            yield
        finally:
            os.killpg(master.pid, signal.SIGKILL)


def check_holds(holds: list[str]) -> None:
    fencing_tokens, processes = zip(*(map(int, hold.split()) for hold in holds), strict=True)
    assert list(fencing_tokens) == sorted(set(fencing_tokens)), holds
    assert len(set(processes)) > 2, holds


def uwsgi() -> None:
    """By default, it forks without Python's hooks."""
    listener = socket.create_server(("127.0.0.1", 0))
    command = [
        str(Path(sys.executable).with_name("pyuwsgi")),
        "--master",
        "--processes=2",
        "--module=hosted",
    ]
    command += ["--max-requests=2", "--min-worker-lifetime=0"]
    command += [f"--http-socket=fd://{listener.fileno()}"]

    def get() -> str:
        connection = http.client.HTTPConnection(*listener.getsockname())
        connection.request("GET", "/")
        return connection.getresponse().read().decode()

    with listener, running(command, (listener.fileno(),)):
        check_holds([get() for _ in range(CALLS)])


def celery() -> None:
    import hosted

    command = [sys.executable, "-m", "celery", "--app=hosted.celery", "worker", "--concurrency=2"]
    command += ["--max-tasks-per-child=2", "--without-gossip", "--without-mingle"]
    with running(command):
        check_holds([hosted.task.delay().get() for _ in range(CALLS)])


def goes_on(script: str, is_interrupted: bool) -> bool:
    """Runs a script at a terminal. Returns whether the step after it has run."""
    process, terminal = pty.fork()
    if process == 0:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os.execvp("sh", ["sh", "-c", f"{script}; echo next step"])
    screen = b""
    # On Linux, the end of the session is an error.
    with contextlib.suppress(OSError):
        while output := os.read(terminal, 1_000):
            screen += output
            if is_interrupted and b"started" in screen:
                os.write(terminal, b"\x03")
                is_interrupted = False
    os.waitpid(process, 0)
    assert b"started" in screen, screen
    return b"next step" in screen


def terminal() -> None:
    """`tenure run` lets a script go on exactly if flock does."""
    work = "echo started; while :; do sleep 0.02; done"
    for command, is_interrupted in [
        (f"timeout -s INT 1 sh -c '{work}'", False),
        (f"sh -c '{work}'", True),
        (f"sh -c 'trap \"exit 1\" INT; {AWAIT_WITNESS}; {work}'", True),
    ]:
        for locker in ["flock order.lock", '"$TENURE_COMMAND" run order --']:
            assert goes_on(f"{locker} {command}", is_interrupted) != is_interrupted, (
                locker,
                command,
            )


if __name__ == "__main__":
    # A hang must fail, and must stop the master.
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("the program hangs"))
    signal.alarm(120)
    {"uwsgi": uwsgi, "celery": celery, "terminal": terminal}[sys.argv[1]]()
