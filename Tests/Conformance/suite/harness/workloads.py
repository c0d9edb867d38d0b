"""Clients that keep writing while a test disturbs the cluster, and then check what was acknowledged."""

import itertools
import json
import re
import subprocess
import threading
from collections import Counter
from contextlib import ExitStack

import grpc

from .cluster import PASSWORD, USER
from .etcd import rpc
from .kafka import consume, create_topic
from .kubernetes import HTTP_ERRORS, APIServer
from .system import ROOT, SUITE, Process, run, wait_until

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


def package_index(count=None):
    """The stanzas of Debian's package index, by `name=version`."""
    stanzas = run("apt-cache", "dumpavail").stdout.strip().split("\n\n")
    assert len(stanzas) > 1000, "the package index is empty: run `make setup`"
    return {
        "=".join(re.findall(r"^(?:Package|Version): (\S+)", text, re.M)): text for text in stanzas[:count]
    }


def assert_exactly_once(found, expected):
    """`found` lists (key, value) pairs; `expected` maps keys to values."""
    assert expected, "nothing was acknowledged"
    counts = Counter(key for key, _ in found)
    faults = {
        "missing": [key for key in expected if key not in counts],
        "duplicated": [key for key, count in counts.items() if count > 1],
        "unexpected or changed": [key for key, value in found if expected.get(key) != value],
    }
    assert not any(faults.values()), {kind: (len(keys), keys[:5]) for kind, keys in faults.items()}


class Workload(ExitStack):
    """Subclasses start in `start`, count acknowledged writes in `progress` and read back in `verify`."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster = cluster
        self._stopping = threading.Event()
        self.callback(self._stopping.set)
        self._threads = []
        self._processes = []
        self._errors = []

    def _repeat(self, step, interval):
        def loop():
            try:
                while not self._stopping.wait(interval):
                    step()
            except Exception as error:
                self._errors.append(error)

        self._threads.append(threading.Thread(target=loop, daemon=True))
        self._threads[-1].start()

    def _spawn(self, command):
        log = self.cluster.folder / f"{type(self).__name__}.log"
        self._processes.append(self.enter_context(Process(command, log, stdin=subprocess.PIPE)))
        return self._processes[-1]

    @property
    def output(self):
        return "".join(process.log[-4000:] for process in self._processes)

    def check_alive(self):
        assert all(process.poll() is None for process in self._processes), f"a client exited:\n{self.output}"
        if self._errors:
            raise self._errors[0]

    def _drain(self):
        """Send any input that is left."""

    def stop(self):
        self._stopping.set()
        for thread in self._threads:
            thread.join()
        self.check_alive()
        self._drain()
        for process in self._processes:
            process.stdin.close()
            process.finish(300)


def wait_for_progress(workloads, phase):
    """Wait until every workload has had new writes acknowledged."""
    print(f"waiting for progress {phase}")
    for workload, before in [(workload, workload.progress()) for workload in workloads]:

        def advanced(workload=workload, before=before):
            workload.check_alive()
            return workload.progress() > before

        try:
            wait_until(advanced, f"{type(workload).__name__} {phase}", 180, interval=0.3)
        except AssertionError:
            print(workload.output)
            raise


class Keys(Workload):
    """Creates keys in transactions that are safe to retry, through each node in turn."""

    PREFIX = b"/packages/"

    def start(self, packages):
        self._input = enumerate(itertools.cycle(packages.items()))
        self._clients = {}
        self._turn = itertools.count()
        self._written = {}
        self._repeat(self._write, 0.05)
        return self

    def _call(self, request):
        nodes = self.cluster.running
        node = nodes[next(self._turn) % len(nodes)]
        if node not in self._clients:
            self._clients[node] = self.cluster.etcd(node)
        return self._clients[node].kv.Txn(request, timeout=10)

    def _write(self):
        number, (name, stanza) = next(self._input)
        key, value = self.PREFIX + f"{number}/{name}".encode(), stanza.encode()
        request = rpc.TxnRequest(
            compare=[rpc.Compare(key=key, target=rpc.Compare.VERSION, version=0)],
            success=[rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value))],
            failure=[rpc.RequestOp(request_range=rpc.RangeRequest(key=key))],
        )
        response = wait_until(lambda: self._call(request), "a put", 180, ignore=grpc.RpcError)
        earlier = response.responses[0].response_range.kvs
        self._written[key] = (value, 1, earlier[0].mod_revision if earlier else response.header.revision)

    def progress(self):
        return len(self._written)

    def verify(self):
        for node in self.cluster.running:
            found = self.cluster.etcd(node).prefix(self.PREFIX)
            assert_exactly_once(
                [(kv.key, (kv.value, kv.version, kv.mod_revision)) for kv in found], self._written
            )


class JavaPipeline(Workload):
    """Feeds the package index to java/PackagePipeline.java."""

    TOPICS = ("packages", "packages-copied")

    def start(self, java, packages):
        for topic in self.TOPICS:
            create_topic(self.cluster, topic, partitions=3, replicas=3)
        self._expected = {name.encode(): json.dumps(stanza).encode() for name, stanza in packages.items()}
        self._unsent = list(self._expected)[::-1]
        self._process = self._spawn(java.command("PackagePipeline", self.cluster.java_properties()))
        self._repeat(self._feed, 0.2)
        return self

    def _feed(self):
        # The rate falls as the input shrinks, and filler follows it, so that the load outlasts any fault.
        if not self._unsent:
            self._unsent.append(b"filler-%d" % len(self._expected))
            self._expected[self._unsent[0]] = b"filler"
        self._send(1 + len(self._unsent) // 200)

    def _drain(self):
        self._send(len(self._unsent))

    def _send(self, count):
        for _ in range(count):
            key = self._unsent.pop()
            self._process.stdin.write(key + b" " + self._expected[key] + b"\n")
        self._process.stdin.flush()

    def progress(self):
        return max(map(int, re.findall(r"^committed (\d+)$", self._process.log, re.M)), default=0)

    def verify(self):
        position = {key: index for index, key in enumerate(self._expected)}
        for topic in self.TOPICS:
            messages = consume(self.cluster, topic)
            assert_exactly_once([(message.key(), message.value()) for message in messages], self._expected)
            order = [(message.partition(), position[message.key()]) for message in messages]
            assert order == sorted(order), f"{topic} is out of order"
        everything = consume(self.cluster, "packages-copied", {"isolation.level": "read_uncommitted"})
        assert len(everything) > len(self._expected), "no aborted records were written"


class Sarama(Workload):
    """Runs go/sarama_producer.go. This Sarama version leaves each batch's maxTimestamp at -1."""

    # It also sends zstd in Produce v3, which Kafka rejects: zstd needs v7 (KIP-110).
    ACCEPTED_CODECS = tuple(codec for codec in CODECS if codec != "zstd")

    def start(self):
        program = self.cluster.folder / "sarama_producer"
        offline = {
            "GO111MODULE": "off",
            "GOPATH": "/usr/share/gocode",
            "GOPROXY": "off",
            "GOTOOLCHAIN": "local",
        }
        cache = {"GOCACHE": str(ROOT / ".build-go")}
        run(
            "go",
            "build",
            "-o",
            program,
            SUITE / "go" / "sarama_producer.go",
            env=offline | cache,
            timeout=400,
        )
        for codec in CODECS:
            create_topic(self.cluster, f"sarama-{codec}", partitions=2, replicas=3)
        brokers = ",".join(node.kafka for node in self.cluster.nodes)
        self._process = self._spawn([program, brokers, self.cluster.ca.cert, USER, PASSWORD])
        return self

    def _acknowledged(self, codec):
        lines = re.findall(rf"^ack sarama-{codec} (\d+) (\d+) (\S+)\n", self._process.log, re.M)
        return {key.encode(): (int(partition), int(offset)) for partition, offset, key in lines}

    def progress(self):
        return min(len(self._acknowledged(codec)) for codec in self.ACCEPTED_CODECS)

    def verify_rejected(self, codec):
        assert re.search(f"sarama-{codec}: .* does not support the compression type", self._process.log)
        assert not self._acknowledged(codec)
        assert consume(self.cluster, f"sarama-{codec}") == []

    def verify(self, codec):
        messages = consume(self.cluster, f"sarama-{codec}")
        found = [(message.key(), (message.partition(), message.offset())) for message in messages]
        # A record whose acknowledgement was lost may be present too, but only once.
        assert_exactly_once(found, dict(found) | self._acknowledged(codec))
        assert all(message.value() == message.key() * 20 for message in messages), "a value changed"


class ConfigMaps(Workload):
    """Creates and watches config maps through kube-apiserver."""

    PATH = "/api/v1/namespaces/default/configmaps"

    def start(self, packages):
        self._api = self.enter_context(APIServer(self.cluster))
        self._api.wait_ready()
        self._input = enumerate(itertools.cycle(packages.values()))
        self._created = {}
        self._watched = []
        self._version = self._api.get(self.PATH)["metadata"]["resourceVersion"]
        self._repeat(self._create, 0.2)
        self._repeat(self._watch, 0)
        return self

    def _create(self):
        number, stanza = next(self._input)
        body = {"metadata": {"name": f"package-{number}"}, "data": {"stanza": stanza}}

        def is_stored():
            # A conflict means that an earlier attempt succeeded without an answer.
            return self._api.call("POST", self.PATH, body)[0] in (201, 409)

        wait_until(is_stored, "a config map to be created", 180, ignore=HTTP_ERRORS)
        self._created[f"package-{number}"] = body["data"]

    def _watch(self):
        for event in self._api.watch(self.PATH, self._version):
            assert event["type"] == "ADDED", event
            self._watched.append(event["object"])
            self._version = event["object"]["metadata"]["resourceVersion"]

    def progress(self):
        return len(self._created)

    def verify(self):
        wait_until(lambda: len(self._watched) >= len(self._created) or self._watch(), "the watch", 180)
        for items in (self._api.list(self.PATH), self._watched):
            assert_exactly_once([(item["metadata"]["name"], item["data"]) for item in items], self._created)
        # kube-apiserver may answer from its cache, so read the store as well.
        stored = self.cluster.etcd().prefix(b"/registry/configmaps/default/")
        versions = [(kv.key.decode().rpartition("/")[2], kv.version) for kv in stored]
        assert_exactly_once(versions, dict.fromkeys(self._created, 1))
