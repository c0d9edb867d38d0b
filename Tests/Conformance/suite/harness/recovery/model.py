"""The state of one run, and the check that follows each step."""

import time

from .ledger import Ledger, LedgerMismatch, differences
from .observer import expect_no, observe
from .workload import Workload

CLEANUP_INTERVAL_SECONDS = 5


class Model:
    """`site` is the cluster under test, and `remote` another one that receives copies.

    `backups` has the ledger's snapshot for each backup ID, oldest first.
    """

    def __init__(self, site, remote, random):
        self.site, self.remote, self.random = site, remote, random
        self.ledger = Ledger()
        self.workload = Workload(site, self.ledger, random)
        self.backups = {}
        self.standby = None
        self.is_deletion_paused = False
        self._started = time.monotonic()

    def log(self, *words):
        print(f"{time.monotonic() - self._started:6.1f} s", *words)

    def run(self, steps):
        try:
            self.workload.populate()
            for step in steps:
                self.workload.advance()
                self.log(step.__name__)
                step(self)
                self.check()
        finally:
            self.discard_standby()

    def check(self, named=()):
        """Compare everything with the ledger, except the resources whose loss a command has `named`."""

        def compare():
            both = self.ledger.entries, observe(self.site)
            return differences(*({p: v for p, v in each.items() if p[:3] not in named} for each in both))

        expect_no(compare, "the cluster differs from the ledger")
        self.check_backups()
        if self.standby:
            self.standby.check_kept()

    def check_backups(self):
        if self.backups and (missing := self.backups.keys() - self.site.backup_ids()):
            raise LedgerMismatch(f"backups were deleted: {sorted(missing)}")

    def allow_cleanup(self):
        """Give a wrong deletion time to happen. A correct cluster does nothing that could be awaited."""
        time.sleep(CLEANUP_INTERVAL_SECONDS + 1)

    def diverge(self):
        """Call this before the cluster loses data, so that a standby holds the only copy."""
        if self.standby:
            self.standby.catch_up()
            self.standby.has_diverged = True

    def discard_standby(self):
        if self.standby:
            self.standby.close()
            self.standby = None
