"""Runs a function in an interpreter of its own, for what must not happen to pytest's process.

Only the function's source gets there, with `OPTIONS` and the imports of the modules that it
names. It talks to its test by `print` and `input`.
"""

import contextlib
import inspect
import os
import re
import signal
import subprocess
import sys
import textwrap

from . import OPTIONS

# Python warns of each fork in a process that has threads, whatever they do.
FORK_WARNING = "ignore:This process:DeprecationWarning"


class Programs:
    """Starts processes, and kills what is left of them after the test."""

    def __init__(self, directory):
        self._directory = directory
        self._started = []

    def start(self, function, *args):
        return self.python("-c", script_of(function, args))

    def run(self, function, *args):
        """Returns the lines that the function has printed. It must succeed without a warning."""
        return self.start(function, *args).finish()

    def python(self, *arguments, **settings):
        errors = self._directory / f"stderr-{len(self._started)}"
        self._started.append(Program(arguments, errors, cwd=self._directory, **settings))
        return self._started[-1]

    def __enter__(self):
        return self

    def __exit__(self, *details):
        for program in self._started:
            program.clean_up()


class Program:
    def __init__(self, arguments, errors, **settings):
        self._errors = errors
        with errors.open("w") as stderr:
            self.process = subprocess.Popen(
                [sys.executable, "-u", "-W", FORK_WARNING, *arguments],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stderr,
                text=True,
                start_new_session=True,
                **settings,
            )

    @property
    def errors(self):
        return self._errors.read_text()

    def expect(self, line):
        assert self.process.stdout.readline() == f"{line}\n", self.errors

    def proceed(self):
        self.process.stdin.write("\n")
        self.process.stdin.flush()

    def wait(self):
        """Returns the exit code and the lines that were not read yet."""
        lines = self.process.stdout.read().splitlines()
        return self.process.wait(), lines

    def finish(self):
        code, lines = self.wait()
        assert (code, self.errors) == (0, ""), f"exit code {code}\n{self.errors}"
        return lines

    def clean_up(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.process.stdout.close()
        self.process.stdin.close()
        # pytest shows this if the test has failed.
        sys.stderr.write(self.errors)


def script_of(function, args):
    source = textwrap.dedent(inspect.getsource(function))
    modules = [name for name, value in function.__globals__.items() if inspect.ismodule(value)]
    named = [name for name in [*modules, "tenure.asyncio"] if re.search(rf"\b{name}\.", source)]
    imports = [f"import {name}" for name in named if name.partition(".")[0] in modules]
    call = f"{function.__name__}(*{args!r})"
    if inspect.iscoroutinefunction(function):
        call = f"import asyncio\nasyncio.run({call})"
    return "\n".join([*imports, f"OPTIONS = {OPTIONS!r}", source, call])
