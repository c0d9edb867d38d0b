"""`martlet user create --prefix`: the printed settings work as pasted, and only inside the prefix."""

import json
import shlex
import signal
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing
from types import SimpleNamespace

import etcd3.etcdrpc as rpc
import grpc
import pytest
import redis
from confluent_kafka import Consumer, KafkaException, Producer

from harness import create_topic, produce, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.cache import VALKEY_CLI, add_listeners
from harness.etcd import etcd_program
from harness.system import run
from harness.tenants import Account, Tenants

# Each of the formats has to escape some of these.
AWKWARD = """a'b"c\\d $e@f/é"""


@pytest.fixture(scope="module")
def site(make_module_cluster):
    cluster = make_module_cluster(1, secured=True, start=False)
    add_listeners(cluster.nodes[0])
    site = with_admin_api(cluster)
    site.acme = site.create_tenant("acme")
    return site


def create(admin, login, *flags, **options):
    return admin.cli("user", "create", login, "--prefix", "shop-", "--iterations", "4096", *flags, **options)


@pytest.fixture(scope="module", params=["shop", "acme/shop"])
def app(request, site):
    """The printed sections by their titles; the tenant's application has a password that needs escapes."""
    supplied = ["--new-password-file", "/dev/stdin"] if "/" in request.param else []
    printed = create(site.root, request.param, *supplied, input=AWKWARD).stdout
    parts = [part.strip().split("\n", 1) for part in printed.split("\n\n")[1:]]
    return SimpleNamespace(
        sections={title[2:]: text for title, text in parts}, admin=site.acme if supplied else site.root
    )


def shell(script):
    etcdctl = f'etcdctl() {{ {etcd_program("etcdctl")} --command-timeout=30s --dial-timeout=30s "$@"; }}'
    done = run("sh", "-c", f"{etcdctl}\n{script}", check=False)
    return done.stdout + done.stderr


def test_etcdctl(app):
    def etcdctl(words):
        return shell(f"{app.sections['etcdctl']}\netcdctl {words}")

    foreign = app.admin.etcdctl("lease", "grant", "600").stdout.split()[1]
    app.admin.etcdctl("put", "other", "secret", "--lease", foreign)
    own = etcdctl("lease grant 600").split()[1]
    assert etcdctl(f"put shop-a 1 --lease {own}") == "OK\n"
    assert etcdctl("get --prefix shop-") == "shop-a\n1\n"
    assert etcdctl("lock shop-lock echo held") == "held\n"
    assert "keepalived" in etcdctl(f"lease keep-alive --once {own}")
    assert "revoked" in etcdctl(f"lease revoke {own}")
    for words in (
        "put shop 1", "get other", "get --from-key shop-", "get shop- shop/", "del --prefix shop",
        "txn <<E\nvalue(\"other\") = \"x\"\n\nget shop-a\n\n\nE", "txn <<E\n\nget shop-a\n\ndel other\n\nE",
        "watch other", "lock other true", "elect other me", "compact 1", "lease list", "user list",
        f"put shop-b 1 --lease {foreign}", f"lease revoke {foreign}", f"lease timetolive --keys {foreign}",
    ):  # fmt: skip
        assert "permission denied" in etcdctl(words), words
    assert app.admin.etcdctl("get", "other").stdout == "other\nsecret\n"


@pytest.mark.long
def test_librdkafka(app):
    config = dict(line.split("=", 1) for line in app.sections["Kafka, librdkafka"].splitlines())
    client = SimpleNamespace(kafka_config=lambda extra=None: config | (extra or {}))
    create_topic(client, "shop-orders")
    producer = Producer(config | {"transactional.id": "shop-tx"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("shop-orders", b"one")
    producer.commit_transaction(60)

    def first_message(group):
        with closing(Consumer(config | {"group.id": group, "auto.offset.reset": "earliest"})) as consumer:
            consumer.subscribe(["shop-orders"])
            return consumer.poll(60)

    assert first_message("shop-billing").value() == b"one"
    assert first_message("other").error().name() == "GROUP_AUTHORIZATION_FAILED"
    create_topic(app.admin, "theirs")
    with pytest.raises(KafkaException, match="TOPIC_AUTHORIZATION_FAILED"):
        produce(client, "theirs", [b"one"], {"enable.idempotence": False})
    with pytest.raises(KafkaException, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        Producer(config | {"transactional.id": "other"}).init_transactions(60)


@pytest.mark.long
def test_java(app, java, tmp_path):
    (tmp_path / "client.properties").write_text(app.sections["Kafka, Java client"])
    java.run("ApplicationLogin", tmp_path / "client.properties", "shop")


def test_redis(app, site):
    command, url = app.sections["Redis: a command and a URL"].splitlines()
    command = command.replace(" redis-cli ", f" {VALKEY_CLI or 'redis-cli'} ")
    wait_until(lambda: shell(f"{command} set shop-a 1") == "OK\n", "the cache")
    with redis.from_url(url, ssl_ca_certs=site.cluster.ca.cert) as client:
        assert (client.get("shop-a"), client.publish("shop-news", "x")) == (b"1", 0)
        for words in (("GET", "other"), ("PUBLISH", "other", "x"), ("FLUSHALL",)):
            with pytest.raises(redis.exceptions.NoPermissionError):
                client.execute_command(*words)


def test_schema_registry(app, site):
    config = dict(line.split("=", 1) for line in app.sections["Schema registry"].splitlines())
    assert config["schema.registry.url"].endswith(f":{site.cluster.nodes[0].ports['http-tls']}")


@pytest.fixture
def own(site, name):
    """An application with the prefix `shop-`, in a new tenant whose admin is its `admin`."""
    admin = site.create_tenant(name)
    password = json.loads(create(admin, "shop", "-o", "json").stdout)["password"]
    account = Account(site.cluster, f"{name}/shop", password)
    account.admin = admin
    return account


def cache_of(account):
    client = redis.Redis(
        account.cluster.host,
        account.port("resp"),
        username=account.login,
        password=account.password,
        ssl=True,
        ssl_ca_certs=account.ca.cert,
    )
    wait_until(lambda: client.set("shop-a", 1), "the cache", ignore=redis.RedisError)
    return client


def test_it_reverts_only_its_own_keys(own):
    own.cli("kv", "put", "shop-a", "1")
    own.admin.cli("kv", "put", "other", "1")
    undo = own.cli("kv", "del", "--prefix", "shop-a", "--yes").stderr.split("martlet ")[-1]
    run(own.cluster.binary, *shlex.split(undo), "--yes", env=own.env)
    assert own.cli("kv", "get", "shop-a", "--values-only").stdout.strip() == "1"
    own.admin.cli("acl", "add", "--allow", "shop", "--operation", "read", "--keyspace", "default")
    for keys in (["other"], ["--prefix", "shop"]):
        denied = own.cli("kv", "revert", *keys, "--to", "1", "--yes", check=False)
        assert denied.returncode == 77 and f"default:{keys[-1]} --prefix" in denied.stderr
    lease = own.etcdctl("lease", "grant", "600").stdout.split()[1]
    own.etcdctl("put", "shop-l", "1", "--lease", lease)
    denied = own.cli("kv", "revert", "shop-l", "--to", "1", "--yes", "--accept", "leased-keys", check=False)
    assert denied.returncode == 77 and "live lease" in denied.stderr


def test_it_finds_its_keyspace_and_its_keys(own):
    own.admin.cli("keyspace", "create", "theirs")
    own.admin.cli("kv", "put", "other/a", "1")
    assert [each["name"] for each in json.loads(own.cli("keyspace", "list", "-o", "json").stdout)] == [
        "default"
    ]
    top = AdminAPI.of(own).get("keyspaces/default/keys?delimiter=/")
    assert ([each["data"] for each in top["prefixes"]], top["items"]) == (["shop-"], [])


def test_backed_keys_need_their_prefix_in_the_keyspace(own):
    for prefix in ("shop-wt-", "wt-"):
        own.admin.cli("cache", "prefix", "set", prefix, "--mode", "write-through", "--keyspace", "default")
    own.admin.cli("acl", "add", "--allow", "shop", "--operation", "all", "--cache-key", "*")
    own.admin.cli(
        "acl", "add", "--allow", "shop", "--operation", "read", "--keyspace", "default:wt-r", "--prefix"
    )
    for key in ("wt-secret", "wt-r"):
        own.admin.cli("kv", "put", key, "1")
    with cache_of(own) as client:
        wait_until(lambda: client.set("shop-wt-a", 1), "the prefix", ignore=redis.RedisError)
        assert own.cli("kv", "get", "shop-wt-a", "--values-only").stdout.strip() == "1"
        assert sorted(client.keys("*wt-*")) == sorted(client.scan_iter("*wt-*")) == [b"shop-wt-a", b"wt-r"]
        script = "return redis.call(unpack(ARGV))"
        assert client.eval(script, 1, "shop-wt-a", "GET", "wt-r") == b"1"
        for words in (("GET", "wt-secret"), ("SET", "wt-r", 2)):
            for start in ((), ("EVAL", script, 1, "shop-wt-a")):
                with pytest.raises(redis.ResponseError, match="No permissions"):
                    client.execute_command(*start, *words)
    assert "--keyspace default:wt-secret --prefix" in own.cli("cache", "get", "wt-secret", check=False).stderr


def test_randomkey_finds_its_few_keys_among_many(own):
    with cache_of(own) as client, cache_of(own.admin) as admin:
        admin.mset({f"other{number}": 1 for number in range(3000)})
        assert client.randomkey() == client.eval("return redis.call('RANDOMKEY')", 0) == b"shop-a"
        client.delete("shop-a")
        assert client.randomkey() is None


def test_a_second_run_adds_access_and_keeps_the_password(site):
    first = json.loads(create(site.acme, "again", "-o", "json").stdout)
    assert (first["user"], first["created"]) == ("acme/again", True)
    assert first["kafka_librdkafka"]["sasl.password"] == first["password"]
    second = json.loads(create(site.root, "acme/again", "--prefix", "/shop/", "-o", "json").stdout)
    assert (second["created"], second["password"]) == (False, None)
    supplied = ["--new-password-file", "/dev/stdin", "--prefix", "late"]
    assert "another password" in create(site.acme, "again", *supplied, input="wrong", check=False).stderr
    assert "late" not in site.acme.cli("acl", "list").stdout
    assert first["password"] in create(site.acme, "again", *supplied, input=first["password"]).stdout
    Account(site.cluster, "acme/again", first["password"]).etcdctl("put", "/shop/a", "1")


def test_a_watch_ends_when_its_prefix_is_withdrawn(site):
    password = json.loads(create(site.root, "watcher", "--prefix", "kept", "-o", "json").stdout)["password"]
    client = Account(site.cluster, "watcher", password).etcd()
    create_request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"shop-w"))
    responses = client.watch.Watch(iter([create_request]))
    assert next(responses).created
    site.root.etcdctl("put", "shop-w", "1")
    assert next(responses).events[0].kv.value == b"1"
    site.root.cli("acl", "remove", "--allow", "watcher", "--keyspace", "default:shop-", "--prefix")
    site.root.etcdctl("put", "shop-w", "2")
    with pytest.raises(grpc.RpcError):
        next(responses)


def nested(operation):
    return rpc.TxnRequest(success=[rpc.RequestOp(request_txn=rpc.TxnRequest(success=[operation]))])


def enqueue(method):
    """A Lock or Campaign call; both have a name in field 1, as a put's key is, and a lease in field 2."""

    def call(client, lease):
        name = rpc.PutRequest(key=b"shop-%d" % lease).SerializeToString()
        request = name + rpc.LeaseGrantRequest(ID=lease).SerializeToString()
        return client.channel.unary_unary(method)(request, metadata=client.metadata, timeout=60)

    return call


# Every call that attaches a key to a lease.
ATTACHMENTS = {
    "put": lambda client, lease: client.put(b"shop-r", b"", lease=lease),
    "transaction": lambda client, lease: client.kv.Txn(
        nested(rpc.RequestOp(request_put=rpc.PutRequest(key=b"shop-r", lease=lease)))
    ),
    "lock": enqueue("/v3lockpb.Lock/Lock"),
    "campaign": enqueue("/v3electionpb.Election/Campaign"),
}


@pytest.fixture(scope="module", params=["ACL", "etcd role"])
def rivals(request, site):
    """An admin, and a user who may write only the keys under shop-."""
    node = site.cluster.nodes[0]
    if request.param == "ACL":
        password = json.loads(create(site.root, "racer", "-o", "json").stdout)["password"]
        root, app = site.root.etcd(node), Account(site.cluster, "racer", password).etcd(node)
    else:
        site.root.cli("keyspace", "create", "roles")
        root, app = site.root.etcd(node, keyspace="roles"), site.cluster.etcd(node, keyspace="roles")
        prefix = {"permType": "READWRITE", "key": b"shop-", "range_end": b"shop."}
        root.auth.RoleAdd(rpc.AuthRoleAddRequest(name="shop"))
        root.auth.RoleGrantPermission(rpc.AuthRoleGrantPermissionRequest(name="shop", perm=prefix))
        for user in "root", "shop":
            root.auth.UserAdd(rpc.AuthUserAddRequest(name=user, password="secret"))
            root.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=user, role=user))
        root.auth.AuthEnable(rpc.AuthEnableRequest())
        app.login("shop", "secret")
    wait_until(lambda: app.put(b"shop-r", b"1"), "the grant", ignore=grpc.RpcError)
    return root, app


def race(root, action):
    """Yields the outcomes of attaching a foreign key to a new lease, and of a simultaneous action on it."""
    with ThreadPoolExecutor(2) as pool:
        for _ in range(100):
            lease = root.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
            calls = pool.submit(root.put, b"raced", b"kept", lease=lease), pool.submit(action, lease)
            yield lease, [call.exception() for call in calls]


def test_a_revocation_never_deletes_a_key_that_another_user_attaches(rivals):
    root, app = rivals
    for _, errors in race(root, lambda lease: app.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))):
        codes = [error and error.code() for error in errors]
        assert codes in ([None, grpc.StatusCode.PERMISSION_DENIED], [grpc.StatusCode.NOT_FOUND, None])


@pytest.mark.parametrize("name", ATTACHMENTS)
def test_no_key_joins_a_lease_after_another_users(rivals, name):
    root, app = rivals
    for lease, (_, error) in race(root, lambda lease: ATTACHMENTS[name](app, lease)):
        attached = [pair.mod_revision for pair in root.prefix(b"shop-") if pair.lease == lease]
        if error:
            assert "permission denied" in error.details() and not attached
        else:
            assert attached[0] < root.prefix(b"raced")[0].mod_revision


@pytest.mark.long
def test_a_lagging_replica_protects_the_keys_of_a_lease(make_cluster):
    site = Tenants(make_cluster(3, secured=True, start=False))
    password = json.loads(create(site.root, "app", "-o", "json").stdout)["password"]
    leader = site.cluster.leader()
    follower = next(node for node in site.cluster.nodes if node is not leader)
    root, app = site.root.etcd(leader), Account(site.cluster, "app", password).etcd(follower)
    wait_until(lambda: app.put(b"shop-a", b"1"), "the grant", ignore=grpc.RpcError)
    for lease in range(1, 11):
        root.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=lease, TTL=600))
        follower.process.freeze()
        root.put(b"other", b"secret", lease=lease)
        with ThreadPoolExecutor(2) as pool:
            calls = [
                pool.submit(app.lease.LeaseTimeToLive, rpc.LeaseTimeToLiveRequest(ID=lease, keys=True)),
                pool.submit(app.lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=lease)),
            ]
            # Gives the requests time to reach the stopped node's socket.
            wait(calls, timeout=0.1)
            follower.process.send_signal(signal.SIGCONT)
        assert [call.exception().code() for call in calls] == [grpc.StatusCode.PERMISSION_DENIED] * 2


@pytest.mark.parametrize(
    "words",
    [["*", "--prefix", "a"], ["a", "--prefix", ""], *(["a", "--prefix", bad] for bad in ("a*", "_", "__m"))],
)
def test_names_that_would_grant_too_much_or_nothing_are_rejected(site, words):
    assert site.root.cli("user", "create", *words, check=False).returncode == 64


@pytest.mark.parametrize("flags", [["--deny", "a", "--prefix"], ["--allow", "a"]])
def test_a_rule_for_keys_must_allow_a_prefix(site, flags):
    done = site.root.cli("acl", "add", *flags, "--keyspace", "default:a", "--operation", "read", check=False)
    assert "KEYSPACE:PREFIX" in done.stderr
