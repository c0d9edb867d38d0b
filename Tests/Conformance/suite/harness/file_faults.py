"""Fails the file system calls of real processes, through the preloaded library file_faults.c.

    faults = FileFaults(node.folder, node.data)
    node.env |= faults.env
    node.start()
    faults.fail_at_random(seed=1, rate=0.001)
    ...
    faults.stop()
    assert faults.injected

A plan applies at once to every process that has `env`, and lasts across their restarts.
"""

import ctypes
import mmap
import shutil
import tempfile
from pathlib import Path
from typing import NamedTuple

from .system import run

SOURCE = Path(__file__).with_suffix(".c")

# In the order of the library's bits. "short" halves a read or a write.
FAULTS = ("EIO", "ESTALE", "ENOSPC", "EMFILE", "EINTR", "short")
_MILLION, _NEVER = 1_000_000, 2**64 - 1


class Injection(NamedTuple):
    number: int
    origin: int  # The same for calls with the same stack on the same kind of path.
    fault: str
    call: str
    path: str


class _Plan(ctypes.Structure):
    _names = ("faults", "first", "last", "rate", "seed", "calls", "persistent", "broken", "origin", "traces")
    _fields_ = [(name, ctypes.c_uint64) for name in _names]


class FileFaults:
    """Faults in calls on the paths at or below `roots`. Its own files go into a new folder in `folder`.

    A fault goes only to calls that can have it: EMFILE to those that open, ENOSPC to those that allocate.
    """

    def __init__(self, folder, *roots):
        own = Path(tempfile.mkdtemp(prefix="file-faults-", dir=folder))
        self.library, self._log, plan = own / "file_faults.so", own / "log", own / "plan"
        run(shutil.which("cc") or "clang", "-shared", "-fPIC", "-o", self.library, SOURCE, "-ldl")
        self._log.touch()
        plan.write_bytes(bytes(ctypes.sizeof(_Plan)))
        with plan.open("r+b") as file:
            self._plan = _Plan.from_buffer(mmap.mmap(file.fileno(), 0))
        self.env = {
            "LD_PRELOAD": str(self.library),
            "FILE_FAULTS_PLAN": str(plan),
            "FILE_FAULTS_LOG": str(self._log),
            "FILE_FAULTS_ROOTS": ":".join(str(Path(root).resolve()) for root in roots),
        }

    def trace(self, *faults):
        """Fail nothing, but list in `injected`, with the fault "none", the calls that could have one."""
        self._begin(faults, first=_NEVER, traces=True)

    def fail_call(self, number, *faults, persistent=False, origin=0):
        """Fail the `number`th call from now on that can have one of `faults`, and has `origin` if given.

        If `persistent`, the same call on the same path keeps failing, which defeats retries.
        """
        self._begin(faults, first=number, last=number, persistent=persistent, origin=origin)

    def fail_at_random(self, seed, rate, faults=FAULTS):
        """Fail each call with the probability `rate`, with one of the `faults` that it can have."""
        self._begin(faults, rate=rate, seed=seed)

    def stop(self):
        self._plan.faults = 0

    def _begin(self, faults, first=1, last=_NEVER, rate=1, seed=0, persistent=False, origin=0, traces=False):
        self.stop()
        plan = self._plan
        plan.first, plan.last, plan.rate, plan.seed, plan.calls = first, last, round(rate * _MILLION), seed, 0
        plan.persistent, plan.broken, plan.origin, plan.traces = persistent, 0, origin, traces
        plan.faults = sum(1 << FAULTS.index(fault) for fault in set(faults))

    @property
    def calls(self):
        """How many calls the current plan has counted."""
        return self._plan.calls

    @property
    def injected(self):
        """Every fault since the last `forget`, oldest first."""
        rows = (line.split(" ", 4) for line in self._log.read_text(errors="replace").split("\n")[:-1])
        return [Injection(int(number), int(origin), *rest) for number, origin, *rest in rows]

    def forget(self):
        self._log.write_bytes(b"")
