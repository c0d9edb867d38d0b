"""The SDK's consumer beside other clients, and its exactly-once pipeline under faults."""

import itertools
import subprocess
import threading
from contextlib import ExitStack, closing

import pytest
from confluent_kafka import Consumer, KafkaException
from confluent_kafka.admin import AdminClient

from harness import Process, create_topic, produce, wait_until
from harness.consumers import committed_offsets
from harness.order_pipeline import OrderPipeline
from harness.sdk import built_program, example_env

PARTITIONS = 6
STRATEGIES = ("range", "roundrobin", "cooperative-sticky")
CLIENTS = ("swift", "java", "librdkafka")


class Program(Process):
    """Group members in another process."""

    def __init__(self, command, log, env=None):
        super().__init__(command, log, env, stdin=subprocess.PIPE)

    def join(self, group, strategy):
        self.stdin.write(f"{group} {strategy}\n".encode())
        self.stdin.flush()

    def values(self, group):
        lines = self.log.split("\n")[:-1]
        return [int(line.split()[2]) for line in lines if line.startswith(f"{group} read ")]


class Librdkafka:
    """Group members in this process."""

    def __init__(self, config, topic):
        self.config, self.topic = config, topic
        self.read, self.threads, self.done = {}, [], threading.Event()

    def join(self, group, strategy):
        settings = {
            "group.id": group,
            "client.id": "librdkafka",
            "partition.assignment.strategy": strategy,
            "auto.offset.reset": "earliest",
            "auto.commit.interval.ms": 500,
            "heartbeat.interval.ms": 500,
        }
        self.threads.append(threading.Thread(target=self.consume, args=(group, settings)))
        self.threads[-1].start()

    def consume(self, group, settings):
        with closing(Consumer(self.config | settings)) as consumer:
            consumer.subscribe([self.topic])
            while not self.done.is_set():
                if (message := consumer.poll(0.2)) and not message.error():
                    self.read.setdefault(group, []).append(int(message.value()))

    def values(self, group):
        return list(self.read.get(group, []))

    def close(self):
        self.done.set()
        for thread in self.threads:
            thread.join()


@pytest.mark.long
def test_a_group_is_shared_with_java_and_librdkafka_whichever_leads(tenants, java, name, tmp_path):
    account = tenants.root
    admin = AdminClient(account.kafka_config())
    create_topic(account, name, PARTITIONS, replicas=2)
    groups = {f"{leader}-{how}": (leader, how) for leader, how in itertools.product(CLIENTS, STRATEGIES)}
    produced = []

    def describe_groups():
        nonlocal admin
        answers = admin.describe_consumer_groups(list(groups))
        errors = [answer.exception() for answer in answers.values()]
        if any(errors):
            # An AdminClient keeps asking the coordinator that it has cached, even after NOT_COORDINATOR.
            admin = AdminClient(account.kafka_config())
        return {group: answer.result() for group, answer in answers.items()}

    def wait_for_shares(expected):
        """`expected` maps a group's leader to the number of partitions of each client."""

        def is_settled():
            for group, found in describe_groups().items():
                leader, strategy = groups[group]
                shares = {each.client_id: each.assignment.topic_partitions for each in found.members}
                assert {client: len(share) for client, share in shares.items()} == expected(leader), group
                assert len({place.partition for share in shares.values() for place in share}) == PARTITIONS
                assert (found.state.name, found.partition_assignor) == ("STABLE", strategy), group
            return True

        wait_until(is_settled, "the assignments", 120, (AssertionError, KafkaException), interval=0.25)

    def committed(group):
        return sum(offset or 0 for offset in committed_offsets(account, group, name, PARTITIONS))

    def produce_and_check():
        numbers = range(len(produced), len(produced) + 60)
        produce(account, name, [(str(number), str(number)) for number in numbers])
        produced.extend(numbers)
        for group in groups:
            wait_until(lambda g=group: committed(g) == len(produced), group, ignore=KafkaException)
            assert sorted(sum((client.values(group) for client in clients.values()), [])) == produced, group

    with ExitStack() as stack:
        swift = [built_program("SDKBenchmark"), "group-members", name]
        jvm = java.command("GroupMembers", account.java_properties(), name)
        clients = {
            "swift": stack.enter_context(Program(swift, tmp_path / "swift.log", example_env(account))),
            "java": stack.enter_context(Program(jvm, tmp_path / "java.log")),
            "librdkafka": stack.enter_context(closing(Librdkafka(account.kafka_config(), name))),
        }
        # A group's first member stays its leader.
        for group, (leader, strategy) in groups.items():
            clients[leader].join(group, strategy)
        wait_for_shares(lambda leader: {leader: PARTITIONS})
        produce_and_check()

        for group, (leader, strategy) in groups.items():
            for client in set(CLIENTS) - {leader}:
                clients[client].join(group, strategy)
        wait_for_shares(lambda _: dict.fromkeys(CLIENTS, 2))
        produce_and_check()

        clients["swift"].stdin.close()
        clients["swift"].finish()
        wait_for_shares(lambda _: {"java": 3, "librdkafka": 3})
        produce_and_check()


def test_pipeline_totals_stay_exact_while_nodes_and_instances_are_killed(make_cluster):
    cluster = make_cluster(3, secured=True)
    with OrderPipeline(cluster) as pipeline:
        for instance in "ab":
            pipeline.start(instance)
        pipeline.wait_for_progress()
        for node, instance in zip(cluster.nodes, "ab", strict=False):
            node.kill()
            pipeline.restart(instance)
            pipeline.wait_for_progress()
            node.start()
        assert pipeline.finish() > 0
