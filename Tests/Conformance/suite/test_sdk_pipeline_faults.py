"""The order pipeline under minutes of random faults.

$PIPELINE_FAULTS is the number of faults.
"""

import os
import random
import signal

import pytest

from harness.order_pipeline import OrderPipeline

pytestmark = pytest.mark.faults


@pytest.mark.timeout(3000)
def test_totals_stay_exact_under_random_faults(make_cluster):
    cluster = make_cluster(3, secured=True)
    chance = random.Random()

    def kill_node(node, instance):
        node.kill()
        pipeline.wait_for_progress()
        node.start()

    def freeze_node(node, instance):
        node.process.freeze()
        try:
            pipeline.wait_for_progress()
        finally:
            node.process.send_signal(signal.SIGCONT)

    def kill_pipeline(node, instance):
        pipeline.restart(instance)

    def stop_pipeline(node, instance):
        pipeline.restart(instance, signal.SIGTERM)

    def freeze_pipeline(node, instance):
        """The other instance takes over, and this one wakes up as a zombie, perhaps within a transaction."""
        frozen = pipeline.instances[instance]
        frozen.send_signal(signal.SIGSTOP)
        # A commit that was under way can pass for progress once.
        pipeline.wait_for_progress()
        pipeline.wait_for_progress()
        pipeline.zombies.add(instance)
        frozen.send_signal(signal.SIGCONT)

    def kill_everything(node, instance):
        for each in cluster.nodes:
            each.kill()
        pipeline.restart(instance)
        cluster.start()

    faults = [kill_node, freeze_node, kill_pipeline, stop_pipeline, freeze_pipeline, kill_everything]
    count = int(os.environ.get("PIPELINE_FAULTS", "40"))
    with OrderPipeline(cluster) as pipeline:
        for instance in "ab":
            pipeline.start(instance)
        for fault in (faults + chance.choices(faults, [6, 2, 6, 2, 1, 2], k=count))[:count]:
            pipeline.wait_for_progress()
            node, instance = chance.choice(cluster.nodes), chance.choice("ab")
            print(fault.__name__, node, instance, flush=True)
            fault(node, instance)
        pipeline.wait_for_progress()
        print(pipeline.finish(), "orders")
