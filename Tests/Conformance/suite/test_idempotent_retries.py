"""What librdkafka's idempotent producer writes when responses are lost."""

import struct
import time

import pytest
from confluent_kafka import Producer

from harness import consume, wait_until
from harness.batches import Partition
from harness.wan import Link
from ports import free_port

pytestmark = pytest.mark.long


class OneWayLink(Link):
    """Delivers every request, and discards the responses while `is_deaf`."""

    is_deaf = False

    def _receive(self, source, in_flight):
        if source.getsockname()[1] in self._listeners:
            return super()._receive(source, in_flight)
        link = self

        class Responses:
            def put(self, item):
                if item is None or not link.is_deaf:
                    in_flight.put(item)

        return super()._receive(source, Responses())


@pytest.mark.parametrize("expires", [False, True])
def test_a_record_is_duplicated_only_if_the_client_changes_its_epoch(make_cluster, expires):
    """When one record expires, the client sends the other unanswered ones again as new batches."""
    cluster = make_cluster(1, start=False)
    with OneWayLink(round_trip=0) as link:
        inner = free_port()
        outer = f"{cluster.host}:{link.forward(inner)}"
        listener = f"protocol=kafka,name=link,address={cluster.host}:{inner},advertise={outer}"
        cluster.nodes[0].flags += ["--listener", listener]
        cluster.start()
        partition, errors = Partition(cluster, "orders"), {}
        settings = {"enable.idempotence": True, "message.timeout.ms": 10_000 if expires else 120_000}
        producer = Producer(cluster.kafka_config(settings | {"bootstrap.servers": outer, "log_level": 0}))

        def write(value, end):
            producer.produce("orders", value, on_delivery=lambda error, _: errors.update({value: error}))
            wait_until(lambda: partition.offset(-1) == end, f"{value} to be written")

        write(b"first", 1)
        assert producer.flush(60) == 0
        link.is_deaf = True
        write(b"old", 2)
        time.sleep(6 if expires else 0)
        write(b"young", 3)
        if expires:
            wait_until(lambda: producer.poll(0.1) and b"old" in errors, "the timeout", interval=0)
        link.drop()
        link.is_deaf = False
        link.restore()
        assert producer.flush(60) == 0

    def epoch(offset):
        return struct.unpack_from(">h", partition.fetch(offset), 51)[0]

    written = [(message.value(), epoch(message.offset())) for message in consume(cluster, "orders")]
    assert written == [(b"first", 0), (b"old", 0), (b"young", 0)] + [(b"young", 1)] * expires
    assert [value for value, error in errors.items() if error] == [b"old"] * expires
