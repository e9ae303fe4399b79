"""Memory, threads and descriptors. TENURE_TEST_ACQUISITIONS=100000 runs the full count."""

import asyncio
import gc
import os
import signal
import sys
from pathlib import Path

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.waits import until

ACQUISITIONS = int(os.environ.get("TENURE_TEST_ACQUISITIONS", "1000"))


def usage(program):
    """Threads, descriptors and resident bytes."""
    process = Path(f"/proc/{program.process.pid}")
    pages = int((process / "statm").read_text().split()[1])
    threads = len(os.listdir(process / "task"))
    return threads, len(os.listdir(process / "fd")), pages * os.sysconf("SC_PAGE_SIZE")


def test_acquisitions_leak_nothing(programs, url, key, api):
    async def program(url, key, api, count):
        options = OPTIONS | {"fence_retention": 1}
        blocking = tenure.Client(url, **options)
        aio = tenure.asyncio.Client(url, **options)
        blocks = []
        # The first round fills pools and caches.
        for numbers in [range(-300, 0), range(count)]:
            for number in numbers:
                if api == "asyncio":
                    async with aio.lock(f"{key}:{number}").acquire():
                        pass
                else:
                    with blocking.lock(f"{key}:{number}").acquire():
                        pass
            await asyncio.sleep(0)
            gc.collect()
            blocks.append(sys.getallocatedblocks())
            print("done")
            input()
        print(blocks[1] - blocks[0])

    signal.alarm(2 * PATIENCE + ACQUISITIONS // 100)
    worker = programs.start(program, url, key, api, ACQUISITIONS)
    worker.expect("done")
    threads, descriptors, memory = usage(worker)
    worker.proceed()
    worker.expect("done")
    after = usage(worker)
    worker.proceed()
    [objects] = worker.finish()
    print(f"before {(threads, descriptors, memory)}, after {after}, {objects} more objects")
    assert after[:2] == (threads, descriptors)
    # At the full count, this is 20 bytes for each acquisition: less than any allocation.
    assert after[2] - memory < 2_000_000
    # A loop keeps up to a hundred cancelled timers, of a few objects each.
    assert int(objects) < 700


def test_clients_and_loops_that_have_ended_leave_no_thread_or_descriptor(programs, url, key):
    def program(url, key):
        async def in_a_loop():
            async with tenure.asyncio.Client(url, **OPTIONS).lock(key).acquire():
                pass

        kept = tenure.Client(url, **OPTIONS)
        kept.lock(key).inspect()
        print("ready")
        input()
        for _ in range(10):
            tenure.Client(url, **OPTIONS).lock(key).acquire().release()
            with tenure.Client(url, **OPTIONS) as client:
                client.lock(key).acquire().release()
            asyncio.run(in_a_loop())
        gc.collect()
        print("done")
        input()

    worker = programs.start(program, url, key)
    worker.expect("ready")
    before = usage(worker)[:2]
    worker.proceed()
    worker.expect("done")
    until(lambda: usage(worker)[:2] == before)
    worker.proceed()
    worker.finish()
