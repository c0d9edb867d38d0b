"""The measurements of targets.py that use the Kafka API. Each returns its figures by name."""

import json
import os
import re
import subprocess
import time
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import cache, partial
from pathlib import Path

from bench import REPORTS
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec
from sdk_streams import compile_peer
from target_keys import evict, fill, named, run, start

import harness
from harness.java import JARS
from harness.scenarios import eventually

PARTITIONS, RECORD_BYTES, PACED_RATE = 12, 1024, 500

# Twice Martlet's record memory. After these, a run inherits as many unflushed records as it leaves.
PRIMING_RECORDS = (256 << 20) // RECORD_BYTES

# Martlet serves flushed records from its own memory for a minute.
RECORD_CACHE_SECONDS = 65

# Kafka works on one request of a connection at a time, so a single producer would hold it back.
PRODUCERS = 4

# Per producer: enough for a full batch to wait in each partition, beside those in flight.
QUEUED_BATCHES = 128


@cache
def librdkafka(role):
    return compile_peer(Path(__file__).with_name(f"librdkafka_{role}.c"), REPORTS)


def run_together(commands):
    """The clients' record bytes in all, and the seconds that the slowest took."""
    with ThreadPoolExecutor(len(commands)) as pool:
        reports = list(pool.map(lambda words: json.loads(harness.run(*words, timeout=900).stdout), commands))
    return sum(each["records"] for each in reports) * RECORD_BYTES, max(each["seconds"] for each in reports)


class Topic:
    """A temporary topic with a replica on every broker, each of which leads equally many partitions.

    `folders` returns the folders that hold a topic's files. With `tls`, an address and a CA certificate, the
    bulk producers and the consumers connect there.
    """

    def __init__(self, address, pids, folders, brokers=3, settings=None, tls=None):
        self.address, self.pids, self.folders, self.brokers = address, pids, folders, brokers
        self.name = f"martlet-bench-{uuid.uuid4().hex[:12]}"
        self.client = {"bootstrap.servers": address, "enable.metrics.push": False, "log_level": 0}
        self.admin = AdminClient(self.client)
        self.settings = settings or {}
        self.bulk_address = tls[0] if tls else address
        self.security = ["security.protocol=ssl", f"ssl.ca.location={tls[1]}"] if tls else []

    @classmethod
    def on(cls, cluster, ca=None):
        nodes = cluster.nodes
        pids, folders = [node.process.pid for node in nodes], [node.data for node in nodes]
        return cls(nodes[0].kafka, pids, lambda _: folders, len(nodes), tls=ca and (nodes[0].kafka_tls, ca))

    def __enter__(self):
        if not eventually(lambda: len(self.admin.list_topics(timeout=60).brokers) == self.brokers, 60):
            raise RuntimeError(f"{self.address} does not have {self.brokers} brokers")
        topic = NewTopic(self.name, PARTITIONS, self.brokers, config=self.settings)
        self.admin.create_topics([topic])[self.name].result(60)
        if not eventually(self.is_balanced, 120):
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
        for _ in range(40):
            time.sleep(1.5)
            if self.usage()[1] - usage[1] < 1 << 20:
                break
            usage = self.usage()
        return usage

    def saturate(self, amount, batch_bytes=256 << 10):
        """Sends full batches from each producer. `amount` is its number of records, or a duration: "10s"."""
        words = [librdkafka("produce"), self.bulk_address, self.name, amount, RECORD_BYTES, "none", 0]
        words += [f"batch.size={batch_bytes}", "linger.ms=1000", "sticky.partitioning.linger.ms=0"]
        # An idempotent librdkafka spins while it waits for a broker, and would take the servers' cores.
        words += ["enable.idempotence=false", "acks=all"]
        # A longer queue of small batches takes a cold broker minutes to drain.
        words += [f"queue.buffering.max.kbytes={QUEUED_BATCHES * batch_bytes >> 10}"]
        return run_together([words + self.security] * PRODUCERS)

    def prime(self):
        self.saturate(PRIMING_RECORDS // PRODUCERS)

    def measure_producing(self, produce):
        """`produce` returns the record bytes and the seconds."""
        before = self.settled_usage()
        size, seconds = produce()
        cpu, written = (now - then for now, then in zip(self.settled_usage(), before, strict=True))
        if not written:
            raise RuntimeError(f"{self.address} wrote nothing to a disk: check TMPDIR and --kafka-pids")
        return {
            "produce_rate": size / seconds / 1e6,
            "produce_cpu": cpu / size * 1e9,
            "produce_written": written / size / self.brokers,
            "leaders_stayed_even": int(self.is_balanced()),
        }

    def measure_consuming(self, seconds, groups=1, is_cold=False):
        """Each group reads the whole topic, at least once, and again until that has taken `seconds`."""
        ends = {TopicPartition(self.name, number): OffsetSpec.latest() for number in range(PARTITIONS)}
        count = sum(end.result(60).offset for end in self.admin.list_offsets(ends).values())
        # librdkafka does not check CRCs by default.
        words = [librdkafka("consume"), self.bulk_address, self.name, count, "check.crcs=false"]
        commands = [[*words, f"group.id=bench-{group}", *self.security] for group in range(groups)]
        size = elapsed = cpu = 0
        if is_cold:
            time.sleep(RECORD_CACHE_SECONDS)
        while not size or elapsed < seconds:
            if is_cold:
                evict(self.folders(self.name))
            before = self.usage()[0]
            read, took = run_together(commands)
            size, elapsed, cpu = size + read, elapsed + took, cpu + self.usage()[0] - before
        return {"rate": size / elapsed / 1e6, "cpu": cpu / size * 1e9}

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
def topic_on(system, options, tls=False):
    if system != "kafka":
        with start(system, 3, options, tls=tls) as subject:
            with Topic.on(subject.cluster, options.authority.cert if tls else None) as topic:
                yield topic
        return

    def replicas(name):
        return harness.find_paths(options.kafka_data, f"{name}-*")

    def folders(name):
        found = replicas(name)
        if len(found) != 3 * PARTITIONS:
            raise RuntimeError(f"--kafka-data holds {len(found)} of the {3 * PARTITIONS} replicas of {name}")
        return found

    secure = (options.kafka_tls, options.kafka_ca) if tls else None
    with Topic(options.kafka, options.kafka_pids, folders, 3, {"min.insync.replicas": "2"}, secure) as topic:
        yield topic
    # Brokers delete files in the background, and the next run would first sync gigabytes of them.
    eventually(lambda: not replicas(topic.name), 5)


def warm_kafka(options):
    """Mostly small batches: the JIT compiler counts calls, and minutes of bulk writes would fill the disk.

    Kafka is warm once the printed costs have stopped falling.
    """
    print(f"warming Kafka up for {options.warm_up} s", flush=True)
    end, tls = time.monotonic() + options.warm_up, False
    while (left := end - time.monotonic()) > 0:
        with topic_on("kafka", options, tls) as topic:
            before = topic.usage()[0]
            size, _ = topic.saturate(f"{min(15, int(left) + 1)}s", batch_bytes=4 << 10)
            cost = (topic.usage()[0] - before) / size * 1e9
            print(f"{cost:.0f} CPU-s/GB in small batches{', TLS' if tls else ''}", flush=True)
            # A cold broker can take a minute for all of the priming records.
            topic.saturate(PRIMING_RECORDS // 8 // PRODUCERS)
            topic.measure_consuming(min(2, left))
        tls = bool(options.kafka_tls) and not tls


def bulk(system, options, tls=False):
    with topic_on(system, options, tls) as topic:
        topic.prime()
        found = topic.measure_producing(lambda: topic.saturate(f"{options.seconds}s"))
        # Only the first pass reads records that nothing has read before.
        found |= named("fresh", topic.measure_consuming(0))
        return found if tls else found | named("cold", topic.measure_consuming(options.seconds, is_cold=True))


def consumer_groups(system, options, tls=False):
    """Reads a gigabyte repeatedly; runs shorter than 10 s use proportionally less."""
    with topic_on(system, options, tls) as topic:
        topic.saturate(100_000 * min(options.seconds, 10) // PRODUCERS)
        topic.settled_usage()
        topic.measure_consuming(0)
        consume = partial(topic.measure_consuming, options.seconds)
        found = named("hot1", consume(groups=1)) | named("hot5", consume(groups=5))
        return found if tls else found | named("cold5", consume(groups=5, is_cold=True))


def from_java(system, options):
    with topic_on(system, options) as topic:
        words = ["java", "-XX:+UseSerialGC", "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
        words += ["-cp", f"{JARS}/*", Path(__file__).with_name("ProduceLoad.java"), topic.address, topic.name]
        words += [RECORD_BYTES, PRIMING_RECORDS, options.seconds]
        with subprocess.Popen(map(str, words), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as java:

            def finish_phase():
                if not (line := java.stdout.readline()):
                    raise RuntimeError(f"the Java producer failed on {system}")
                report = json.loads(line)
                return report["records"] * RECORD_BYTES, report["seconds"]

            def produce():
                os.write(java.stdin.fileno(), b"\n")
                return finish_phase()

            finish_phase()
            return topic.measure_producing(produce)


def tail(system, options):
    with topic_on(system, options) as topic:
        producer = topic.producer()
        topic.prime()
        latencies = topic.pace(producer, PACED_RATE * options.seconds)
        return {f"p{rank}": latencies[len(latencies) * rank // 100] for rank in (50, 99)}


def puts_beside_producer(system, options):
    with (
        start(system, 1, options) as subject,
        Topic.on(subject.cluster) as topic,
        ThreadPoolExecutor() as pool,
    ):
        fill(subject, options)
        alone = run(subject, "put", options, "-rate", PACED_RATE)
        producers = pool.submit(topic.saturate, f"{options.seconds + 2}s", batch_bytes=64 << 10)
        # The producers need a moment to connect and fill the queues.
        time.sleep(1)
        beside = run(subject, "put", options, "-rate", PACED_RATE)
        size, seconds = producers.result()
        found = {"ratio": beside["p50"] / alone["p50"], "produce_rate": size / seconds / 1e6}
        return found | named("alone", alone) | named("beside", beside)
