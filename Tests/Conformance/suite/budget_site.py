"""What a row of test_budgets.py works with."""

from dataclasses import dataclass

from harness import wait_until
from harness.cluster import Cluster, Node
from harness.tenants import Account, Tenants

MEMORY = 256 << 20
DESCRIPTORS = 2048


@dataclass
class Site:
    """One secured node with `--memory` MEMORY. `hog` and `other` are the admins of two tenants.

    Each row gets a new `hog`, which is suspended before the row's context ends. `other` has the topic "t".
    """

    tenants: Tenants
    cluster: Cluster
    node: Node
    hog: Account
    other: Account


def delaying(budget, exhaust):
    """Adds to `exhaust(site, stack)` the proof that it has used up a share that only delays work."""

    def checked(site, stack):
        sample = f'martlet_budget_delays_total{{budget="{budget}"}}'
        before = site.node.metric(sample)
        check = exhaust(site, stack)
        wait_until(lambda: site.node.metric(sample) > before, f"the share of {budget}")
        return check

    return checked
