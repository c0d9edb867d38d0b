"""A --dev node grows into a cluster by the steps in docs/operations/bootstrap.md."""

from harness import consume, create_topic, produce
from harness.consumers import commit_offset, committed_offset
from harness.runbook import Runbook


def test_a_dev_node_grows_into_a_cluster_that_outlives_it(make_cluster):
    cluster = make_cluster(1, secured=True, start=False)
    with Runbook(cluster, "docs/operations/bootstrap.md", "Grow a single node") as runbook:
        first = runbook.run("--dev")
        cluster.start()
        cluster.etcdctl("put", "key", "from dev")
        create_topic(cluster, "orders")
        produce(cluster, "orders", [b"one", b"two"])
        commit_offset(cluster, "billing", "orders", 1)

        refused = cluster.cli("cluster", "add", cluster.new_node().peer, check=False)
        assert refused.returncode != 0
        assert "--name n1 --cluster n1=HOST:PORT" in refused.stderr
        assert len(cluster.etcdctl("member", "list").stdout.splitlines()) == 1

        first.stop()
        runbook.run("--cluster n1=")
        for _ in range(2):
            runbook.run("cluster add", retry=True)
            runbook.run("--join")
        runbook.run("cluster health", retry=True)

    assert f"https://{first.peer}" in cluster.etcdctl("member", "list").stdout
    first.kill()
    cluster.wait_for_brokers()
    cluster.running[0].wait_ready()
    assert cluster.etcd().get(b"key") == b"from dev"
    assert [message.value() for message in consume(cluster, "orders")] == [b"one", b"two"]
    assert committed_offset(cluster, "billing", "orders") == 1
