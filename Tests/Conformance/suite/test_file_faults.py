"""Fails each distinct file system call of each operation of a real node in turn.

The operation may fail. After a clean restart, everything that was acknowledged and every backup that
was not being deleted must be whole. The default run takes a sample of the calls, which $FILE_FAULTS_SEED
chooses; the long tests take all, or the share $FILE_FAULTS_FRACTION. The tests are independent, so
`--dist worksteal` can spread them over workers.
"""

import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import time
import warnings
from collections import defaultdict
from copy import deepcopy
from dataclasses import dataclass, field
from functools import cache, partial

import grpc
import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition
from kafka.protocol.consumer import FetchRequest

from harness import MARTLET, EtcdClient, RawKafka, create_topic, find_paths, produce, run, wait_until
from harness.file_faults import FileFaults
from harness.raw_produce import produce_frame, produce_once
from harness.system import environment
from harness.tiering import TIERED, local_start
from harness.values import TINY_CACHE, compact, value_files, wait_for_eviction

ERRORS = ("EIO", "ESTALE", "ENOSPC", "EMFILE")
HARMLESS = ("EINTR", "short")
SEED = os.environ.get("FILE_FAULTS_SEED", "1")
FRACTION = float(os.environ.get("FILE_FAULTS_FRACTION", "1"))

# How long an operation may take to finish after a fault, before the node is restarted regardless.
GRACE_SECONDS = 1.5
SCHEDULE = ["--backup-interval", "1s", "--backup-keep", "1"]
# Groups 1024 to 1039 are the coordinators, which are empty and alike. The first and last stand for all.
INNER_COORDINATORS = {str(group) for group in range(1025, 1039)}

# Checksums in Python would otherwise cost more than the rest of an attempt.
cached_frame = cache(produce_frame)


def large(number):
    """A value that stays in the journal's files, to which a segment then refers."""
    return b"%04d" % number * 75_000


def fingerprint(folder):
    """Differs once anything below `folder` has been written, but not in a copy by `cp -a`."""
    statuses = {path.relative_to(folder): path.stat() for path in find_paths(folder, "*")}
    return {path: status.st_mtime_ns for path, status in statuses.items()}


@dataclass
class Expected:
    """What the node has acknowledged, and not been asked to delete."""

    keys: dict = field(default_factory=dict)
    topics: dict = field(default_factory=dict)
    backups: list = field(default_factory=list)


class Site:
    """An encrypted node and its store, which `reset` returns to a saved state."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.nodes[0]
        self.state = self.node.folder / "state"
        self.node.data, self.store = self.state / "data", self.state / "store"
        self.store.mkdir(parents=True)
        self.key = self.state / "old.key"
        for name in ("old.key", "new.key"):
            (self.state / name).write_text(os.urandom(32).hex())
        self.faults = FileFaults(self.node.folder, self.state)
        self.expected, self.saved, self.initial = Expected(), None, None
        self.saved_states = {}
        self.is_armed = False

    def fill(self):
        self.start()
        self.cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=500")
        for topic in ("small", "tiered", "kept", "doomed"):
            create_topic(self.cluster, topic, config={"segment.ms": "100"} if topic == "tiered" else None)
        create_topic(self.cluster, "compacted", config={"segment.ms": "100"})
        for number in range(3):
            self.put(b"key-%d" % number)
            self.append("small", b"small-%d" % number)
            self.append("tiered", b"tiered-%d" % number)
            self.expected.backups.append(self.create_backup())
        pairs = [(b"%d" % (number % 3), b"value-%d" % number * 10_000) for number in range(9)]
        produce(self.cluster, "compacted", pairs)
        self.expected.topics["compacted"] = [value for _, value in pairs]
        for number in range(200):
            self.append(("kept", "doomed")[number % 2], large(number))
            if len(self.record_files()) >= 2:
                break
        assert self.record_files(), "the journal has released no file"

    def save(self, prepare):
        prepare(self)
        self.node.kill()
        run("cp", "-a", self.state, copy := self.node.folder / prepare.__name__)
        self.saved_states[prepare] = (copy, deepcopy(self.expected))

    def reset(self, prepare=fill):
        """Returns to the state after `fill` and `prepare`, which runs only the first time."""
        if prepare not in self.saved_states:
            self.reset()
            self.save(prepare)
        self.node.kill()
        self.saved, self.initial = self.saved_states[prepare]
        for name in filter(self.has_changed, ("data", "store")):
            run("rm", "-rf", self.state / name)
            run("cp", "-a", self.saved / name, self.state / name)
        self.node.process.log_path.write_text("")
        self.expected, self.key = deepcopy(self.initial), self.state / "old.key"
        self.faults.forget()

    def has_changed(self, folder):
        return fingerprint(self.state / folder) != fingerprint(self.saved / folder)

    def record_files(self):
        return set(self.node.data.glob("shard-0/journal/records-*"))

    def launch(self, *flags):
        self.node.env = self.faults.env | {"MARTLET_SHARDS": "1"}
        self.node.flags = ["--admin-api", "anonymous", "--record-memory-bytes", "8MiB", *flags]
        self.node.flags += ["--object-store", self.store, "--encryption-key-file", self.key]
        self.node.start(wait=False)

    def start(self, *flags):
        """Returns whether the node became ready; it may stop instead only after a fault."""
        self.launch(*flags)

        def has_settled():
            return not self.node.is_running or self.node.get("/readyz")[0] == 200

        wait_until(has_settled, "the node to be ready", 120, ignore=OSError, interval=0.05)
        assert self.node.is_running or self.may_fail, self.node.log
        return self.node.is_running

    @property
    def may_fail(self):
        return self.is_armed and any(each.fault in ERRORS for each in self.faults.injected)

    def wait_for(self, condition, what):
        """Waits for work in the background, which a fault may stop or delay."""
        deadline = None

        def is_over():
            nonlocal deadline
            if deadline is None and self.may_fail:
                deadline = time.monotonic() + GRACE_SECONDS
            if deadline and (time.monotonic() > deadline or not self.node.is_running):
                return True
            return condition()

        wait_until(is_over, what, 120, ignore=OSError, interval=0.1)

    def wait_for_fault(self):
        """A planned call of the background work, such as the scrubber, can come after the operation."""
        deadline = time.monotonic() + GRACE_SECONDS
        while not self.may_fail and self.node.is_running and time.monotonic() < deadline:
            time.sleep(0.1)
            if self.may_fail:
                self.wait_for(lambda: False, "the node to act on the fault")

    def command(self, *words, needs_node=False):
        """Runs `martlet` under the faults. Returns its output, or None if a fault has made it fail."""
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with subprocess.Popen([MARTLET, *words], env=environment(self.faults.env), **pipes) as process:

            def has_ended():
                with contextlib.suppress(subprocess.TimeoutExpired):
                    return process.communicate(timeout=0.2)
                # It would retry until its timeout.
                if needs_node and not self.node.is_running:
                    raise ConnectionError("the node has stopped")
                return None

            try:
                output, errors = wait_until(has_ended, f"martlet {words[0]}", 120, interval=0)
            finally:
                process.kill()
        assert process.returncode == 0 or (self.may_fail and process.returncode > 0), errors
        return output if process.returncode == 0 else None

    def ask(self, *words):
        endpoint = self.node.kafka if words[0] == "topic" else self.node.http
        timeout = "5" if self.is_armed else "60"
        return self.command(*words, "--endpoints", endpoint, "--timeout", timeout, needs_node=True)

    def offline(self, *words):
        return self.command("backup", *words, "--object-store", self.store)

    def configure(self, topic, settings):
        words = (f"{name}={value}" for name, value in settings.items())
        return self.ask("topic", "set", topic, *words, "--accept=retention")

    def put(self, key):
        with EtcdClient(self.node.etcd) as client:
            client.put(key, key * 100)
        self.expected.keys[key] = key * 100

    def append(self, topic, value):
        def attempt():
            with RawKafka("127.0.0.1", self.node.ports["kafka"]) as connection:
                code = produce_once(connection, topic, value, cached_frame)
            if code and self.may_fail:
                raise ConnectionError(f"error {code}")
            return code == 0

        wait_until(attempt, f"{topic} to accept a record")
        self.expected.topics.setdefault(topic, []).append(value)

    def fetch(self, name):
        """The first batches of a topic."""
        topic = FetchRequest.FetchTopic
        partitions = [topic.FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=1 << 20)]
        request = FetchRequest(version=11, replica_id=-1, topics=[topic(topic=name, partitions=partitions)])
        with RawKafka("127.0.0.1", self.node.ports["kafka"]) as connection:
            return bytes(connection.call(request).responses[0].partitions[0].records or b"")

    def create_backup(self):
        output = self.ask("backup", "create", "-o", "json")
        return output and json.loads(output)["id"]

    def listed_backups(self):
        return {
            path.name for path in (self.store / "backups" / "manifests").iterdir() if "~" not in path.name
        }

    def read_topics(self):
        config = {"group.id": "check", "enable.partition.eof": True, "fetch.wait.max.ms": 10}
        config |= {"enable.auto.commit": False, "check.crcs": True, "fetch.queue.backoff.ms": 10}
        values = {topic: [] for topic in self.expected.topics}
        unread, deadline = set(values), time.monotonic() + 60
        with contextlib.closing(Consumer(self.cluster.kafka_config(config))) as consumer:
            consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in values])
            while unread:
                assert time.monotonic() < deadline, f"cannot read {unread} to the end"
                if (message := consumer.poll(0.1)) is None:
                    continue
                if not message.error():
                    values[message.topic()].append(message.value())
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    unread.discard(message.topic())
        return values

    def check(self):
        """Compares whatever has changed on disk with what is expected."""
        code = self.node.process.poll()
        assert code is None or code >= 0 or code == -9, f"the node crashed:\n{self.node.log}"
        self.node.kill()
        is_as_saved = (self.expected.keys, self.expected.topics) == (self.initial.keys, self.initial.topics)
        if not is_as_saved or self.key.name != "old.key" or self.has_changed("data"):
            self.check_after_a_restart()
            self.node.kill()
        if self.expected.backups != self.initial.backups or self.store_differs():
            listed = {each["id"] for each in json.loads(self.offline("list", "-o", "json"))}
            assert listed >= set(self.expected.backups)
            for backup in listed:
                self.verify(backup)

    def check_after_a_restart(self):
        self.node.process.log_path.write_text("")
        self.start()
        with EtcdClient(self.node.etcd) as client:
            for key, value in self.expected.keys.items():
                assert client.get(key) == value
        for topic, values in self.read_topics().items():
            wanted = self.expected.topics[topic]
            if topic == "compacted":
                values = [value for value in values if value in wanted]
            # One more record may have been stored without an acknowledgement.
            is_whole = values[: len(wanted)] == wanted and len(values) <= len(wanted) + 1
            assert is_whole, f"{topic} has {len(values)} records, expected {len(wanted)}"
        self.put(b"after")
        assert not re.search("corrupt|damaged", self.node.log), self.node.log

    def store_differs(self):
        folders = (root / "store" / "backups" for root in (self.state, self.saved))
        return run("diff", "-rq", *folders, check=False).returncode != 0

    def verify(self, backup):
        """An interrupted rewrap leaves each backup under one of the two keys."""
        command = [MARTLET, "backup", "verify", backup, "--object-store", self.store, "--encryption-key-file"]
        old = run(*command, self.state / "old.key", check=False)
        if old.returncode != 0:
            new = run(*command, self.state / "new.key", check=False)
            assert new.returncode == 0, old.stderr + new.stderr


# Each operation prepares itself, yields, and then runs under the faults.


def first_start(site):
    shutil.rmtree(site.node.data)
    site.expected = Expected(backups=site.expected.backups)
    yield
    if site.start():
        site.put(b"first")


def start(site):
    yield
    site.start()


def flush(site):
    site.start()
    before = site.record_files()
    yield
    site.put(b"flushed")
    for number in range(200):
        site.append("kept", large(number))
        site.append("small", b"more-%d" % number)
        if site.record_files() - before:
            return
    assert site.may_fail, "the journal has released no file"


def compaction(site):
    site.start()
    site.expected.topics["compacted"] = site.expected.topics["compacted"][-3:]
    before = set(find_paths(site.node.data, "segments/*.log"))
    yield
    site.configure("compacted", {"cleanup.policy": "compact", "max.compaction.lag.ms": "1"})
    site.wait_for(lambda: b"value-0" not in site.fetch("compacted"), "a compaction")
    site.wait_for(lambda: set(find_paths(site.node.data, "segments/*.log")) - before, "a new segment")


def deletion(site):
    site.start()
    del site.expected.topics["doomed"]
    files = site.record_files()
    before = sum(path.stat().st_blocks for path in files)
    yield
    site.ask("topic", "delete", "doomed", "--yes")
    site.ask("trash", "purge", "--all", "--yes")
    site.wait_for(lambda: sum(path.stat().st_blocks for path in files if path.exists()) < before, "holes")


def retention(site):
    site.start()
    del site.expected.topics["doomed"]
    before = set(find_paths(site.node.data, "segments/*.log"))
    yield
    site.configure("doomed", {"retention.ms": "1"})
    site.wait_for(lambda: not all(path.exists() for path in before), "a segment to be deleted")


def put_values(site, numbers):
    for number in numbers:
        site.put(b"value-%03d" % number)


def values_in_memory(site):
    site.start()
    put_values(site, range(30))


def values_at_a_clean_stop(site):
    values_in_memory(site)
    site.node.stop()


def start_with_value_files(site):
    site.start(*TINY_CACHE)
    wait_for_eviction(site.node)


def values_in_files(site):
    values_at_a_clean_stop(site)
    start_with_value_files(site)


def value_migration(site):
    yield
    if site.start(*TINY_CACHE):
        site.wait_for(lambda: site.node.metric("martlet_value_file_bytes"), "the migration")


def value_flush(site):
    start_with_value_files(site)
    before = site.node.metric("martlet_value_file_bytes")
    yield
    put_values(site, range(30, 40))
    site.wait_for(lambda: site.node.metric("martlet_value_file_bytes") > before, "a flush")


def value_reads(site):
    yield
    if site.start(*TINY_CACHE):
        with EtcdClient(site.node.etcd) as client:
            client.put(b"value-000", b"", ignore_value=True)
            for key, value in site.expected.keys.items():
                assert client.get(key) == value


def value_cleaning(site):
    start_with_value_files(site)
    before = value_files(site.node)
    put_values(site, range(27))
    yield
    with EtcdClient(site.node.etcd) as client:
        compact(client)
    site.wait_for(lambda: not all(path.exists() for path in before), "a file to be cleaned")


def key_rotation(site):
    old, new = ["--encryption-key-file", site.key], site.state / "new.key"
    keyring = site.node.data / "keyring.json"
    wrapper = json.loads(keyring.read_text())["wrappingKey"]
    yield
    site.command("encryption", "rotate", "--data-dir", site.node.data, *old)
    done = site.command("encryption", "rewrap", "--data-dir", site.node.data, *old, "--new-key-file", new)
    if done is not None or json.loads(keyring.read_text())["wrappingKey"] != wrapper:
        site.key = new
    site.offline("rewrap", *old, "--new-key-file", new)


def tiering(site):
    site.start()
    yield
    site.configure("tiered", TIERED)
    site.wait_for(lambda: site.node.is_running and local_start(site.cluster, "tiered"), "the upload")


def backup(site):
    site.start()
    yield
    if created := site.create_backup():
        site.expected.backups.append(created)


def backup_deletion(site):
    doomed = site.expected.backups.pop(0)
    yield
    site.offline("delete", doomed, "--yes")


def backup_expiry(site):
    site.start()
    for topic in ("kept", "doomed"):
        site.ask("topic", "delete", topic, "--yes")
        del site.expected.topics[topic]
    site.node.stop()
    manual = site.listed_backups()
    site.start(*SCHEDULE)
    (first, *_) = wait_until(lambda: site.listed_backups() - manual, "a scheduled backup")
    yield
    site.wait_for(lambda: first not in site.listed_backups(), "a backup to expire")
    leases = site.store / "backups" / "leases"
    site.wait_for(lambda: not leases.exists() or not any(leases.iterdir()), "its objects to be deleted")


def restore(site):
    site.start()
    yield
    backup = site.expected.backups[-1]
    if site.ask("backup", "restore", backup, "--topic", "small", "--as", "copy") is not None:
        site.expected.topics["copy"] = site.initial.topics["small"]
    if site.node.is_running:
        # The backup has the same keys, so they must be there whether or not they are replaced.
        site.ask("backup", "restore", backup, "--keyspace", "default", "--replace")


OPERATIONS = [
    first_start, start, flush, compaction, deletion, retention, key_rotation, tiering, backup,
    backup_deletion, backup_expiry, restore, value_migration, value_flush, value_reads, value_cleaning,
]  # fmt: skip
PREPARATIONS = {
    value_migration: values_in_memory,
    value_flush: values_at_a_clean_stop,
    value_reads: values_in_files,
    value_cleaning: values_at_a_clean_stop,
}
SAMPLE = random.Random(SEED).sample(OPERATIONS, 4)


def attempt(site, operation, arm, needs_fault=False):
    """Runs an operation under the plan that `arm` sets, checks the result, and returns the calls counted.

    If it `needs_fault`, it waits a little for one, and a run without any is not checked.
    """
    site.reset(PREPARATIONS.get(operation, Site.fill))
    steps = operation(site)
    next(steps)
    arm(site.faults)
    site.is_armed = True
    try:
        try:
            next(steps, None)
            if needs_fault:
                site.wait_for_fault()
        except (OSError, grpc.RpcError):
            if not site.may_fail:
                raise
        finally:
            site.faults.stop()
            site.is_armed = False
        if site.faults.injected or not needs_fault:
            site.check()
    except Exception as error:
        error.add_note(f"{operation.__name__}, after {site.faults.injected[-3:]}")
        raise
    return site.faults.calls


@pytest.fixture(scope="module")
def site(make_module_cluster):
    site = Site(make_module_cluster(1, start=False))
    site.save(Site.fill)
    return site


@pytest.mark.long
@pytest.mark.parametrize("operation", SAMPLE)
def test_a_sample_of_calls(site, operation):
    """Interrupted calls and short transfers must change nothing; that run also counts the calls."""
    rng = random.Random(f"{SEED} {operation.__name__}")
    calls = attempt(site, operation, lambda plan: plan.fail_at_random(rng.getrandbits(32), 0.3, HARMLESS))
    assert site.faults.injected
    number = rng.randint(1, calls - len(site.faults.injected))
    attempt(site, operation, lambda plan: plan.fail_call(number, *ERRORS))


def traced_calls(site, operation, fault):
    """Some calls have several stacks, depending on timing. Each run adds the origins that are new."""
    trace = []
    for _ in range(3):
        attempt(site, operation, lambda plan: plan.trace(fault))
        known = {call.origin for call in trace}
        trace += [call for call in site.faults.injected if call.origin not in known]
    assert trace
    return trace


def distinct_calls(site, trace, repeats):
    """Yields the first call of each origin, with its number among that origin's calls.

    With `repeats`, also the last one, the first on each file of the node, and the one that begins each
    request to the store. Those requests run on a thread pool, so the stack does not tell them apart.
    """
    origins, store = defaultdict(list), str(site.store.resolve())
    for call in trace:
        origins[call.origin].append(call)
    for calls in origins.values():
        first, numbers = calls[0], {1}
        if first.call == "close":
            # Its result is ignored, whatever the error.
            numbers = {1} if repeats else set()
        elif repeats:
            paths = [call.path for call in calls]
            numbers.add(len(calls))
            if not first.path.startswith(store):
                files = {path for path in paths if INNER_COORDINATORS.isdisjoint(path.split("/"))}
                numbers.update(paths.index(path) + 1 for path in files)
            elif first.call in ("open", "open64"):
                numbers.update(range(1, len(calls)))
        yield from ((number, calls[number - 1]) for number in sorted(numbers))


@pytest.mark.long
@pytest.mark.timeout(0)  # Each attempt has its own limits.
@pytest.mark.parametrize("fault", ERRORS)
@pytest.mark.parametrize("operation", OPERATIONS)
def test_every_call(site, operation, fault):
    """A handle that has gone stale stays so, which also reaches the code that tries a call twice."""

    def fail(number, call, plan):
        plan.fail_call(number, fault, persistent=fault == "ESTALE", origin=call.origin)

    def is_reached(number, call):
        attempt(site, operation, partial(fail, number, call), needs_fault=True)
        return bool(site.faults.injected)

    trace = traced_calls(site, operation, fault)
    distinct = list(distinct_calls(site, trace, repeats=fault == "EIO"))
    seed = f"{SEED} {operation.__name__} {fault}"
    chosen = [(n, c) for n, c in distinct if random.Random(f"{seed} {c.origin} {n}").random() < FRACTION]
    print(f"{len(trace)} calls, {len(distinct)} distinct, {len(chosen)} chosen")
    # Background work differs from run to run, so a call that does not come gets a second chance.
    missed = [target for target in chosen if not any(is_reached(*target) for _ in range(2))]
    if missed:
        warnings.warn(f"{len(missed)} of {len(chosen)} calls did not recur: {missed[:5]}", stacklevel=1)
    assert len(missed) <= max(5, len(chosen) // 2)


@pytest.mark.long
@pytest.mark.parametrize("operation", OPERATIONS)
def test_every_call_may_be_short_or_interrupted(site, operation):
    """These fail nothing, so one run can give them to all calls."""
    for faults, rate in ((["short"], 1), (HARMLESS, 0.8)):
        attempt(site, operation, partial(FileFaults.fail_at_random, seed=1, rate=rate, faults=faults))
        assert site.faults.injected


def every_call(faults, action):
    """Runs `action` with each of its calls failing in turn, and yields its results."""
    for number in range(1, 1000):
        faults.forget()
        faults.fail_call(number, *ERRORS)
        result = action()
        faults.stop()
        if not faults.injected:
            assert number > 3
            return
        yield result
    raise AssertionError("the calls do not end")


def test_no_failed_call_loses_a_context(tmp_path):
    faults, file = FileFaults(tmp_path, tmp_path / "config"), tmp_path / "config" / "contexts.yaml"
    env = faults.env | {"MARTLET_CONTEXTS": str(file)}

    def create(name):
        return run(MARTLET, "context", "create", name, "--endpoints", "127.0.0.1:1", env=env, check=False)

    assert create("earlier").returncode == 0
    before = file.read_text()
    for done in every_call(faults, lambda: create("later")):
        assert "earlier" in file.read_text(), faults.injected
        assert ("later" in file.read_text()) == (done.returncode == 0), faults.injected
        file.write_text(before)


def test_no_failed_call_hides_a_manifest_from_pruning(site, tmp_path):
    folder = tmp_path / "manifests"
    (folder / "nested").mkdir(parents=True)
    for name in ("a", "nested/b"):
        (folder / f"{name}.yaml").write_text(
            json.dumps({"tenants": [{"name": "default", "topics": [{"name": name[-1]}]}]})
        )
    site.reset()
    site.start()
    faults = FileFaults(tmp_path, folder)
    command = [MARTLET, "apply", "-f", folder, "--prune", "--yes", "--endpoints", site.node.http]
    run(*command)
    unchanged = run(*command).stdout
    for done in every_call(faults, lambda: run(*command, env=faults.env, check=False)):
        assert done.stdout == (unchanged if done.returncode == 0 else ""), faults.injected


def test_a_node_without_peers_notices_that_its_journal_is_gone(site):
    site.reset()
    for path in find_paths(site.node.data, "journal-*"):
        path.unlink()
    kept = set(find_paths(site.node.data, "records-*") + find_paths(site.node.data, "segments/*.log"))
    site.launch()
    assert site.node.process.wait(60) == 3
    assert "shard-0/journal does not match" in site.node.log
    assert all(path.exists() for path in kept)


def test_the_library_intercepts_the_variants_that_the_binary_calls(tmp_path):
    """Tests/Tools/test_sources.py checks that it has every function that the file layer names."""

    def symbols(*arguments):
        return {line.split()[-1].split("@")[0] for line in run("nm", "-D", *arguments).stdout.splitlines()}

    intercepted = symbols("--defined-only", FileFaults(tmp_path).library)
    known = intercepted | {"sync", "truncate"}
    called = {name for name in symbols("--undefined-only", MARTLET) if name.removesuffix("64") in known}
    assert {"readdir", "pwritev", "syncfs"} <= called <= intercepted
