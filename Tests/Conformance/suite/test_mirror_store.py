"""A mirror copies the store's durable keys, and names each kind of state that it does not copy."""

import itertools
import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
import redis
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness.admin import AdminAPI
from harness.cache import UNAVAILABLE, cache_cli, client, with_cache
from harness.durable import cache_of, martlet, start_open
from harness.kafka import create_topic, produce
from harness.mirror import Operator, advised_consent, metrics, side, wait_for_log
from harness.redis_data import LATER, assert_same, fill, raw
from harness.regions import BOTH, commit
from harness.share import queue
from harness.system import wait_until
from ports import free_port

long = pytest.mark.long
EVERYTHING = (*BOTH, "--topics=*", "--keyspaces=*")
KEYSPACES = (*BOTH, "--keyspaces=*")
ORDERS = {f"orders:{number}": b"%d" % number for number in range(200)}
REVOCATION = {"id": "token-4102444800000-" + "0" * 32}
NUMBERS = itertools.count()
REWOUND = "the source has lost revisions that are copied"


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_cache(make_module_cluster(1, secured=True, start=False))


@pytest.fixture
def east(tenants):
    return tenants.create_tenant(f"east{next(NUMBERS)}")


@pytest.fixture
def west(tenants):
    return tenants.create_tenant(f"west{next(NUMBERS)}")


@pytest.fixture
def operator(tmp_path, east, west):
    with Operator(tmp_path) as operator:
        operator.add_context("east", east)
        operator.add_context("west", west)
        yield operator


def set_prefix(account, prefix, *flags):
    cache_cli(account, "prefix", "set", prefix, *flags, "--yes")


def split(account, count):
    set_prefix(account, "orders:", "--mode=durable", f"--partitions={count}")


def with_orders(account, partitions):
    split(account, partitions)
    cache = client(account, protocol=2)
    wait_until(lambda: cache.mset(ORDERS), "the partitions", ignore=UNAVAILABLE)
    return cache


def promoted(account):
    cache = client(account, protocol=2)
    wait_until(lambda: cache.delete("absent") == 0, "the store", ignore=(*UNAVAILABLE, redis.ReadOnlyError))
    return cache


def test_a_switch_keeps_every_durable_key(operator, east, west):
    source = with_orders(east, 2)
    fill(raw(client(east, protocol=2)), 50)
    mirror = operator.start(*KEYSPACES)
    operator.catch_up(*BOTH)
    target = client(west, protocol=2)
    assert wait_until(lambda: target.get("orders:1"), "the copy", ignore=UNAVAILABLE) == b"1"
    for write in (lambda: target.set("orders:1", "early"), lambda: target.mset(ORDERS), target.flushall):
        with pytest.raises(redis.ResponseError):
            write()

    source.set("session", 1, px=4000)
    wait_until(lambda: target.exists("session") or not source.exists("session"), "the session")
    mirror.stop(signal.SIGKILL)
    source.pexpireat("session", LATER)
    source.set("largest", os.urandom(16 << 20))
    source.delete("orders:2")
    split(east, 3)
    assert operator.cli("mirror", "status", *BOTH, "--wait=0", check=False).returncode == 124
    mirror = operator.start(*KEYSPACES)
    wait_until(
        lambda: len(east.cli("keyspace", "list", "--partitions").stdout.split("_durable_")) == 5,
        "4 partitions",
    )
    operator.catch_up(*BOTH)
    operator.cli("mirror", "promote", *BOTH, "--yes")
    assert "everything is promoted" in mirror.finish()
    for cache in (source, promoted(west)):
        cache.hset("new", "field", 1)
        cache.rpush("orders:new", 1)
    assert_same(raw(target), raw(source))
    assert len(west.cli("keyspace", "list", "--partitions").stdout.split("_durable_")) == 5


@pytest.mark.long
def test_a_partition_that_was_copied_empty_gets_its_first_keys(operator, east, west):
    split(east, 2)
    operator.start(*KEYSPACES)
    operator.catch_up(*BOTH)
    source, target = client(east), client(west)
    for key in ("orders:1", "default"):
        wait_until(lambda key=key: source.set(key, 1), "a write", ignore=UNAVAILABLE)
        wait_until(lambda key=key: target.get(key), "the copy", ignore=UNAVAILABLE)
    split(east, 3)
    operator.catch_up(*BOTH)


@long
@pytest.mark.parametrize("moves", [1, 2, 3])
def test_a_failover_during_moves_loses_no_copied_key(operator, east, west, moves):
    source, stop = with_orders(east, 2), Event()
    mirror = operator.start(*KEYSPACES)
    operator.catch_up(*BOTH)

    def write():
        while not stop.wait(0.01):
            source.pipeline().incr("orders:a").incr("orders:b").incr("total").execute()

    changes = [
        lambda: split(east, 4),
        lambda: cache_cli(east, "prefix", "remove", "orders:", "--yes"),
        lambda: split(east, 2),
    ]
    with ThreadPoolExecutor() as pool:
        pool.submit(write)
        try:
            for change in changes[:moves]:
                change()
        finally:
            stop.set()

    def fail_over():
        done = operator.cli("mirror", "promote", "--target=west", "--accept=failover,split-transactions")
        return done.returncode == 0

    wait_until(fail_over, "a moment at which the copy is whole", ignore=AssertionError)
    assert "everything is promoted" in mirror.finish()
    target = promoted(west)
    assert wait_until(lambda: target.mget(list(ORDERS)), "the keys", ignore=UNAVAILABLE) == [*ORDERS.values()]
    assert len([key for key in target.keys("orders:*") if key[7:].isdigit()]) == len(ORDERS)


def test_a_failover_names_its_losses_and_lets_keys_expire(operator, east, west):
    source = with_orders(east, 2)
    with operator.start(*KEYSPACES):
        operator.catch_up(*BOTH)
        target = client(west)
        source.set("orders:brief", 1, px=1000)
        source.set("orders:copied", 1)
        wait_until(lambda: target.get("orders:copied"), "the copy", ignore=UNAVAILABLE)
    source.set("orders:lost", 1)
    refused = operator.cli("mirror", "promote", "--target=west", "--yes", check=False)
    assert advised_consent(refused) == ["--accept", "failover", "--accept", "split-transactions"]
    operator.cli("mirror", "promote", "--target=west", "--yes", *advised_consent(refused))
    target = promoted(west)
    wait_until(lambda: target.dbsize() == len(ORDERS) + 1, "the expiry", ignore=UNAVAILABLE)
    assert target.mget("orders:copied", "orders:lost", "orders:brief") == [b"1", None, None]


@long
def test_the_store_fails_back(operator, east, west):
    with_orders(east, 2)
    with operator.start(*KEYSPACES):
        operator.catch_up(*BOTH)
    operator.fail_over("--target=west", "--accept=split-transactions")
    promoted(west).set("orders:new", 1)
    for row in json.loads(east.cli("keyspace", "list", "--partitions", "-o=json").stdout):
        if (name := row["name"]).startswith("__martlet"):
            east.cli("keyspace", "drop", name, "--yes", "--accept=durable-data")
        if name.startswith("__martlet_durable"):
            east.cli("trash", "purge", name, "--yes", "--accept=durable-data")
    back = ("--source=west", "--target=east")
    operator.start(*back, "--keyspaces=*")
    operator.catch_up(*back)
    assert wait_until(lambda: client(east).get("orders:new"), "the copy", ignore=UNAVAILABLE) == b"1"


@pytest.mark.long
def test_expiry_and_watches_do_not_hold_up_a_switch(operator, east, west):
    source = with_orders(east, 1)
    with source.pipeline(transaction=False) as writes:
        for number in range(1, 1500):
            writes.set(f"orders:session:{number}", 1, px=400 * number)
        writes.set("orders:kept", 1, pxat=LATER).set("orders:deleted", 1, pxat=LATER)
        writes.hset("orders:cart", mapping={"kept": 1, "brief": 1}).hpexpire("orders:cart", 3000, "brief")
        writes.rpush("orders:queue", 1, 2).pexpire("orders:queue", 3000).execute()

    def await_expiry():
        count = source.dbsize()
        wait_until(lambda: source.dbsize() < count, "an expiry")

    def watch_rows(account):
        rows = json.loads(account.cli("keyspace", "list", "--partitions", "-o=json").stdout)
        names = [row["name"] for row in rows if "_durable_" in row["name"]]
        get = ("kv", "get", "x", "--prefix", "--keys-only", "--keyspace")
        return sum(account.cli(*get, name).stdout.count("orders:1") for name in names)

    source.pipeline().watch("orders:1")
    with operator.start(*KEYSPACES):
        operator.catch_up(*BOTH)
        assert (watch_rows(east), watch_rows(west)) == (1, 0)
    # A deletion looks like an expiry in the rows, and later expiries must not hide it.
    source.delete("orders:deleted")
    await_expiry()
    refused = operator.cli("mirror", "promote", *BOTH, "--yes", check=False)
    assert advised_consent(refused) == ["--accept", "uncopied-data"]
    with operator.start(*KEYSPACES):
        operator.catch_up(*BOTH)
    source.pipeline().watch("orders:2")
    await_expiry()
    operator.cli("mirror", "promote", *BOTH, "--yes")
    await_expiry()
    operator.cli("mirror", "promote", *BOTH, "--yes")
    target = promoted(west)
    assert target.mget("orders:1", "orders:kept", "orders:deleted") == [b"1", b"1", None]
    assert target.hget("orders:cart", "kept") == b"1"


@long
@pytest.mark.parametrize(
    ("change", "ending"),
    [
        ("write-through", "failover"),
        ("write-back", "switch"),
        ("removal", "failover"),
        ("write-through", "unselected"),
    ],
)
def test_keys_that_move_to_a_keyspace_stay_on_the_target(operator, east, west, change, ending):
    store = (*BOTH, "--keyspaces=__martlet_cache")
    east.cli("keyspace", "create", "backing")
    if change == "removal":
        set_prefix(east, "ord", "--mode=write-through", "--keyspace=backing")
    with_orders(east, 2)
    if ending != "unselected":
        with operator.start(*KEYSPACES):
            operator.catch_up(*BOTH)
    mirror = operator.start(*store)
    operator.catch_up(*store)
    if change == "removal":
        cache_cli(east, "prefix", "remove", "orders:", "--yes")
    else:
        set_prefix(east, "orders:", f"--mode={change}", "--keyspace=backing")
    wait_for_log(mirror, "keyspace 'backing'")
    assert not operator.status(*store, "--accept=volatile-keys")["caught_up"]
    if ending == "switch":
        operator.start(*BOTH, "--keyspaces=backing")
        operator.catch_up(*BOTH, "--accept=volatile-keys")
        operator.cli("mirror", "promote", *BOTH, "--accept=volatile-keys", "--yes")
        assert change in cache_cli(west, "prefix", "list").stdout
    else:
        operator.fail_over("--target=west", "--accept=split-transactions")
    target = promoted(west)
    assert wait_until(lambda: target.mget(list(ORDERS)), "the keys", ignore=UNAVAILABLE) == [*ORDERS.values()]


class Pair:
    """Two open clusters of one node, whose source can go back in time."""

    def __init__(self, make_cluster, operator):
        self.east, self.west = (start_open(make_cluster(1, start=False)) for _ in range(2))
        self.sides = (*side("source", self.east), *side("target", self.west))
        self.operator = operator

    def write(self, key, times=1):
        cache = cache_of(self.east.nodes[0])
        for number in range(times):
            wait_until(lambda number=number: cache.set(key, number), "a write", ignore=UNAVAILABLE)

    def split(self, count):
        martlet(self.east, "cache", "prefix", "set", "", "--mode=durable", f"--partitions={count}", "--yes")
        wait_until(lambda: len(self.partitions(self.east)) == count, "the end of the move")

    def partitions(self, cluster):
        rows = json.loads(cluster.cli("keyspace", "list", "--partitions", "-o=json").stdout)
        return [row["name"] for row in rows if row["name"].startswith("__martlet_durable")]

    def mirror(self, *flags):
        return self.operator.start(*self.sides, "--keyspaces=__martlet_cache", *flags)

    def copy(self, *flags):
        with self.mirror(*flags):
            self.operator.catch_up(*self.sides)

    def copied(self, *keys):
        cache = cache_of(self.west.nodes[0])
        return wait_until(lambda: [cache.get(key) for key in keys], "the copy", ignore=UNAVAILABLE)

    def assert_blocked(self, text, *flags):
        """A report finds it without a mirror, and a mirror stops."""
        done = self.operator.cli("mirror", "status", *self.sides, check=False)
        assert done.returncode == 2 and text in done.stdout + done.stderr, done
        with self.mirror(*flags) as mirror:
            wait_for_log(mirror, text)

    def assert_kept_until_dropped(self):
        """The copy keeps the key that the source has lost, until the message's advice is taken."""
        self.write("other")
        self.assert_blocked(REWOUND, "--resync-keyspaces")
        assert self.copied("forgotten", "other") == [b"19", None]
        self.west.cli("keyspace", "drop", "__martlet_cache", "--yes", "--accept=durable-data")
        for name in self.partitions(self.west):
            self.west.cli("keyspace", "drop", name, "--yes", "--accept=durable-data")
            self.west.cli("trash", "purge", name, "--yes", "--accept=durable-data")
        self.copy()
        wait_until(lambda: self.copied("forgotten", "other") == [None, b"0"], "the new history")


@pytest.fixture
def pair(make_cluster, tmp_path):
    with Operator(tmp_path) as operator:
        yield Pair(make_cluster, operator)


@long
@pytest.mark.parametrize("moment", ["behind", "ahead", "moved"])
def test_a_store_that_was_rolled_back_does_not_overwrite_the_copy(pair, tmp_path, moment):
    """`moment` is the source's state when the mirror returns. No key shows the rollback."""
    node = pair.east.nodes[0]
    pair.write("shared")
    node.stop()
    shutil.copytree(node.data, tmp_path / "earlier")
    pair.east.start()
    pair.write("forgotten", 20)
    pair.copy()
    node.stop()
    shutil.rmtree(node.data)
    (tmp_path / "earlier").rename(node.data)
    pair.east.start()
    if moment == "behind":
        pair.assert_blocked(REWOUND)
    pair.write("shared", 60)
    if moment == "moved":
        pair.split(2)
    pair.assert_kept_until_dropped()


@long
@pytest.mark.parametrize("history", ["same", "copied-move", "unseen-move", "later-move", "undo", "missing"])
def test_a_store_that_was_restored_does_not_overwrite_the_copy(pair, history):
    """Moves and restores both replace partitions, and may follow each other while no mirror runs."""

    def restore(*flags):
        martlet(pair.east, "backup", "restore", "latest", "--cache-prefix", "", "--replace", "--yes", *flags)

    if history == "missing":
        pair.split(3)
    pair.write("shared")
    martlet(pair.east, "backup", "create")
    if history == "undo":
        restore()
    elif history in ("copied-move", "unseen-move"):
        pair.split(2)
    pair.write("forgotten", 20)
    pair.copy()
    if history == "unseen-move":
        pair.split(3)
    if history == "undo":
        martlet(pair.east, "cache", "prefix", "restore", "", "--accept=durable-data", "--yes")
    elif history == "missing":
        for name in pair.partitions(pair.east):
            pair.east.cli("keyspace", "drop", name, "--yes", "--accept=durable-data")
        restore("--bump-revision=1000")
    else:
        restore()
    pair.write("shared", 60)
    if history in ("later-move", "missing"):
        pair.split(2)
    pair.assert_kept_until_dropped()


@long
def test_a_copy_that_is_older_than_all_epochs_needs_consent(pair):
    def restart(times):
        for _ in range(times):
            pair.east.nodes[0].stop()
            pair.east.start()
            pair.write("shared")

    pair.write("shared")
    pair.copy()
    restart(1)
    pair.copy()
    restart(64)
    pair.write("other")
    pair.assert_blocked("--resync-keyspaces")
    assert pair.copied("other") == [None]
    pair.copy("--resync-keyspaces")
    assert pair.copied("other") == [b"0"]


def set_group_setting(account):
    entry = ConfigEntry("consumer.session.timeout.ms", "50000", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("group", "billing", incremental_configs=[entry])
    admin = AdminClient(account.kafka_config())
    admin.incremental_alter_configs([resource])[resource].result(60)


def in_tenant(tenants, account, *words):
    tenants.admin.cli(*words, "--tenant", account.login.split("/")[0])


def acl(*words):
    return lambda tenants, account: account.cli("acl", "add", *words)


# For each kind of state that no mirror copies: the name of its omission, and how a tenant gets it.
UNCOPIED = {
    "user": ("users", lambda tenants, account: tenants.create_user(account.login.replace("admin", "bob"))),
    "revocation": ("users", lambda _, account: AdminAPI.of(account).post("revocations", REVOCATION)),
    "queue-setting": (
        "group-settings",
        lambda _, account: queue(account, "settings", "idle", "share.delivery.count.limit=7"),
    ),
    "etcd-user": ("users", lambda _, account: account.etcdctl("user", "add", "eve:secret")),
    "etcd-role": ("users", lambda _, account: account.etcdctl("role", "add", "reader")),
    "topic-acl": ("acls", acl("--allow=bob", "--operation=read", "--topic=orders")),
    "keyspace-acl": ("acls", acl("--deny=bob", "--operation=read", "--keyspace=default")),
    "quota": ("quotas", lambda tenants, account: in_tenant(tenants, account, "quota", "set", "watches=999")),
    "group-setting": ("group-settings", lambda _, account: set_group_setting(account)),
    "validation": (
        "topic-settings",
        lambda _, account: account.cli("topic", "set", "orders", "confluent.value.schema.validation=true"),
    ),
}


@pytest.mark.long
@pytest.mark.parametrize(
    "kinds", [("user", "keyspace-acl"), pytest.param(UNCOPIED, marks=long)], ids=["short", "all"]
)
def test_each_omission_stops_a_switch_until_the_target_has_it(operator, tenants, east, west, kinds):
    produce(east, create_topic(east, "orders"), [b"one"])
    commit(east, "billing", "orders", 1)
    operator.start(*EVERYTHING)
    operator.catch_up(*BOTH)
    for kind in kinds:
        name, create = UNCOPIED[kind]
        create(tenants, east)
        done = operator.cli("mirror", "status", *BOTH, "-o=json", check=False)
        report = json.loads(done.stdout)
        assert (done.returncode, report["caught_up"], report["omissions"]) == (2, False, [name]), (kind, done)
        assert operator.cli("mirror", "status", *BOTH, "--wait=0", check=False).returncode == 124, kind
        refused = operator.cli("mirror", "promote", *BOTH, "--yes", check=False)
        assert advised_consent(refused)[-2:] == ["--accept", name], kind
        operator.catch_up(*BOTH, "--accept", name)
        create(tenants, west)
    operator.catch_up(*BOTH)
    operator.cli("mirror", "promote", *BOTH, "--yes")


@pytest.mark.long
def test_unselected_data_and_volatile_keys_must_be_accepted(operator, east, west):
    produce(east, create_topic(east, "orders"), [b"one"])
    create_topic(east, "scratch")
    set_prefix(east, "tmp:", "--mode=volatile")
    with operator.start(*BOTH, "--topics=*", "--exclude-topics=scratch"):
        operator.catch_up(*BOTH, "--topics=orders")
        wait_until(lambda: operator.status(*BOTH)["omissions"] == ["unselected-data"], "the omission")
        assert "__martlet_cache" in str(operator.status(*BOTH)["differences"])
    for accepted, value in (([], 0), (["--accept=volatile-keys"], 1)):
        port = free_port()
        flags = (*EVERYTHING, "--exclude-topics=scratch", f"--metrics-address=127.0.0.1:{port}", *accepted)
        with operator.start(*flags):
            operator.catch_up(*BOTH, "--accept=volatile-keys")
            expected = [f'martlet_mirror_caught_up{{kind="task",name="mirror"}} {value}\n']
            expected += (
                [] if accepted else ['martlet_mirror_differences{kind="task",name="volatile-keys"} 1\n']
            )
            wait_until(
                lambda port=port, lines=expected: all(x in metrics(port) for x in lines),
                "the metrics",
                ignore=OSError,
            )
    refused = operator.cli("mirror", "promote", *BOTH, "--yes", check=False)
    assert advised_consent(refused)[-2:] == ["--accept", "volatile-keys"]
