"""Deleted things leave nothing behind. `make verify STEPS=churn` also follows memory and disk for an hour."""

from harness import find_paths, wait_until
from harness.churn import Churn


def test_churn_leaves_no_replica_folder_series_or_watch(make_cluster):
    cluster = make_cluster(3)
    churn = Churn(cluster)
    # The control group, the default keyspace, the coordinators and the lasting topic.
    lasting_groups = 19
    churn.run_rounds(range(3))

    def is_clean(node):
        page = node.get("/metrics")[1]
        assert 'topic="churn-' not in page and 'keyspace="churn-' not in page
        assert node.metric("martlet_groups") == lasting_groups
        assert node.metric("etcd_debugging_mvcc_watcher_total") == 0
        assert len(find_paths(node.data, "segments")) == 1
        return True

    for node in cluster.nodes:
        wait_until(lambda node=node: is_clean(node), f"{node} to clean up", ignore=AssertionError)
