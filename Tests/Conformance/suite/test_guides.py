"""A newcomer follows the guides on one cluster: start, rotate, tenant, backup, upgrade, restore."""

import json
import shutil
import signal

import pytest

from harness import wait_until
from harness.machines import NODES, Machines, guide

PAGES = ("scale", "tenants", "acls", "backup", "upgrade", "restore")
OPEN = ("bootstrap", "Without TLS and logins")
# test_removal_risks.py and test_scaling.py run these sections of scale.md.
SCALE_ELSEWHERE = ("Remove a node", "Drain a node", "Watch and pause", "Change the replication factor")
BOB = "--context acme --user acme/bob --password-file bob.txt"
MEMBERS = "etcdctl member list --dial-timeout=30s --command-timeout=30s"
ON_N1 = "--context '' --endpoints 10.0.0.1:2379 --cacert /etc/martlet/ca/client-ca.pem"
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


def assert_first_data_is_there(machines):
    assert output(machines, "kv get color --values-only") == "blue\n"
    assert output(machines, "consume orders") == "first\nsecond\n"


def grow(machines):
    for node in NODES[1:]:
        machines.follow("scale", "Add a node", "n2", node)
    machines.follow("scale", "Wait for the rebalance")


def use_every_port(machines):
    fails(machines, "kv get color --user ''", 77, "requires a login")
    redis = "redis-cli -h 10.0.0.2 --tls --cacert certs/client-ca.pem"
    assert "NOAUTH" in machines.shell(f"{redis} get color").stdout
    machines.eventually(f"REDISCLI_AUTH=$(cat admin.txt) {redis} --user admin set color red | grep OK")
    machines.follow("monitoring", "Scrape the nodes")
    machines.eventually(
        f"{CURL} -u prometheus:$(cat prometheus.txt) https://10.0.0.2:2379/metrics | grep orders"
    )

    console = "https://10.0.0.1:8443"
    assert "<title>" in machines.shell(f"{CURL} {console}/").stdout
    password = (machines.folder / "reader/admin.txt").read_text().strip()
    login = json.dumps({"user": "admin", "password": password})
    machines.shell(f"{CURL} -c cookies --json @- {console}/api/v1/session", input=login)
    assert "orders" in machines.shell(f"{CURL} -b cookies {console}/api/v1/topics").stdout


def rotate_the_cas(machines):
    """The later guides restart every node, which then has only the new CAs."""

    def reloads():
        return [service.log.count("reloaded TLS file") for service in machines.services.values()]

    machines.shell("cp certs/client-ca.pem old-ca.pem")
    for step in guide("certificates", "Rotate a CA"):
        before = reloads()
        machines.run_step(step)
        if "on every node" in step.command:
            wait_until(lambda old=before: all(map(int.__gt__, reloads(), old)), "the nodes to reload")
            machines.shell("martlet cluster health")
    assert machines.shell("martlet kv get color --cacert old-ca.pem", check=False).returncode != 0


def lose_the_founder(machines):
    machines.services["n1"].stop(signal.SIGKILL)
    sync(machines)
    machines.eventually("{ martlet cluster status || true; } | grep 'n1.*\\(down\\|unreachable\\)'")
    assert_first_data_is_there(machines)
    login = f"--password-file {machines.folder}/reader/admin.txt"
    assert "blue" in machines.shell(f"martlet kv get color {login}", "n2").stdout
    assert "no password for user admin" in machines.shell("martlet doctor", "n2", check=False).stderr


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
    machines.shell("mv admin.txt old.txt; echo interim >admin.txt")
    fails(machines, "user list", 77, "authentication failed")
    for step in guide("recovery", "Lost admin password")[:3]:
        machines.run_step(step, typed="interim\n" if "user password" in step.command else "")
    machines.eventually("martlet user list")
    machines.shell("echo replacement >admin.txt")
    *preparation, reset = guide("recovery", "Add a rescue listener")
    for step in preparation:
        machines.run_step(step)
    rescue = (
        "martlet user list --context '' --endpoints 127.0.0.1:2479 --cacert /etc/martlet/rescue/client-ca.pem"
    )
    assert "certificate" in machines.shell(rescue, "n1", check=False).stderr
    members = machines.shell(f"{MEMBERS} --endpoints https://10.0.0.1:2379 --cacert certs/client-ca.pem")
    assert ":2479" not in members.stdout
    machines.run_step(reset, typed="replacement\n")
    machines.follow("recovery", "Remove the listener")
    machines.eventually("martlet audit list | grep SetUser | grep 'admin.*127.0.0.1'")
    fails(machines, "user list --password-file old.txt", 77, "authentication failed")
    assert ":2479" not in machines.shell("ss -ltn", "n1").stdout


def back_up(machines):
    store, *steps = guide("backup")
    machines.run_step(store)
    for node in NODES:
        machines.follow("upgrade", "Rolling restart", example="n1", node=node)
    for step in steps:
        machines.run_step(step)


def upgrade(machines):
    """Both versions are the one under test; `make upgrade` covers mixed versions."""
    machines.follow("upgrade", "Install the new version")
    for node in NODES:
        machines.follow("upgrade", "Rolling restart", example="n1", node=node)
    machines.follow("upgrade", "Finalize")
    machines.eventually("martlet backup list --object-store /mnt/backups | grep scheduled")


def restore(machines):
    machines.follow("restore", "Restore a tenant, a topic or a keyspace")
    machines.follow("restore", "Restore in place")
    for node in NODES:
        assert machines.services[node].stop(signal.SIGKILL) == -signal.SIGKILL
        shutil.rmtree(machines.folder / node / "var/lib/martlet")
    # Only the files of a node that joined are left.
    shutil.rmtree(saved := machines.folder / "n1/etc/martlet")
    shutil.copytree(machines.folder / "n2/etc/martlet", saved)
    for step in guide("restore", "Restore after a disaster"):
        if "backup restore" in step.command:
            shutil.copy(saved / "admin-password", machines.folder / "reader/admin.txt")
            grow(machines)
        machines.run_step(step)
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
        machines.bootstrap()
        use_every_port(machines)
        rotate_the_cas(machines)
        lose_the_founder(machines)
        add_a_tenant(machines)
        machines.start("n1")
        machines.eventually("martlet cluster health")
        lose_the_password(machines)
        back_up(machines)
        upgrade(machines)
        restore(machines)
        undo_security(machines)
    steps = [step for page in PAGES for step in guide(page)] + guide("monitoring", "Scrape the nodes")
    steps += guide("certificates", "Rotate a CA") + guide("bootstrap")[: -len(guide(*OPEN))]
    steps += guide("recovery", "Lost admin password")
    others = [step for heading in SCALE_ELSEWHERE for step in guide("scale", heading)]
    assert machines.followed == {(step.command, step.input) for step in steps if step not in others}


def test_an_open_cluster_takes_over_the_data_of_a_dev_node(tmp_path):
    with Machines(tmp_path) as machines:
        ports = "--etcd 10.0.0.1:2379 --kafka 10.0.0.1:9092 --http 10.0.0.1:8080 --allow-anonymous all"
        machines.start("n1", f"start --dev --data-dir /var/lib/martlet {ports}")
        machines.shell("martlet context create trial --endpoints 10.0.0.1:2379")
        machines.eventually("martlet kv put origin dev")
        machines.shell("martlet topic create trial; martlet produce trial one two")
        assert output(machines, "consume trial --group early -n 1") == "one\n"
        fails(machines, "cluster add 10.0.0.2:2380", 1, "--name n1 --cluster n1=HOST:PORT")
        assert len(machines.shell(f"{MEMBERS} --endpoints 10.0.0.1:2379").stdout.splitlines()) == 1
        machines.services["n1"].stop()
        machines.follow(*OPEN)
        machines.eventually(f"{MEMBERS} --endpoints 10.0.0.1:2379 | grep http://10.0.0.1:2380")
        assert output(machines, "kv get origin --values-only") == "dev\n"
        assert output(machines, "consume trial --group early") == "two\n"
