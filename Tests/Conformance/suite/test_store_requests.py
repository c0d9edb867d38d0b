"""Fails each request to the object store and to Vault, in every operation that makes such requests.

A reply that means "retry" is given to the first attempt of every request, and must fail nothing. A final or
wrong reply is given to the first, second, … nth request in turn. The operation may then fail, but all
acknowledged data and all other backups stay whole.

By default a sample runs, which $SWEEP_SEED selects. The tests marked `long` run every case.
"""

import json
import os
import random
import shutil
import time
import uuid
from contextlib import closing
from functools import partial

import pytest

from harness import MARTLET, consume, create_topic, find_paths, produce, run, wait_until
from harness.mock_http import MockServer
from harness.request_faults import FINAL, TRANSIENT, Plan, listing_of, transit_engine
from harness.s3 import FaultProxy
from harness.tiering import TIERED, local_start
from released import THIRD, unpack

SEED = os.environ.get("SWEEP_SEED", "5")
SCHEDULE = ["--backup-interval=1s", "--backup-keep=1"]
# How long a background job gets to act on a wrong reply, if it does not finish.
SETTLE_SECONDS = 2


def starts_a_job(method, path):
    return method == "PUT" and "/running/" in path


class Site:
    """An encrypted node with a tiered topic and backups, which reaches S3 and Vault through proxies.

    An operation is a generator: it prepares, yields for the faults to begin, and then raises
    AssertionError if it fails. It may yield a function that selects the requests to S3 that are its own.
    """

    def __init__(self, make_cluster, s3, vault, vault_proxy):
        self.s3, self.prefix = s3, uuid.uuid4().hex
        self.proxies = {"s3": s3.proxy(), "vault": vault_proxy}
        self.cluster = make_cluster(1, start=False)
        (self.node,) = self.cluster.nodes
        (secret := self.node.folder / "secret").write_text("secret")
        login = {"key": "transit/martlet", "auth": "approle", "role": "node", "secret-file": secret}

        def key_flags(address):
            return [f"--encryption-vault-{k}={v}" for k, v in (login | {"address": address}).items()]

        self.key, self.store = key_flags(vault_proxy.endpoint), self.proxies["s3"].flags(self.prefix)
        self.direct_key, self.direct_store = key_flags(vault.url), s3.flags(self.prefix, s3.plain_endpoint)
        self.node.flags = ["--shards", "1", "--admin-api", "anonymous", *self.key, *self.store]
        self.plan, self.records, self.backups = None, {"orders": [], "cold": []}, []
        self.cluster.start()
        for setting in ("log.retention.check.interval.ms=200", "remote.storage.delete.delay.ms=0"):
            self.cluster.cli("cluster", "config", "set", setting)
        create_topic(self.cluster, "orders", config={"retention.ms": "-1"})
        create_topic(self.cluster, "cold", config=TIERED)
        self.tier("cold")
        for _ in range(2):
            self.back_up()

    def write(self, topic):
        produce(self.cluster, topic, [record := os.urandom(500)])
        self.records.setdefault(topic, []).append(record)

    def tier(self, topic):
        self.write(topic)
        self.wait(lambda: local_start(self.cluster, topic) == len(self.records[topic]), "the upload")

    def ask(self, *words):
        flags = ["-o", "json", "--endpoints", self.node.http, "--timeout", "60"]
        return json.loads(run(MARTLET, "backup", *words, *flags).stdout)

    def back_up(self):
        """Takes a backup that shares the chunks of the earlier ones, and adds one."""
        self.write("orders")
        self.backups.append((self.ask("create")["id"], list(self.records["orders"])))

    def delete_oldest(self, store):
        done = run(MARTLET, "backup", "delete", self.backups.pop(0)[0], "--yes", "-o", "json", *store)
        assert json.loads(done.stdout)["freed_bytes"] > 0

    def manual_backups(self):
        done = run(MARTLET, "backup", "list", "-o", "json", *self.direct_store)
        return {each["id"] for each in json.loads(done.stdout) if not each["scheduled"]}

    def scheduled_backups(self):
        stored = {key.rsplit("/", 1)[1] for key in self.s3.objects(f"{self.prefix}/backups/manifests/")}
        return stored - {backup for backup, _ in self.backups}

    def values(self, topic):
        return [message.value() for message in consume(self.cluster, topic)]

    def wait(self, condition, what):
        """Waits for a background job, which after a final reply may not run again for a while."""
        deadline = None

        def is_over():
            nonlocal deadline
            if self.plan and self.plan.number and self.plan.failed:
                deadline = deadline or time.monotonic() + SETTLE_SECONDS
                assert time.monotonic() < deadline, f"{what} has failed"
            return condition()

        wait_until(is_over, what, 120)

    def start(self):
        self.node.stop()
        yield
        self.node.start()

    def rotation(self):
        yield
        for command in ("rotate", "rewrap"):
            run(MARTLET, "encryption", command, "--data-dir", self.node.data, *self.key)
        for command in ("backup", "object-store"):
            run(MARTLET, command, "rewrap", *self.key, *self.store)

    def tiering(self):
        yield
        self.tier("cold")

    def topic_deletion(self):
        folder = f"{self.prefix}/tiered/"

        def segments():
            return {key for key in self.s3.objects(folder) if "/partitions/" in key}

        known, name = segments(), uuid.uuid4().hex
        self.tier(create_topic(self.cluster, name, config=TIERED))
        added = segments() - known
        del self.records[name]
        yield
        self.cluster.cli("topic", "delete", name, "--yes")
        self.cluster.cli("trash", "purge", name, "--yes")
        self.wait(lambda: not segments() & added, "the deletion")

    def backup(self):
        yield
        self.back_up()

    def deletion(self):
        self.back_up()
        yield
        self.delete_oldest(self.store)

    def deletion_without_an_index(self):
        self.back_up()
        self.s3.delete(f"{self.prefix}/backups/index")
        yield
        self.delete_oldest(self.store)

    def expiry(self):
        """The schedule runs from now on, and a manual backup shares the chunks of those that expire."""
        if SCHEDULE[0] not in self.node.flags:
            self.node.flags += SCHEDULE
            self.node.restart()
        self.write("orders")
        completed = partial(self.node.metric, "martlet_backups_completed_total")
        before = completed()
        wait_until(lambda: completed() > before + 1, "a backup", interval=0.5)
        self.back_up()
        failures, old = self.node.metric("martlet_backups_failed_total"), self.scheduled_backups()
        rounds = set()

        def is_in_the_next_round(method, path):
            """A round is a backup, an expiry and the polls after it. Its requests come in a fixed order."""
            if starts_a_job(method, path):
                rounds.add(path)
            return len(rounds) == 1 and "backups" in path

        yield is_in_the_next_round
        wait_until(lambda: len(rounds) > 1, "a round of the schedule", 120)
        assert old and not self.scheduled_backups() & old
        assert self.node.metric("martlet_backups_failed_total") == failures

    def restore(self):
        yield
        name, (backup, records) = uuid.uuid4().hex, self.backups[-1]
        try:
            self.ask("restore", backup, "--topic", "orders", "--as", name)
            if self.values(name) != records:
                pytest.fail("a successful restore returned other records")
        finally:
            self.cluster.cli("topic", "delete", name, "--yes", check=False)

    def attempt(self, operation, server, plan):
        """Runs an operation under `plan`, checks that nothing is lost, and returns its error."""
        steps, error = operation(self), None
        is_own = next(steps) or (lambda *_: True)
        self.plan = plan
        if server == "vault":
            self.proxies["vault"].mode = plan
        self.proxies["s3"].mode = lambda *each: plan(*each) if is_own(*each) and server == "s3" else "pass"
        try:
            next(steps, None)
        except AssertionError as failure:
            error = failure
        self.plan, self.proxies["vault"].mode = None, "pass"
        # A schedule that ran during the check would take most of the CPU.
        self.proxies["s3"].mode = lambda *each: "stall" if starts_a_job(*each) else "pass"
        for method, path in plan.failed:
            # A lease that stays behind would prevent all further collections.
            if method == "DELETE" and "/leases/" in path:
                self.s3.delete(path.split("/", 2)[2])
        try:
            self.check()
        except AssertionError as loss:
            raise AssertionError(f"after {plan.fault.mode} for {plan.failed}: {loss}") from loss
        finally:
            self.proxies["s3"].mode = "pass"
        return error

    def check(self):
        if not self.node.is_running:
            self.node.start()
        for topic, records in self.records.items():
            assert self.values(topic) == records, topic
        for backup, _ in self.backups:
            run(MARTLET, "backup", "verify", backup, *self.direct_key, *self.direct_store)
        del self.backups[:-3]
        for surplus in self.manual_backups() - {backup for backup, _ in self.backups}:
            run(MARTLET, "backup", "delete", surplus, "--yes", *self.direct_store)

    def check_after_a_restart(self):
        """Without caches or a schedule, and with the keys that are on disk."""
        self.node.flags = [flag for flag in self.node.flags if flag not in SCHEDULE]
        self.node.restart()
        self.check()
        next(steps := self.restore())
        next(steps, None)


# The servers to which each operation sends requests.
OPERATIONS = {
    Site.start: ["vault"],
    Site.rotation: ["vault", "s3"],
    Site.tiering: ["s3"],
    Site.topic_deletion: ["s3"],
    Site.backup: ["vault", "s3"],
    Site.deletion: ["s3"],
    Site.deletion_without_an_index: ["s3"],
    Site.restore: ["vault", "s3"],
    Site.expiry: ["vault", "s3"],
}
CASES = [
    pytest.param(operation, server, id=f"{operation.__name__}-{server}")
    for operation, servers in OPERATIONS.items()
    for server in servers
]
# An expiry waits for several scheduled backups, and its schedule would slow the tests after it.
SAMPLE = random.Random(SEED).sample([case for case in CASES if Site.expiry not in case.values], 2)


@pytest.fixture(scope="module")
def site(make_module_cluster, s3):
    with MockServer(transit_engine) as vault, closing(FaultProxy(vault.server_port)) as proxy:
        yield Site(make_module_cluster, s3, vault, proxy)


def retry(site, operation, server, name):
    plan = Plan(TRANSIENT[server][name])
    error = site.attempt(operation, server, plan)
    assert not error, f"{name} failed the operation: {error}"
    return plan


@pytest.mark.parametrize(("operation", "server"), SAMPLE)
def test_a_sample_of_faults(site, operation, server):
    choose = random.Random(f"{SEED} {operation.__name__} {server}")
    name = choose.choice([name for name in TRANSIENT[server] if name != "half-listing"])
    plan = retry(site, operation, server, name)
    assert plan.failed
    fault = FINAL[server][choose.choice(list(FINAL[server]))]
    count = sum(fault.applies(*request) for request in plan.failed)
    site.attempt(operation, server, Plan(fault, choose.randint(1, max(count, 1))))


@pytest.mark.long
def test_nothing_is_lost_after_a_restart(site):
    site.check_after_a_restart()


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(("operation", "server"), CASES)
def test_every_fault(site, operation, server):
    for name in TRANSIENT[server]:
        retry(site, operation, server, name)
    for fault in FINAL[server].values():
        site.attempt(operation, server, counter := Plan(fault, -1))
        for number in range(1, counter.count + 1):
            site.attempt(operation, server, Plan(fault, number))
    site.check_after_a_restart()


@pytest.mark.long
def test_a_backup_expires_although_its_manifest_was_once_not_found(site):
    written = set()

    def reads_a_new_manifest(method, path):
        if method == "PUT" and "/manifests/" in path:
            written.add(path)
        return method == "GET" and path in written

    fault = FINAL["s3"]["NoSuchKey"]._replace(applies=reads_a_new_manifest)
    site.attempt(Site.expiry, "s3", plan := Plan(fault, 1))
    ((_, path),) = plan.failed
    wait_until(lambda: path.rsplit("/", 1)[1] not in site.scheduled_backups(), "the expiry", interval=1)
    site.check_after_a_restart()


@pytest.mark.parametrize("has_index", [True, pytest.param(False, marks=pytest.mark.long)])
@pytest.mark.parametrize("kept", [pytest.param(0, marks=pytest.mark.long), 1], ids=["empty", "short"])
def test_a_store_whose_listings_are_all_wrong_keeps_its_backups(site, kept, has_index):
    fault = listing_of(lambda total: kept)
    operation = Site.deletion if has_index else Site.deletion_without_an_index
    site.attempt(operation, "s3", Plan(fault, 1, is_persistent=True))


def test_a_released_store_without_its_manifests_keeps_its_data(tmp_path):
    unpack("backups", tmp_path, THIRD)
    store, manifests = tmp_path / "backups", tmp_path / "backups/backups/manifests"
    first, second = sorted(path.name for path in manifests.iterdir())

    def command(*words, **options):
        return run(MARTLET, "backup", *words, "--object-store", store, **options)

    hidden = manifests.rename(tmp_path / "unmounted")
    assert "has no manifest" in command("delete", first, "--yes", check=False).stderr
    hidden.rename(manifests)
    command("verify", first)
    # The first deletion writes the index, which then misses the remaining manifest.
    command("delete", first, "--yes")
    manifests.rename(hidden)
    assert f"manifest of backup {second} is missing" in command("delete", first, "--yes", check=False).stderr
    hidden.rename(manifests)
    command("verify", second)


def test_a_former_history_keeps_its_segments_while_its_manifest_is_missing(make_cluster, tmp_path):
    store = tmp_path / "store"
    cluster = make_cluster(1, flags=["--object-store", store])
    (node,) = cluster.nodes
    for setting in ("log.retention.check.interval.ms=200", "remote.storage.delete.delay.ms=0"):
        cluster.cli("cluster", "config", "set", setting)

    def tier(record, end):
        produce(cluster.start(), "events", [record])
        wait_until(lambda: local_start(cluster, "events") == end, "the upload")
        node.stop()

    create_topic(cluster, "events", config=TIERED)
    tier(b"first", 1)
    shutil.copytree(node.data, tmp_path / "copy")
    shared = set(find_paths(store, "*.index"))
    tier(b"lost", 2)
    (segment,) = set(find_paths(store, "*.index")) - shared
    shutil.rmtree(node.data)
    shutil.copytree(tmp_path / "copy", node.data)
    tier(b"new", 2)
    (former,) = find_paths(store, "*.before-rollback")
    shutil.rmtree(former)
    cluster.start()
    history = f"{former.parents[2].name}/{former.name}"
    wait_until(lambda: f"object-store release {history}" in node.log or not segment.exists(), "the sweep")
    assert segment.exists()
    run(MARTLET, "object-store", "release", history, "--yes", "--object-store", store)
    node.restart()
    wait_until(lambda: not segment.exists(), "the released segment to go")
    assert [message.value() for message in consume(cluster, "events")] == [b"first", b"new"]
