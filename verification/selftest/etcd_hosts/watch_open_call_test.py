# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
"""`gates watch` on a call in progress. usage: watch_open_call_test.py PROMTACT MODEL_DISK"""
import select
import unittest

from machine import Disk
from watch_test import Watched
from watching import metrics


class OpenCalls(Watched):
    def test_a_sync_whose_thread_wakes_often_is_never_lost(self):
        # Every other block is dirty, so each is a request, and the sync takes several seconds.
        self.serve(disk=Disk(size_mib=320, iops=4000))
        self.tell("os.write(log, bytes(240 << 20)); os.fsync(log)")
        self.tell("os.posix_fadvise(log, 0, 0, os.POSIX_FADV_DONTNEED)")
        self.machine.impair()
        watch = self.watch()
        self.tell("[os.pwrite(log, bytes(4096), at) for at in range(0, 240 << 20, 8192)]")
        self.tell("os.fdatasync(log)", wait=False)
        shown = ""
        while not select.select([self.server.stdout], [], [], 0)[0]:
            age = metrics(watch.address)["promtact_watch_unfinished_seconds"]
            shown += "+" if age > 1 else "-"
        self.assertRegex(shown, r"^-*\+{3,}-*$")
        longest = watch.stop()["longest"]
        self.assertEqual([stall["call"] for stall in longest].count("fdatasync"), 1, longest)


if __name__ == "__main__":
    unittest.main()
