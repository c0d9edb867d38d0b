"""What a row of test_budgets.py works with."""

from dataclasses import dataclass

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
