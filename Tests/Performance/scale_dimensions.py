"""The things that a cluster has many of, and how scale.py adds, removes and requests them."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from contextlib import closing

from harness import USER, Cluster, rpc, wait_until
from harness import bulk_clients as bulk
from harness.batches import batch, now

PUT = bulk.etcd_call("KV/Put", rpc.PutRequest(key=b"key", value=bytes(64)))
RECORD = batch([(now(), None, bytes(64))])
# Items come and go in multiples of this: the partitions of a topic, or the watches of a connection.
UNIT = 10


class Dimension(ABC):
    """Numbered items. `size` is the default for 10 N."""

    size: int
    is_secured = False

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster

    @abstractmethod
    def add(self, numbers: range) -> None: ...

    @abstractmethod
    def remove(self, numbers: range) -> None: ...

    def etcd(self, calls: Iterable[bulk.Call]) -> None:
        with closing(bulk.BulkGRPC(self.cluster.nodes[0])) as client:
            client.run(calls)

    def kafka(self, requests: Iterable[bulk.Request]) -> None:
        with closing(bulk.BulkKafka(self.cluster)) as client:
            client.run(requests)


class RaftGroups(Dimension):
    """Each item is a Raft group, which needs an election after a restart."""

    @abstractmethod
    def write(self, numbers: Iterable[int]) -> None: ...


class Keyspaces(RaftGroups):
    """With one key each. The default keyspace counts towards the limit of 100,000."""

    size = 100_000

    def name(self, number: int) -> str:
        return f"k{number}" if number else "default"

    def add(self, numbers: range) -> None:
        for start in range(0, len(numbers), 1000):
            part = numbers[start : start + 1000]
            self.etcd(bulk.named("Keyspaces/CreateKeyspace", self.name(n)) for n in part if n)
            self.fill(part)

    def fill(self, numbers: range) -> None:
        self.write(numbers)

    def remove(self, numbers: range) -> None:
        self.etcd(bulk.named("Keyspaces/DropKeyspace", self.name(n)) for n in numbers)

    def write(self, numbers: Iterable[int]) -> None:
        self.etcd(PUT._replace(keyspace=self.name(n)) for n in numbers)


class LeasedKeyspaces(Keyspaces):
    """With a lease of an hour each."""

    size = 10_000

    def fill(self, numbers: range) -> None:
        grant = rpc.LeaseGrantRequest(TTL=3600)
        self.etcd(bulk.etcd_call("Lease/LeaseGrant", grant, self.name(n)) for n in numbers)


class Partitions(RaftGroups):
    """With one record each."""

    size = 50_000
    per_topic = UNIT

    def add(self, numbers: range) -> None:
        for start in range(0, len(numbers), 1000):
            part = numbers[start : start + 1000]
            self.kafka(bulk.create_topic(f"t{n}", self.per_topic) for n in part[:: self.per_topic])
            self.write(part)

    def remove(self, numbers: range) -> None:
        self.kafka(bulk.delete_topic(f"t{n}") for n in numbers[:: self.per_topic])

    def write(self, numbers: Iterable[int]) -> None:
        self.kafka(bulk.produce(f"t{n - n % self.per_topic}", n % self.per_topic, RECORD) for n in numbers)


class Topics(Partitions):
    size = 10_000
    per_topic = 1


class Tenants(Dimension):
    """With their default keyspaces."""

    size = 10_000
    is_secured = True

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        wait_until(lambda: cluster.cli("cluster", "secure", "--admin", USER), ignore=AssertionError)

    def add(self, numbers: range) -> None:
        self.etcd(bulk.named("Tenants/CreateTenant", f"t{n}") for n in numbers)

    def remove(self, numbers: range) -> None:
        self.etcd(bulk.named("Tenants/DeleteTenant", f"t{n}") for n in numbers)


class Leases(Dimension):
    """In one keyspace."""

    size = 100_000

    def add(self, numbers: range) -> None:
        self.etcd(
            bulk.etcd_call("Lease/LeaseGrant", rpc.LeaseGrantRequest(ID=n + 1, TTL=3600)) for n in numbers
        )

    def remove(self, numbers: range) -> None:
        self.etcd(bulk.etcd_call("Lease/LeaseRevoke", rpc.LeaseRevokeRequest(ID=n + 1)) for n in numbers)


class ConsumerGroups(Dimension):
    """With one committed offset each, and no members."""

    size = 100_000

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.kafka([bulk.create_topic("topic", 1), bulk.find_coordinator("group")])

    def add(self, numbers: range) -> None:
        self.kafka(bulk.commit_offset(f"g{n}", "topic") for n in numbers)

    def remove(self, numbers: range) -> None:
        self.kafka(bulk.delete_group(f"g{n}") for n in numbers)


class Connections(Dimension):
    """To one node's etcd port, idle after one read."""

    size = 10_000
    per_connection = 1

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.clients: dict[int, bulk.BulkGRPC] = {}

    def add(self, numbers: range) -> None:
        for number in numbers[:: self.per_connection]:
            self.clients[number] = bulk.BulkGRPC(self.cluster.nodes[0])
            self.use(self.clients[number], number)

    def use(self, client: bulk.BulkGRPC, number: int) -> None:
        client.run([bulk.etcd_call("KV/Range", rpc.RangeRequest(key=b"key", serializable=True))])

    def remove(self, numbers: range) -> None:
        for number in numbers[:: self.per_connection]:
            self.clients.pop(number).close()


class Watches(Connections):
    """On one node, each with a stream and a key of its own."""

    size = 100_000
    per_connection = UNIT

    def use(self, client: bulk.BulkGRPC, number: int) -> None:
        watches = (rpc.WatchCreateRequest(key=b"w%d" % n) for n in range(number, number + UNIT))
        client.run(
            (bulk.etcd_call("Watch/Watch", rpc.WatchRequest(create_request=w)) for w in watches),
            streaming=True,
        )


DIMENSIONS: dict[str, type[Dimension]] = {
    "keyspaces": Keyspaces,
    "leased-keyspaces": LeasedKeyspaces,
    "partitions": Partitions,
    "topics": Topics,
    "tenants": Tenants,
    "leases": Leases,
    "consumer-groups": ConsumerGroups,
    "watches": Watches,
    "connections": Connections,
}
