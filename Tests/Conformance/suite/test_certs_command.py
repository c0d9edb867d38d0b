"""`martlet certs`, and the secured cluster that docs/operations/certificates.md builds with it."""

import json
import re
import shlex
import shutil
import stat
from types import SimpleNamespace

import pytest
from kafka.protocol.metadata import MetadataRequest

from harness import (
    MARTLET,
    ROOT,
    Identity,
    Process,
    consume,
    create_topic,
    free_port,
    produce,
    run,
    wait_until,
)
from harness.tenants import Account

PORTS = {"2379": "etcd", "9092": "kafka", "2380": "peer", "8080": "http", "8443": "admin"}


def certs(folder, *words, **options):
    return run(MARTLET, "certs", *words, cwd=folder, **options)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def issued(tmp_path):
    certs(tmp_path, "init")
    certs(tmp_path, "issue", "--node", "n1=10.0.0.1:2380,[::1],N1.example.org", "--client", "acme/alice")
    return tmp_path / "certs"


def test_each_certificate_has_one_ca_and_purpose(issued):
    def is_valid(name, ca, purpose, *options):
        words = ["-x509_strict", "-CAfile", f"{ca}-ca.pem", "-purpose", purpose, *options, f"{name}.pem"]
        return run("openssl", "verify", *words, cwd=issued, check=False).returncode == 0

    assert {
        (name, ca, purpose)
        for name in ("nodes/n1/peer", "nodes/n1/server", "clients/acme/alice")
        for ca in ("peer", "client")
        for purpose in ("sslclient", "sslserver")
        if is_valid(name, ca, purpose)
    } == {
        ("nodes/n1/peer", "peer", "sslclient"),
        ("nodes/n1/peer", "peer", "sslserver"),
        ("nodes/n1/server", "client", "sslserver"),
        ("clients/acme/alice", "client", "sslclient"),
    }
    for name in (["-verify_ip", "10.0.0.1"], ["-verify_ip", "::1"], ["-verify_hostname", "n1.example.org"]):
        assert is_valid("nodes/n1/server", "client", "sslserver", *name)
    assert [stat.S_IMODE(key.stat().st_mode) for key in issued.rglob("*.key")] == [0o600] * 5
    assert sorted(key.name for key in issued.glob("nodes/n1/*.key")) == ["peer.key", "server.key"]


def test_files_are_replaced_only_with_force(issued):
    before = contents(issued)
    for words in (["init"], ["issue", "--client", "bob", "--client", "acme/alice"]):
        done = certs(issued.parent, *words, check=False)
        assert (done.returncode, "already exists" in done.stderr) == (1, True)
        assert contents(issued) == before
    done = certs(issued.parent, "issue", "--client", "acme/alice", "--force", "--days", "9000", "-o", "json")
    changed = {path.name for path, data in contents(issued).items() if before.get(path) != data}
    assert changed == {"alice.pem", "alice.key"}
    ca_end = run(
        "openssl", "x509", "-noout", "-enddate", "-dateopt", "iso_8601", "-in", issued / "client-ca.pem"
    )
    assert json.loads(done.stdout)[0]["expires"].replace("T", " ") in ca_end.stdout


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ([], "nothing to issue"),
        (["--node", "n2"], "NAME=HOST"),
        (["--node", "../n2=host"], "NAME=HOST"),
        (["--node", "n2=0.0.0.0"], "not a host name"),
        (["--node", "n2=10.0.0.256"], "not a host name"),
        (["--node", "n2=a,n3=b"], "not a host name"),
        (["--node", "n2=a", "--node", "n2=b"], "given twice"),
        (["--node", "n2=a", "--node", "n3=b", "--member-id", "1f"], "exactly one --node"),
        (["--client", "acme/.."], "invalid --client"),
        (["--client", "Acme/bob"], "invalid tenant"),
        (["--client", "bob", "--days", "0"], "invalid --days"),
        (["--client", "bob", "--dir", "elsewhere"], "martlet certs init"),
    ],
)
def test_invalid_requests_write_nothing(issued, words, message):
    before = contents(issued.parent)
    done = certs(issued.parent, "issue", *words, check=False)
    assert done.returncode != 0
    assert message in done.stderr
    assert contents(issued.parent) == before


def documented_commands():
    """The commands of the section without `ca-dir`, with its start command repeated for each node."""
    page = (ROOT / "docs/operations/certificates.md").read_text()
    section = page.split("## Keep the CA keys off the nodes")[1].split("\n## ")[0]
    commands = []
    for block in re.findall(r"```sh\n(.*?)```", section, re.DOTALL):
        for line in block.replace("\\\n", " ").splitlines():
            if not line.startswith("martlet start"):
                commands.append(line)
                continue
            for number in "123":
                own = re.sub(r"(?:(?<= )|(?<=address=))10\.0\.0\.1:", f"10.0.0.{number}:", line)
                commands.append(own.replace("--name n1", f"--name n{number}"))
    return commands


def launch(node, words):
    node.words = words
    node.process = Process(words, node.folder / "log", cwd=node.folder)


@pytest.fixture(scope="module")
def documented(make_module_cluster):
    """Runs the page's commands, with loopback ports for its hosts and a folder for each node's disk."""
    cluster = make_module_cluster(3, start=False)
    by_host = {f"10.0.0.{number}": node for number, node in enumerate(cluster.nodes, 1)}
    for node in cluster.nodes:
        node.ports["admin"] = free_port()

    def local(match):
        return f"127.0.0.1:{by_host[match[1]].ports[PORTS[match[2]]]}" if match[2] else "127.0.0.1"

    commands = documented_commands()
    assert len(commands) < 10
    for command in commands:
        if copy := re.fullmatch(r"scp -rp (\S+) (\S+):/(\S+)", command):
            shutil.copytree(cluster.folder / copy[1], by_host[copy[2]].folder / copy[3])
            continue
        command = re.sub(r"(10\.0\.0\.\d)(?::(\d+))?", local, command).replace(" /", " ./")
        words = [MARTLET, *shlex.split(command)[1:]]
        if words[1] == "start":
            launch(next(node for node in cluster.nodes if node.name in words), words)
        else:
            # The nodes need a moment to elect a leader and agree on a feature level.
            wait_until(lambda words=words: run(*words, cwd=cluster.folder), command, ignore=AssertionError)
    for node in cluster.nodes:
        node.wait_ready()
    cluster.nodes[2].kill()
    admin = account(cluster, "clients/admin")
    # An authorized admin call succeeds only once the surviving nodes have leaders.
    eventually(lambda: admin.cli("tenant", "list"), "new leaders")

    def lists_two_brokers(node):
        with admin.raw_kafka(node) as connection:
            return len(connection.call(MetadataRequest(version=4, topics=[])).brokers) == 2

    for node in admin.cluster.running:
        wait_until(lambda node=node: lists_two_brokers(node), "n3 to be fenced", ignore=OSError)
    return cluster


def account(cluster, stem):
    """A client with the certificate certs/`stem`.pem, on the nodes' only ports."""
    folder = cluster.folder / "certs"
    nodes = [
        SimpleNamespace(ports={f"{role}-mtls": port for role, port in node.ports.items()})
        for node in cluster.nodes[:2]
    ]
    ca = SimpleNamespace(cert=str(folder / "client-ca.pem"))

    def kafka_config(extra):
        return cluster.kafka_config(extra | {"ssl.ca.location": ca.cert})

    view = SimpleNamespace(**vars(cluster) | {"ca": ca, "running": nodes, "kafka_config": kafka_config})
    return Account(view, stem, certificate=Identity(f"{folder / stem}.pem", f"{folder / stem}.key"))


def eventually(action, what):
    return wait_until(action, what, ignore=AssertionError)


def test_certificates_are_identities_on_both_protocols(documented):
    admin = account(documented, "clients/admin")
    eventually(lambda: admin.etcdctl("put", "owner", "default"), "a leader")
    admin.cli("tenant", "create", "acme", "--admin", "alice")
    certs(documented.folder, "issue", "--client", "acme/alice", "--client", "nobody")
    alice = account(documented, "clients/acme/alice")
    for node in alice.cluster.running:
        eventually(lambda node=node: alice.etcdctl("put", "owner", "acme", node=node), "the new tenant")
    assert admin.etcdctl("get", "owner", "--print-value-only").stdout == "default\n"
    assert account(documented, "clients/nobody").etcdctl("get", "owner", check=False).returncode != 0
    for client in (admin, alice):
        create_topic(client, "orders")
        produce(client, "orders", [client.login.encode()])
    for client in (admin, alice):
        assert [message.value() for message in consume(client, "orders")] == [client.login.encode()]


def test_the_admins_certificate_reaches_the_admin_api(documented):
    admin = account(documented, "clients/admin")
    admin.cli("apply", "-f", "-", input="topics: [{name: applied}]\n")
    assert "applied" in admin.cli("topic", "list").stdout


@pytest.mark.parametrize("stem", ["nodes/n1/server", "nodes/n1/peer"])
def test_a_nodes_certificates_cannot_log_in(documented, stem):
    with pytest.raises(OSError):
        account(documented, stem).raw_kafka().call(MetadataRequest(version=4, topics=[]))


def test_one_nodes_key_cannot_act_as_another(documented):
    n1, n2, n3 = documented.nodes
    own = n3.words
    borrowed = [str(word).replace("./etc/martlet", f"{n2.folder}/etc/martlet") for word in own]
    done = run(*borrowed, cwd=n3.folder, check=False)
    assert done.returncode == 1
    uri = re.search(r"urn:martlet:member:\w+", done.stderr)[0]

    launch(n3, [word for word in borrowed if word != "--peer-verify-member-id"])
    for direction in ("connection from 127.0.0.1", n3.peer):
        pattern = f"{direction}: the certificate of node \\w+ does not name '{uri}'"
        wait_until(lambda pattern=pattern: re.search(pattern, n1.log), pattern)
    n3.kill()
    launch(n3, own)
    n3.wait_ready()


def test_a_joining_node_needs_its_member_id_and_the_client_ca(documented):
    admin, node = account(documented, "clients/admin"), documented.new_node()
    added = eventually(lambda: admin.cli("cluster", "add", node.peer, "--learner", "-o", "json"), "a learner")
    folder = documented.folder / "certs/nodes/n4"
    node.membership = ["--join", ",".join(other.peer for other in documented.nodes[:2])]
    node.flags = ["--cert-file", folder / "server.pem", "--key-file", folder / "server.key"]
    node.flags += ["--peer-cert-file", folder / "peer.pem", "--peer-key-file", folder / "peer.key"]
    node.flags += ["--peer-ca-file", folder / "peer-ca.pem", "--peer-verify-member-id"]
    certs(documented.folder, "issue", "--node", "n4=127.0.0.1")

    def fails_with(text):
        return text in run(*node.command, check=False).stderr

    wait_until(lambda: fails_with("cannot check certificates"), "the cluster's mode to be reported")
    node.flags += ["--client-ca-file", folder / "client-ca.pem"]
    member_id = json.loads(added.stdout)["id"]
    wait_until(lambda: fails_with(f"--member-id {member_id}"), "the certificate to be rejected")
    certs(documented.folder, "issue", "--node", "n4=127.0.0.1", "--member-id", member_id, "--force")
    # A renewal keeps the ID.
    certs(documented.folder, "issue", "--node", "n4=127.0.0.1", "--force")
    node.start(wait=False)
    wait_until(lambda: re.search(r"\bn4\b", admin.cli("cluster", "status", check=False).stdout), "n4 to join")
    certs(documented.folder, "issue", "--node", "n4=127.0.0.1", "--member-id", "1f", "--force")
    rejection = f"the new peer certificate does not name 'urn:martlet:member:{member_id}'"
    wait_until(lambda: rejection in node.log, "the reload to be rejected")
