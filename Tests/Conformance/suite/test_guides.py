"""A newcomer follows the guides on one cluster: start, grow, secure, tenant, backup, upgrade, restore."""

import json
import shutil
import signal

import pytest

from harness import wait_until
from harness.machines import NODES, Machines, guide

PAGES = ("bootstrap", "scale", "secure", "tenants", "acls", "backup", "upgrade", "rolling-restart", "restore")
PAGES += ("lost-password",)
BOB = "--context acme --user acme/bob --password-file bob.txt"
MEMBERS = "etcdctl member list --dial-timeout=30s --command-timeout=30s"
ON_N1 = "--endpoints 10.0.0.1:2379 --cacert /etc/martlet/tls/client-ca.pem"
CURL = "curl -fsS --cacert certs/client-ca.pem"


def output(machines, line):
    return machines.shell(f"martlet {line}").stdout


def fails(machines, line, code, text):
    done = machines.shell(f"martlet {line}", check=False)
    assert (done.returncode, text in done.stderr, "\nfix:" in done.stderr) == (code, True, True), done.stderr


def sync(machines):
    """A list is a linearizable read, so each running node has applied all changes of access afterwards."""
    for node, service in machines.services.items():
        if service.poll() is None:
            machines.eventually(f"martlet acl list --context prod --endpoints 10.0.0.{node[1]}:2379")


def wait_for_feature_level(machines):
    def is_reached():
        status = json.loads(machines.shell(f"martlet cluster upgrade status -o json {ON_N1}", "n1").stdout)
        return status["level"] == status["newest_level"]

    wait_until(is_reached, "the new cluster's feature level", ignore=AssertionError)


def assert_first_data_is_there(machines):
    assert output(machines, "kv get color --values-only") == "blue\n"
    assert output(machines, "consume orders") == "first\nsecond\n"
    assert output(machines, "kv get origin --values-only") == "dev\n"
    assert output(machines, "consume trial") == "one\ntwo\n"


def start(machines):
    """The first node takes over the data of a --dev node, which could not grow."""
    ports = "--etcd 10.0.0.1:2379 --kafka 10.0.0.1:9092 --http 10.0.0.1:8080 --allow-anonymous all"
    machines.start("n1", f"start --dev --data-dir /var/lib/martlet {ports}")
    machines.shell("martlet context create trial --endpoints 10.0.0.1:2379")
    machines.eventually("martlet kv put origin dev")
    machines.shell("martlet topic create trial; martlet produce trial one two")
    assert output(machines, "consume trial --group early -n 1") == "one\n"
    fails(machines, "cluster add 10.0.0.2:2380", 1, "--name n1 --cluster n1=HOST:PORT")
    assert len(machines.shell(f"{MEMBERS} --endpoints 10.0.0.1:2379").stdout.splitlines()) == 1
    (machines.folder / "reader/contexts").unlink()
    machines.services["n1"].stop()
    machines.follow("bootstrap")
    machines.eventually(f"{MEMBERS} --endpoints 10.0.0.1:2379 | grep http://10.0.0.1:2380")


def grow(machines, files=True):
    for node in NODES[1:]:
        machines.follow("scale", "Add a node", "n2", node, files)
        # A node registers its name just after it is ready, sooner than a reader can type.
        machines.eventually(f"martlet cluster status | grep -w {node}")
    machines.follow("scale", "Wait for the rebalance")


def secure(machines):
    machines.follow("secure", "Turn on TLS")
    assert "optional" in output(machines, "cluster secure --status")
    fails(machines, "tenant create early", 1, "cluster secure")
    machines.shell("echo secret >legacy.txt; martlet user create legacy <legacy.txt")
    *preparation, require, close = guide("secure", "Require authentication")
    for step in preparation:
        machines.run_step(step)
    fails(machines, "cluster secure --admin root --user ''", 1, "locked out")
    fails(machines, "cluster secure --admin root --password-file legacy.txt", 77, "authentication failed")
    warnings = machines.run_step(require).stderr
    assert "have no ACLs" in warnings and "legacy" in warnings
    machines.run_step(close)
    fails(machines, "kv get color --user ''", 77, "requires a login")
    machines.follow("secure", "Use the cluster")
    redis = "redis-cli -h 10.0.0.2 --tls --cacert certs/client-ca.pem"
    assert "NOAUTH" in machines.shell(f"{redis} get color").stdout
    machines.eventually(f"REDISCLI_AUTH=$(cat root.txt) {redis} --user root set color red | grep OK")
    machines.follow("monitoring", "Scrape the nodes")
    machines.eventually(
        f"{CURL} -u prometheus:$(cat prometheus.txt) https://10.0.0.2:2379/metrics | grep orders"
    )

    console = "https://10.0.0.1:8443"
    assert "<title>" in machines.shell(f"{CURL} {console}/").stdout
    password = (machines.folder / "reader/root.txt").read_text().strip()
    login = json.dumps({"user": "root", "password": password})
    machines.shell(f"{CURL} -c cookies --json @- {console}/api/v1/session", input=login)
    assert "payments" in machines.shell(f"{CURL} -b cookies {console}/api/v1/topics").stdout


def lose_the_founder(machines):
    machines.services["n1"].stop(signal.SIGKILL)
    sync(machines)
    machines.eventually("{ martlet cluster status || true; } | grep 'n1.*\\(down\\|unreachable\\)'")
    assert_first_data_is_there(machines)
    assert output(machines, "consume trial --group early") == "two\n"


def add_a_tenant(machines):
    machines.follow("tenants", "Create a tenant")
    assert output(machines, "kv get color --context acme") == ""
    described = " ".join(output(machines, "tenant describe acme").split())
    for row in ("alice all 1 1 1 2 0", "- write-rate 5MiB/s", "- storage 10GiB", "bob request-rate 100/s"):
        assert row in described
    # As a Windows editor saves it.
    password = machines.folder / "reader/bob.txt"
    password.write_text(f"\ufeff{password.read_text().strip()}\r\n")
    grant_and_revoke(machines)
    *changes, resume = guide("tenants", "Change, suspend or delete a tenant")
    for step in changes:
        machines.run_step(step)
    assert "acme suspended alice,carol" in " ".join(output(machines, "tenant list").split())
    fails(machines, f"kv get greeting {BOB}", 77, "suspended")
    fails(machines, "cluster secure --disable", 1, "while tenants exist")
    machines.run_step(resume)
    assert "hello" in output(machines, f"kv get greeting {BOB}")


def grant_and_revoke(machines):
    sync(machines)
    fails(machines, f"produce orders early {BOB}", 77, "no ACL allows")
    fails(machines, f"kv get greeting {BOB}", 77, "acl list --tenant acme")
    machines.follow("acls", "Add ACLs")
    sync(machines)
    machines.shell(f"martlet produce orders one {BOB}; martlet kv put mine 1 {BOB}")
    assert output(machines, f"consume orders --group billing -n 1 {BOB}") == "one\n"
    fails(machines, f"consume orders --group other -n 1 {BOB}", 77, "consumer group")
    machines.follow("acls", "List and remove ACLs")
    sync(machines)
    fails(machines, f"produce orders two {BOB}", 77, "no ACL allows")
    fails(machines, f"kv put mine 2 {BOB}", 77, "permission denied")


def lose_the_password(machines):
    machines.shell("mv root.txt old.txt; echo replacement >root.txt")
    fails(machines, "user list", 77, "authentication failed")
    *preparation, reset = guide("lost-password", "Reset the password")
    for step in preparation:
        machines.run_step(step)
    rescue = "martlet user list --endpoints 127.0.0.1:2479 --cacert /etc/martlet/rescue/client-ca.pem"
    assert "certificate" in machines.shell(rescue, "n1", check=False).stderr
    members = machines.shell(f"{MEMBERS} --endpoints https://10.0.0.1:2379 --cacert certs/client-ca.pem")
    assert ":2479" not in members.stdout
    machines.run_step(reset, typed="replacement\n")
    machines.follow("lost-password", "Remove the listener")
    machines.eventually("martlet audit list | grep SetUser | grep 'root.*127.0.0.1'")
    fails(machines, "user list --password-file old.txt", 77, "authentication failed")
    assert ":2479" not in machines.shell("ss -ltn", "n1").stdout


def upgrade(machines):
    """Both versions are the one under test; `make upgrade` covers mixed versions."""
    machines.follow("upgrade", "Install the new version")
    for node in NODES:
        machines.follow("rolling-restart", example="n1", node=node)
    machines.follow("upgrade", "Finalize")
    machines.eventually("martlet backup list --object-store /mnt/backups | grep scheduled")


def restore(machines):
    machines.follow("restore", "Restore a tenant, a topic or a keyspace")
    machines.follow("restore", "Restore in place")
    for node in NODES:
        assert machines.services[node].stop(signal.SIGKILL) == -signal.SIGKILL
        shutil.rmtree(machines.folder / node / "var/lib/martlet")
    password = (machines.folder / "reader/root.txt").read_text()
    for step in guide("restore", "Restore after a disaster"):
        if "user create" in step.command:
            wait_for_feature_level(machines)
        if "backup restore" in step.command:
            grow(machines, files=False)
        machines.run_step(step, typed=password if "--cacert" in step.command else "")
    assert_first_data_is_there(machines)
    assert output(machines, f"consume orders {BOB}") == "one\n"
    members = machines.shell(f"{MEMBERS} --endpoints https://10.0.0.1:2379 --cacert certs/client-ca.pem")
    assert "https://10.0.0.1:2380" in members.stdout
    machines.follow("restore", "Keyspace snapshots")
    assert output(machines, "kv get color --values-only --keyspace copy") == "blue\n"


def undo_security(machines):
    assert "with 1 keyspace, 1 topic and 2 users" in output(machines, "tenant delete acme")
    fails(machines, f"kv get greeting {BOB}", 77, "authentication failed")
    machines.shell("martlet cluster secure --disable")
    fails(machines, "kv get color --user ''", 77, "--allow-anonymous etcd")
    assert "blue" in machines.shell(f"martlet kv get color {ON_N1}", "n1").stdout


@pytest.mark.timeout(900)
def test_the_guides_in_sequence(tmp_path):
    with Machines(tmp_path) as machines:
        start(machines)
        grow(machines)
        secure(machines)
        lose_the_founder(machines)
        add_a_tenant(machines)
        machines.start("n1")
        machines.eventually("martlet cluster health")
        lose_the_password(machines)
        machines.follow("backup")
        upgrade(machines)
        restore(machines)
        undo_security(machines)
    steps = [step for page in PAGES for step in guide(page)] + guide("monitoring", "Scrape the nodes")
    assert machines.followed == {(step.command, step.input) for step in steps}
