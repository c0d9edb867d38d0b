"""Placement follows a skewed load, and `martlet doctor` names what no move can spread."""

import time
from collections import Counter
from contextlib import suppress

import grpc
import pytest
from confluent_kafka import Producer

from harness import consume, create_topic, wait_until
from harness.diagnosis import doctor, read_bundle, wait_for_check
from harness.etcd import rpc
from harness.workloads import Workload, assert_exactly_once

CHECK = "hot-partitions"
KEY = b'canary\x1b[2J\n"\xff'
SHOWN = r'"canary\x1b[2J\x0a\x22\xff"'


class Records(Workload):
    """Writes at the same rate to each partition in `hot`."""

    def start(self, topic):
        self.hot = []
        self._topic, self._sent = topic, {}
        self._producer = Producer(self.cluster.kafka_config({"enable.idempotence": True, "log_level": 0}))
        self._repeat(self._send, 0.03)
        return self

    def _send(self):
        for partition in self.hot:
            key = b"%d" % len(self._sent)
            self._sent[key] = key.ljust(2_000)
            self._producer.produce(self._topic, self._sent[key], key, partition)
        assert self._producer.flush(120) == 0

    def partitions(self):
        return self._producer.list_topics(self._topic, timeout=30).topics[self._topic].partitions

    def leaders(self):
        return {index: partition.leader for index, partition in self.partitions().items()}

    def assert_nothing_moves(self, seconds):
        def placement():
            return {index: partition.replicas for index, partition in self.partitions().items()}

        before = placement()
        for _ in range(seconds * 5):
            time.sleep(0.2)
            assert placement() == before

    def verify(self):
        found = [(message.key(), message.value()) for message in consume(self.cluster, self._topic)]
        assert_exactly_once(found, self._sent)


class Poller(Workload):
    """Reads one key over and over."""

    def start(self, login=None, pause=0.005, **options):
        client = self.cluster.etcd(**options)
        if login:
            client.login(*login)

        def read():
            with suppress(grpc.RpcError):
                client.get(KEY, serializable=True)

        self._repeat(read, pause)
        return self


class Deleter(Workload):
    """Deletes one key over and over."""

    def start(self, in_transaction):
        client, delete = self.cluster.etcd(), rpc.DeleteRangeRequest(key=KEY)
        txn = rpc.TxnRequest(success=[rpc.RequestOp(request_delete_range=delete)])
        self._repeat(lambda: client.kv.Txn(txn) if in_transaction else client.kv.DeleteRange(delete), 0.005)
        return self


def configure(admin, interval_ms, min_load=10_000):
    settings = f"rebalance.load.interval.ms={interval_ms}", f"rebalance.min.load.bytes={min_load}"
    # A new cluster rejects them until its nodes have agreed on a feature level.
    wait_until(
        lambda: admin.cli("cluster", "config", "set", *settings), "the settings", ignore=AssertionError
    )


@pytest.mark.long
@pytest.mark.parametrize("replicas", [3, 1], ids=["leaders", "replicas"])
def test_a_skewed_load_is_spread_and_stays(make_cluster, replicas):
    cluster = make_cluster(3)
    configure(cluster, 300)
    create_topic(cluster, "orders", 9, replicas)
    cluster.cli("cluster", "rebalance")
    with Records(cluster).start("orders") as load:
        load.hot = range(9)
        load.assert_nothing_moves(seconds=4)
        assert doctor(cluster)[CHECK]["status"] == "ok"

        cluster.cli("cluster", "rebalance", "--pause")
        partitions = load.partitions()
        load.hot = [index for index in range(9) if partitions[index].replicas[0] == partitions[0].replicas[0]]
        load.assert_nothing_moves(seconds=3)
        cluster.cli("cluster", "rebalance", "--resume")

        def is_spread():
            leaders = load.leaders()
            counts = sorted(Counter(leaders.values()).values())
            return counts == [3, 3, 3] and len({leaders[index] for index in load.hot}) == 3

        wait_until(is_spread, "one hot partition on each node", 120, interval=0.3)
        cluster.cli("cluster", "rebalance")
        # Longer than the cooldown.
        load.assert_nothing_moves(seconds=7)

        load.hot = [4]
        wait_for_check(cluster, CHECK, "warning", "orders/4 is too hot to move")
        load.assert_nothing_moves(seconds=2)
        load.stop()
        load.verify()
    wait_for_check(cluster, CHECK, "ok")


@pytest.mark.long
def test_doctor_names_a_hot_key_but_a_bundle_does_not(single, tmp_path):
    def bundled():
        path = tmp_path / f"{time.monotonic_ns()}.tar.gz"
        single.cli("debug", "bundle", path, check=False)
        files = read_bundle(path)
        return "one key of keyspace default" in files["doctor.json"] and files

    configure(single, 500)
    with Poller(single).start():
        wait_for_check(single, CHECK, "warning", SHOWN)
        assert "canary" not in str(wait_until(bundled, "a bundle with the finding"))


@pytest.mark.long
def test_a_cluster_admin_sees_only_its_own_tenants_keys(tenants):
    configure(tenants.admin, 1_000)
    with Poller(tenants.create_tenant("acme")).start():
        checks = wait_for_check(tenants.admin, CHECK, "warning", "tenant acme: one key of keyspace default")
        assert "canary" not in str(checks)
    with Poller(tenants.root).start():
        wait_for_check(tenants.admin, CHECK, "warning", SHOWN)


@pytest.mark.long
def test_a_keyspace_with_its_own_users_hides_its_keys(single):
    configure(single, 500)
    single.cli("keyspace", "create", "private")
    with single.etcd(keyspace="private") as client:
        client.auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret"))
        client.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
        client.auth.AuthEnable(rpc.AuthEnableRequest())
    wait_for_check(single, CHECK, "ok")
    with Poller(single).start(("root", "secret"), keyspace="private"):
        assert "canary" not in str(wait_for_check(single, CHECK, "warning", "one key of keyspace private"))


@pytest.mark.long
def test_a_read_counts_with_the_size_of_its_value(single):
    # The poller's requests alone stay below this load.
    configure(single, 2_000, min_load=400_000)
    single.etcd().put(KEY, bytes(100_000))
    with Poller(single).start(pause=0.015):
        wait_for_check(single, CHECK, "warning", SHOWN)


@pytest.mark.long
@pytest.mark.parametrize("in_transaction", [False, True])
def test_deletes_make_a_key_hot(single, in_transaction):
    configure(single, 1_000)
    with Deleter(single).start(in_transaction):
        wait_for_check(single, CHECK, "warning", SHOWN)
