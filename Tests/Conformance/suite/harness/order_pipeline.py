"""Runs Examples/OrderPipeline against a cluster, and checks its output against its input."""

import json
import random
import signal
import threading
from collections import Counter

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from .cluster import Cluster
from .kafka import consume, create_topic
from .sdk import built_program, example_env
from .system import Process, wait_until

PARTITIONS = 4
INVALID_EVERY = 50
# By default, librdkafka waits a minute for a frozen node.
IMPATIENT = {
    "socket.timeout.ms": 10_000,
    "socket.connection.setup.timeout.ms": 5_000,
    "topic.metadata.refresh.interval.ms": 2_000,
    "log_level": 0,
}


class OrderPipeline:
    """Produces orders in the background while its `with` block runs."""

    def __init__(self, cluster: Cluster, orders_per_second: int = 100) -> None:
        self.cluster = cluster
        self.instances: dict[str, Process] = {}
        # These were frozen, and are fenced if that outlasted their transaction's timeout.
        self.zombies: set[str] = set()
        self._env = example_env(cluster)
        self._config = cluster.kafka_config(IMPATIENT)
        self._interval = 1 / orders_per_second
        self._cents: dict[str, int] = {}
        self._totals: Counter[str] = Counter()
        self._invalid: list[bytes] = []
        self._errors: list[object] = []
        self._done = threading.Event()
        self._feeder = threading.Thread(target=self._feed)
        for topic, partitions in (("orders", PARTITIONS), ("charges", 2), ("invalid-orders", 1)):
            create_topic(cluster, topic, partitions, replicas=3)
        self._reader: Consumer | None = None

    def __enter__(self) -> "OrderPipeline":
        self._feeder.start()
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.instances.values():
            process.stop(signal.SIGKILL)
        self._done.set()
        self._feeder.join()
        self._reader = None

    def start(self, instance: str) -> None:
        self.zombies.discard(instance)
        log = self.cluster.folder / f"pipeline-{instance}.log"
        self.instances[instance] = Process([built_program("OrderPipeline"), instance], log, self._env)

    def restart(self, instance: str, how: signal.Signals = signal.SIGKILL) -> None:
        self._check_running()
        code = self.instances[instance].stop(how)
        assert code in (0, -how), self.instances[instance].log[-3000:]
        self.start(instance)

    def _check_running(self) -> None:
        for name, process in list(self.instances.items()):
            if process.poll() is None:
                continue
            assert name in self.zombies, f"pipeline {name} exited:\n{process.log[-3000:]}"
            self.start(name)

    def _feed(self) -> None:
        producer = Producer(self._config | {"enable.idempotence": True})
        chance = random.Random(41)

        def report(error: object, _: object) -> None:
            if error:
                self._errors.append(error)

        number = 0
        while not self._done.wait(self._interval):
            number += 1
            if number % INVALID_EVERY == 0:
                value = b"not an order %d" % number
                self._invalid.append(value)
            else:
                name, customer = f"order-{number}", f"customer-{chance.randrange(20)}"
                quantity, price = chance.randint(1, 9), chance.randint(1, 9999)
                order = {"id": name, "customer": customer, "quantity": quantity, "unitCents": price}
                value = json.dumps(order).encode()
                self._cents[name] = quantity * price
                self._totals[customer] += quantity * price
            producer.produce("orders", value, partition=number % PARTITIONS, on_delivery=report)
            producer.poll(0)
        if producer.flush(120):
            self._errors.append("orders were not acknowledged")

    def _committed(self) -> dict[int, int]:
        self._check_running()
        # librdkafka 2.16's AdminClient crashes if the coordinator has moved, so a consumer asks.
        settings = {"group.id": "order-pipeline", "isolation.level": "read_uncommitted"}
        wanted = [TopicPartition("orders", partition) for partition in range(PARTITIONS)]
        if self._reader is None:
            self._reader = Consumer(self._config | settings | {"enable.auto.commit": False})
        try:
            places = self._reader.committed(wanted, timeout=5)
        except KafkaException:
            # The client may have cached a frozen coordinator.
            self._reader = None
            raise
        for place in places:
            if place.error:
                raise KafkaException(place.error)
        offsets = {place.partition: place.offset for place in places}
        return {partition: max(0, offsets.get(partition, 0)) for partition in range(PARTITIONS)}

    def wait_for_progress(self) -> None:
        """Wait until the pipeline has committed more of every partition."""
        before = wait_until(self._committed, "the group's offsets", ignore=KafkaException)
        wait_until(
            lambda: all(offset > before[partition] for partition, offset in self._committed().items()),
            "the pipeline to commit",
            timeout=150,
            ignore=KafkaException,
        )

    def finish(self) -> int:
        """Stop the orders, let the pipeline catch up, check its output, and return the number of orders."""
        self._done.set()
        self._feeder.join()
        assert not self._errors
        count = len(self._cents) + len(self._invalid)
        wait_until(lambda: sum(self._committed().values()) == count, "the last order", 150, KafkaException)
        for process in self.instances.values():
            # One that has only just started has no signal handler yet.
            assert process.stop() in (0, -signal.SIGTERM), process.log[-3000:]

        # A transaction's markers may reach its partitions after its offsets have become visible.
        def charges() -> list:
            found = consume(self.cluster, "charges")
            return found if len(found) >= len(self._cents) else []

        def invalid() -> bool:
            found = [message.value() for message in consume(self.cluster, "invalid-orders")]
            return sorted(found) == sorted(self._invalid)

        totals: Counter[str] = Counter()
        charged = []
        for message in wait_until(charges, "every charge"):
            charge = json.loads(message.value())
            totals[message.key().decode()] += charge["cents"]
            charged.append((charge["order"], charge["cents"]))
        assert sorted(charged) == sorted(self._cents.items())
        assert totals == self._totals
        wait_until(invalid, "every invalid order, once")
        return count
