"""The measurements of targets.py that produce records. Each returns its figures by name."""

import json
import re
import subprocess
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from load import MARTLET, wait_until
from target_keys import at_rate, fill, named, start

PARTITIONS, RECORD_BYTES, PACED_RATE = 12, 1024, 500

# Twice Martlet's record memory. From here on, a run inherits as many unflushed records as it leaves.
STEADY_BYTES = 256 << 20


class Topic:
    """A temporary topic with a replica on every broker, each of which leads equally many partitions."""

    def __init__(self, address, pids, brokers=3, settings=None):
        self.address, self.pids, self.brokers = address, pids, brokers
        self.name = f"martlet-bench-{uuid.uuid4().hex[:12]}"
        self.client = {"bootstrap.servers": address, "enable.metrics.push": False, "log_level": 0}
        self.admin = AdminClient(self.client)
        self.settings = settings or {}

    @classmethod
    def on(cls, cluster):
        return cls(cluster.nodes[0].kafka, [node.process.pid for node in cluster.nodes], len(cluster.nodes))

    def __enter__(self):
        if not wait_until(lambda: len(self.admin.list_topics(timeout=60).brokers) == self.brokers, 60):
            raise RuntimeError(f"{self.address} does not have {self.brokers} brokers")
        topic = NewTopic(self.name, PARTITIONS, self.brokers, config=self.settings)
        self.admin.create_topics([topic])[self.name].result(60)
        if not wait_until(self.is_balanced, 120):
            self.__exit__()
            raise RuntimeError(f"{self.address} did not spread the leaders evenly")
        # Only one broker has answered, and the others may not know the topic yet.
        self.producer()
        return self

    def __exit__(self, *_):
        self.admin.delete_topics([self.name])[self.name].result(60)

    def is_balanced(self):
        topic = self.admin.list_topics(timeout=60).topics.get(self.name)
        partitions = topic.partitions.values() if topic else []
        led = Counter(
            each.leader for each in partitions if each.leader >= 0 and len(each.isrs) == self.brokers
        )
        return list(led.values()) == [PARTITIONS // self.brokers] * self.brokers

    def usage(self):
        """The brokers' CPU seconds, by their process clocks, and the bytes written to files."""
        pages = (Path(f"/proc/{pid}/io").read_text() for pid in self.pids)
        written = sum(int(re.search(r"^write_bytes: (\d+)", page, re.M)[1]) for page in pages)
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids), written

    def settled_usage(self):
        """The usage once deferred writes have ended, without the idle seconds that show that they have."""
        usage = self.usage()
        for _ in range(20):
            time.sleep(3)
            if self.usage()[1] - usage[1] < 1 << 20:
                break
            usage = self.usage()
        return usage

    def saturate(self, seconds, connections=3, batch_records=64):
        words = [MARTLET, "bench", "stream", self.name, "--endpoints", self.address, "--timeout", 60]
        words += ["--connections", connections, "--duration", seconds, "--record-bytes", RECORD_BYTES]
        words += ["--batch-records", batch_records, "-o", "json"]
        report = json.loads(subprocess.check_output(list(map(str, words)), timeout=seconds + 180))
        return report["records"] * RECORD_BYTES, report["seconds"]

    def producer(self):
        producer = Producer(self.client | {"acks": "all", "linger.ms": 0, "socket.nagle.disable": True})
        self.pace(producer, PARTITIONS)
        return producer

    def pace(self, producer, count):
        """Sends single records on a fixed schedule, and returns their sorted latencies in ms."""
        latencies, began = [], time.monotonic()
        for number in range(count):
            due = began + number / PACED_RATE
            while (pause := due - time.monotonic()) > 0:
                # A poll waits for whole milliseconds, and would spin through the remainder.
                (producer.poll if pause >= 0.001 else time.sleep)(pause)
            producer.poll(0)

            def delivered(error, _, due=due):
                if not error:
                    latencies.append((time.monotonic() - due) * 1000)

            producer.produce(
                self.name, bytes(RECORD_BYTES), partition=number % PARTITIONS, on_delivery=delivered
            )
        producer.flush(60)
        if len(latencies) != count:
            raise RuntimeError(f"{self.address} acknowledged {len(latencies)} of {count} records")
        return sorted(latencies)


@contextmanager
def topic_on(system, options):
    if system.startswith("kafka"):
        settings = {"min.insync.replicas": "2"} | (
            {"flush.messages": "1"} if system == "kafka-synced" else {}
        )
        with Topic(options.kafka, options.kafka_pids, settings=settings) as topic:
            yield topic
    else:
        with start(system, 3, options) as subject, Topic.on(subject.cluster) as topic:
            yield topic


def warm_kafka(options):
    """Mostly small batches: the JIT compiler counts calls, and minutes of bulk writes would fill the disk."""
    print(f"warming Kafka up for {options.warm_up} s", flush=True)
    end = time.monotonic() + options.warm_up
    while (left := end - time.monotonic()) > 0:
        with topic_on("kafka", options) as topic:
            topic.saturate(min(20, int(left) + 1), batch_records=4)
            topic.saturate(min(5, options.seconds), *options.bulk)


def produce(system, options):
    with topic_on(system, options) as topic:
        primed, _ = topic.saturate(options.seconds, *options.bulk)
        before = topic.settled_usage()
        size, seconds = topic.saturate(2 * options.seconds, *options.bulk)
        cpu, written = (now - then for now, then in zip(topic.settled_usage(), before, strict=True))
        if not written:
            raise RuntimeError(f"{system} wrote nothing to a disk: check TMPDIR and --kafka-pids")
        found = {"produce_rate": size / seconds / 1e6, "leaders_stayed_even": int(topic.is_balanced())}
        if primed < STEADY_BYTES and not system.startswith("kafka"):
            print(f"the costs of {system} are left out, as they would miss deferred writes: raise --seconds")
            return found
        return found | {"produce_cpu": cpu / size * 1e9, "disk_bytes": written / size / topic.brokers}


def tail(system, options):
    with topic_on(system, options) as topic:
        producer = topic.producer()
        topic.saturate(options.seconds, *options.bulk)
        latencies = topic.pace(producer, PACED_RATE * options.seconds)
        return {f"produce_p{rank}": latencies[len(latencies) * rank // 100] for rank in (50, 99)}


def puts_beside_producer(system, options):
    with (
        start(system, 1, options) as subject,
        Topic.on(subject.cluster) as topic,
        ThreadPoolExecutor() as pool,
    ):
        fill(subject, options)
        alone = at_rate(subject, PACED_RATE, options)
        bulk = pool.submit(topic.saturate, options.seconds + 2)
        # The producer needs a moment to connect and fill the queues.
        time.sleep(1)
        beside = at_rate(subject, PACED_RATE, options)
        size, seconds = bulk.result()
        beside |= {"ratio": beside["p50"] / alone["p50"], "produce_rate": size / seconds / 1e6}
        return named("alone", alone) | named("beside", beside)
