"""The tutorial's commands print what it shows, in both languages."""

import os
import socket
import sys
from pathlib import Path

import redis

from support import PATIENCE
from support.tutorial import blocks, follow

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs/tutorial.md").read_text(encoding="utf-8")
PRINTED_PORT = "7379"

# On a slow host, the lock may have expired and passed to Bob already.
EXPIRE_ALICES_LOCKS = """
for _, key in ipairs(KEYS) do
    if string.find(redis.call("GET", key) or "", "@alice$") then
        redis.call("PEXPIRE", key, 1)
    end
end
"""


def built_clone(directory):
    """Puts the builds of `cargo xtask python` where the tutorial's first step puts its own."""
    (directory / "docs").symlink_to(ROOT / "docs")
    (directory / "target/quick").mkdir(parents=True)
    (directory / "target/quick/tenure").symlink_to(os.environ["TENURE_COMMAND"])
    (directory / "target/quick/xtask").symlink_to(ROOT / "target/debug/xtask")
    (directory / "target/tutorial").symlink_to(sys.prefix)
    return directory


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def test_the_commands_print_what_the_tutorial_shows(tmp_path):
    port = free_port()
    page = PAGE.replace(PRINTED_PORT, str(port)).replace("$ cargo xtask", "$ target/quick/xtask")
    environment = {"PATH": os.environ["PATH"], "TENURE_CONFIG": ""}
    interruptions = []

    def skip_the_ttl(line):
        """The reader waits ten seconds for the lock of a killed or paused holder."""
        if "Killed" in line or "Stopped" in line:
            interruptions.append(line)
            with redis.Redis("127.0.0.1", port) as server:
                server.eval(EXPIRE_ALICES_LOCKS, 2, "demo", "{tickets}:lock")

    follow(page, built_clone(tmp_path), environment, PATIENCE, skip_the_ttl)
    assert len(interruptions) == 3


def test_the_python_is_that_of_the_shop():
    shop = (ROOT / "docs/examples/shop.py").read_text(encoding="utf-8")
    plain, guarded = blocks(PAGE, "python")
    assert plain in shop
    assert guarded in shop


def test_both_languages_have_the_same_commands_and_output():
    chinese = (ROOT / "docs/zh-CN/tutorial.md").read_text(encoding="utf-8")
    assert blocks(chinese) == blocks(PAGE)
