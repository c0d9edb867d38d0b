"""Random sequences of backups, restores, mirrors and recoveries on real nodes, checked against a ledger.

RECOVERY_SEEDS='7 8' chooses the seeds, and RECOVERY_STEPS='mirror rollback switch' replaces their steps.
A seed fixes the steps and the data, but not the nodes' timing.
"""

import os
from random import Random

import pytest

from harness.recovery.model import Model
from harness.recovery.site import Site
from harness.recovery.steps import STEPS, plan

CHOSEN_SEEDS = [int(seed) for seed in os.environ.get("RECOVERY_SEEDS", "").split()]
CHOSEN_STEPS = os.environ.get("RECOVERY_STEPS", "").split()

pytestmark = pytest.mark.timeout(1200)


@pytest.fixture(scope="module")
def remote(make_module_cluster):
    return Site(make_module_cluster(1, secured=True, start=False))


@pytest.fixture
def run_model(make_cluster, remote, seed):
    def run(names):
        names = CHOSEN_STEPS or names
        print(f"RECOVERY_SEEDS={seed} RECOVERY_STEPS='{' '.join(names)}'")
        random, size = Random(seed), 3 if "force_new_cluster" in names else 1
        flags = ["--shards", str(random.randint(1, 2))]
        site = Site(make_cluster(size, secured=True, start=False, flags=flags))
        Model(site, remote, random).run([STEPS[name] for name in names])

    return run


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or range(3))
def test_short_sequence(run_model, seed):
    run_model(plan(seed, share=3))


@pytest.mark.long
@pytest.mark.parametrize("seed", CHOSEN_SEEDS or range(1, 5))
def test_every_step(run_model, seed):
    run_model(plan(seed, share=1))
