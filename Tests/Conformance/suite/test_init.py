"""`martlet init`, `martlet join` and the settings beneath them, on loopback and without systemd."""

import json
import shutil
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.machines import guide
from harness.network import Network

# Answers as a node would, with the time of its second argument.
MOCK_NODE = """
import http.server, json, ssl, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps({"client_ca": open(sys.argv[1]).read(), "time_ms": int(sys.argv[2])}).encode()
        self.send_response(200); self.send_header("Content-Length", str(len(body))); self.end_headers()
        self.wfile.write(body)
server = http.server.HTTPServer(("127.0.0.50", 8443), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[3] + ".pem", sys.argv[3] + ".key")
server.socket = context.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()
"""


class Site(ExitStack):
    """Machine N is a folder, and the address 127.0.0.N of a private network."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.network = self.enter_context(Network(folder / "network.log"))
        self.nodes = {}
        self.ca = folder / "1/ca/client-ca.pem"

    def martlet(self, *words, **options):
        return self.network.run(
            MARTLET, *words, env={"MARTLET_CONTEXTS": f"{self.folder}/contexts"}, **options
        )

    def admin(self, *words, **options):
        return self.martlet(*words, "--timeout", "30", **options)

    def set_up(self, number, *words, name=None, **options):
        home = self.folder / str(number)
        own = ["--name", name or f"n{number}", "--host", f"127.0.0.{number}", "--no-service"]
        files = ["--config", home / "martlet.yaml", "--data-dir", home / "data"]
        return self.martlet(*words, *own, *files, **options)

    def join(self, number, token, host="127.0.0.1", **options):
        return self.set_up(number, "join", host, "--token", token, **options)

    def token(self, *words):
        return json.loads(self.admin("cluster", "token", "create", "-o", "json", *words).stdout)["token"]

    def launch(self, number, *flags):
        home = self.folder / str(number)
        home.mkdir(exist_ok=True)
        command = self.network.command(MARTLET, "start", *(flags or ["--config", home / "martlet.yaml"]))
        self.nodes[number] = self.enter_context(Process(command, home / "log"))

    def start(self, number, *flags):
        self.launch(number, *flags)

        def is_ready():
            assert self.nodes[number].poll() is None, self.nodes[number].log
            return self.probe(number, "readyz")

        wait_until(is_ready, f"node {number} to be ready")

    def probe(self, number, path):
        return self.network.run("curl", "-fs", f"127.0.0.{number}:8080/{path}", check=False).returncode == 0

    def serial(self, port):
        """The serial number of n1's certificate, which must be valid now."""
        ca = self.ca.with_name("peer-ca.pem") if port == 2380 else self.ca
        words = ["s_client", "-connect", f"127.0.0.1:{port}", "-CAfile", ca]
        shown = self.network.run("openssl", *words, check=False).stdout
        assert "Verification: OK" in shown, shown
        return run("openssl", "x509", "-noout", "-serial", input=shown).stdout


def fails(done, code, text):
    assert (done.returncode, text in done.stderr, "\nfix:" in done.stderr) == (code, True, True), done.stderr


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as created:
        yield created


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes. Each join is repeated, as after an interruption."""
    with Site(tmp_path_factory.mktemp("init")) as created:
        created.set_up(1, "init")
        created.start(1)
        created.first_token = created.token("--uses", "2")
        for number in (2, 3):
            created.join(number, created.first_token)
            created.admin("kv", "put", "quorum", "kept")
            shutil.rmtree(created.folder / f"{number}/ca")
            created.join(number, created.first_token)
            created.start(number)
        yield created


def test_the_cluster_has_three_voters_tls_and_logins(cluster):
    wait_until(lambda: "voters: 3 of 3" in cluster.admin("cluster", "health", check=False).stdout)
    cluster.admin("topic", "create", "orders")
    cluster.admin("produce", "orders", "one")
    assert cluster.admin("consume", "orders").stdout == "one\n"
    fails(cluster.admin("kv", "get", "quorum", "--user", "", check=False), 77, "requires a login")
    fails(cluster.admin("consume", "orders", "--user", "", check=False), 77, "requires a login")
    redis = ["redis-cli", "-h", "127.0.0.3", "--tls", "--cacert", cluster.ca]
    assert "NOAUTH" in cluster.network.run(*redis, "get", "a").stdout
    console = cluster.network.run("curl", "-fs", "--cacert", cluster.ca, "https://127.0.0.2:8443/")
    assert "<title>" in console.stdout
    secrets = [*cluster.folder.glob("?/ca/*.key"), *cluster.folder.glob("contexts.imported/*")]
    secrets += [cluster.folder / "1/admin-password", cluster.folder / "contexts"]
    assert {path.stat().st_mode & 0o077 for path in secrets} == {0}


def test_a_client_certificate_is_a_login_on_every_port(cluster):
    cluster.martlet("certs", "issue", "--dir", cluster.ca.parent, "--client", "admin")
    stem = cluster.ca.parent / "clients/admin"
    login = ["--user", "", "--cert", f"{stem}.pem", "--key", f"{stem}.key"]
    for command in ("kv put a b", "topic list", "cluster token list"):
        cluster.admin(*command.split(), *login)


def test_bad_tokens_are_refused_and_audited(cluster):
    fails(cluster.join(4, cluster.first_token, check=False), 77, "used up")
    fails(cluster.join(4, cluster.token("--ttl", "1ms"), check=False), 77, "the token has expired")
    token = cluster.token()
    name, secret, pin = token.split(".")
    fails(cluster.join(4, token[:-1], check=False), 64, "malformed")
    fails(cluster.join(4, f"{name}.{'0' * 32}.{pin}", check=False), 77, "the token is wrong")
    fails(cluster.join(4, f"{name}.{secret}.{'0' * 64}", check=False), 77, "the token was not sent")
    fails(cluster.join(4, token, host="127.0.0.40", check=False), 69, "cannot ask 127.0.0.40:8443")
    fails(cluster.join(4, token, name="n2", check=False), 1, "has this name")
    listed = json.loads(cluster.admin("cluster", "token", "list", "-o", "json").stdout)
    assert [each["uses_left"] for each in listed if each["id"] == name] == [1]
    stored = b"".join(path.read_bytes() for path in (cluster.folder / "1/data").rglob("*") if path.is_file())
    assert name.encode() in stored and secret.encode() not in stored
    cluster.admin("cluster", "token", "delete", name)
    fails(cluster.join(4, token, check=False), 77, "was deleted")
    assert not (cluster.folder / "4/ca").exists() and not (cluster.folder / "4/martlet.yaml").exists()
    wanted = ["CreateJoinToken", "DeleteJoinToken", "unknown join token", "for 127.0.0.3:2380"]
    wait_until(lambda: all(map(cluster.admin("audit", "list").stdout.__contains__, wanted)), "the audit log")


def test_only_a_cluster_admin_creates_tokens(cluster):
    cluster.admin("user", "create", "bob", input="secret\n")
    (cluster.folder / "bob.txt").write_text("secret\n")
    login = ["--user", "bob", "--password-file", cluster.folder / "bob.txt"]
    fails(cluster.admin("cluster", "token", "create", *login, check=False), 77, "denied")


@pytest.mark.parametrize(("offset", "code", "text"), [(7200, 1, "clocks"), (0, 69, "certificate")])
def test_a_wrong_clock_or_a_server_without_the_key_gets_no_token(cluster, offset, code, text, tmp_path):
    cluster.martlet("certs", "init", "--dir", tmp_path)
    cluster.martlet("certs", "issue", "--dir", tmp_path, "--node", "mock=127.0.0.50")
    arguments = [cluster.ca, int(time.time() + offset) * 1000, tmp_path / "nodes/mock/server"]
    with Process(
        cluster.network.command(sys.executable, "-c", MOCK_NODE, *arguments), tmp_path / "log"
    ) as mock:
        wait_until(lambda: "listening" in mock.log)
        fails(cluster.join(4, cluster.token(), host="127.0.0.50", check=False), code, text)
        assert "GET" in mock.log and "POST" not in mock.log


def test_a_node_is_not_set_up_again(cluster):
    files = [cluster.folder / f"{n}/{name}" for n in (1, 2) for name in ("martlet.yaml", "ca/peer-ca.key")]
    before = [path.read_text() for path in files]
    for number in (1, 2):
        fails(cluster.set_up(number, "init", check=False), 1, "is a node already")
        fails(cluster.join(number, cluster.first_token, check=False), 1, "is a node already")
    assert [path.read_text() for path in files] == before


def test_concurrent_joins_share_no_use(site):
    site.set_up(1, "init")
    site.start(1)
    token = site.token()
    with ThreadPoolExecutor() as pool:
        codes = pool.map(lambda number: site.join(number, token, check=False).returncode, range(2, 6))
    assert sorted(codes) == [0, 77, 77, 77]


@pytest.mark.long
def test_a_refused_join_leaves_the_token_unused(site):
    site.set_up(1, "init")
    site.start(1)
    site.join(2, site.token())
    assert (
        "no node has started at https://127.0.0.2:2380" in site.admin("cluster", "status", check=False).stderr
    )
    fails(
        site.set_up(2, "join", "127.0.0.1", "--token", site.token(), "--host", "127.0.0.9", check=False),
        1,
        "Start over",
    )
    site.start(2)
    site.join(3, site.token())
    site.start(3)
    wait_until(lambda: "voters: 3 of 3" in site.admin("cluster", "health", check=False).stdout)
    token = site.token()
    site.nodes[3].stop()
    fails(site.join(4, token, check=False), 69, "while another is down")
    site.start(3)
    site.join(5, token)
    fails(site.join(4, token, check=False), 77, "used up")


def test_a_used_token_does_not_add_its_machine_again(site):
    site.set_up(1, "init")
    site.start(1)
    token = site.token()
    site.join(2, token)
    shown = site.admin("cluster", "status", "-o", "json", check=False).stdout
    (added,) = [node["id"] for node in json.loads(shown) if node["name"] != "n1"]
    site.admin("cluster", "remove", added, "--yes")
    fails(site.join(2, token, check=False), 77, "used up")


def test_a_loopback_address_cannot_join_a_cluster_on_a_network(site):
    site.network.run("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
    files = ["--config", site.folder / "1/martlet.yaml", "--data-dir", site.folder / "1/data"]
    site.martlet("init", "--name", "n1", "--host", "10.0.0.1", "--no-service", *files)
    site.start(1)
    fails(site.join(2, site.token(), host="10.0.0.1", check=False), 1, "cannot reach the loopback address")


@pytest.mark.long
@pytest.mark.parametrize(
    "page", [("recovery", "Replace a node"), ("encryption", "Encrypt an existing cluster")]
)
def test_a_node_is_replaced_as_printed(site, page):
    site.set_up(1, "init")
    site.start(1)
    for number in (2, 3):
        site.join(number, site.token())
        site.start(number)
    wait_until(lambda: "voters: 3 of 3" in site.admin("cluster", "health", check=False).stdout)
    (site.folder / "wrapping.key").write_text("5a" * 16 + "c3" * 16)

    def words(step, token=""):
        text = step.command.partition("#")[0].replace("10.0.0.", "127.0.0.").replace("TOKEN", token)
        return text.replace("/etc/martlet", str(site.folder)).removeprefix("sudo ").split()[1:]

    create, replace, join = guide(*page)
    token = site.admin(*words(create)).stdout.split()[-1]
    with ThreadPoolExecutor() as pool:
        replacing = pool.submit(site.admin, *words(replace), timeout=240)
        wait_until(lambda: "not started" in site.admin("cluster", "status", check=False).stdout)
        site.set_up(4, *words(join, token))
        site.start(4)
        assert "martlet cluster token create" in replacing.result().stderr
    assert site.nodes[3].wait(60) == 3 and "martlet join" in site.nodes[3].log


@pytest.mark.long
def test_other_ports_are_advertised_and_listeners_are_added(site):
    def moved(number):
        ports = {"etcd": 12379, "kafka": 19092, "peer": 2390}
        settings = [f"{name}=0.0.0.0:{port + number}" for name, port in ports.items()]
        settings += [
            f"listener=protocol=kafka,name=ext,address=0.0.0.0:{29092 + number}",
            "cert-lifetime=60s",
        ]
        return [word for setting in settings for word in ("--set", setting)]

    plain = "listener=protocol=http,name=admin,address=127.0.0.1:8443"
    fails(site.set_up(1, "init", "--set", plain + ",tls=off", check=False), 64, "listener named admin")
    assert not (site.folder / "1").exists()
    site.set_up(1, "init", *moved(1))
    site.start(1)
    site.set_up(2, "join", "127.0.0.1", "--token", site.token(), *moved(2))
    site.start(2)
    site.admin("topic", "create", "orders")
    site.admin("produce", "orders", "one")
    assert "127.0.0.2:12381" in site.admin("cluster", "status", check=False).stdout
    assert "advertise=127.0.0.2:29094" in (site.folder / "2/martlet.yaml").read_text()
    report = site.admin("doctor", check=False).stdout
    assert "install a new certificate" not in report, report


def test_a_host_that_is_not_this_machine_is_reported(site):
    site.network.run("sh", "-ec", "ip link add lan up type bridge; ip address add 10.0.0.1/24 dev lan")

    def init(name, *hosts):
        files = ["--config", site.folder / name / "martlet.yaml", "--data-dir", site.folder / name / "data"]
        return site.martlet(
            "init", "--no-service", *files, *(f"--host={host}" for host in hosts), check=False
        )

    fails(init("typo", "10.0.0.55"), 64, "which has 10.0.0.1")
    for name, hosts in {"forwarded": ["10.0.0.55", "10.0.0.1"], "nat": ["192.0.2.1"]}.items():
        done = init(name, *hosts)
        assert done.returncode == 0 and "not an address of this machine" in done.stderr, done.stderr
    assert "--host" not in init("own", "10.0.0.1").stderr


def test_only_the_packaged_settings_are_replaced(site):
    settings = site.folder / "1/martlet.yaml"
    settings.parent.mkdir()
    packaged = (ROOT / "Packaging/martlet.yaml").read_text()
    settings.write_text(packaged + "rack: a\n")
    fails(site.set_up(1, "init", check=False), 1, "did not write")
    assert [path.name for path in settings.parent.iterdir()] == ["martlet.yaml"]
    settings.write_text(packaged)
    fails(site.set_up(1, "init", "--set", "rak=a", check=False), 64, "rack")
    site.set_up(1, "init")
    settings.write_text(edited := settings.read_text() + "rack: b\n")
    assert "keeping" in site.set_up(1, "init").stderr
    assert settings.read_text() == edited
    fails(site.martlet("init", "--config", settings, check=False), 64, "--no-service")


@pytest.mark.long
def test_certificates_of_your_own_rsa_cas_renew_themselves(site):
    own = site.folder / "own"
    own.mkdir()
    for role in ("peer", "client"):
        files = ["-keyout", own / f"{role}-ca.key", "-out", own / f"{role}-ca.pem"]
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={role}", *files)
        run("openssl", "rsa", "-traditional", "-in", files[1], "-out", files[1])
    site.set_up(1, "init", "--ca-dir", own, "--set", "cert-lifetime=9s")
    assert site.ca.read_text() == (own / "client-ca.pem").read_text()
    site.start(1)
    first = {port: site.serial(port) for port in (2379, 2380, 8443)}
    wait_until(lambda: all(site.serial(port) != serial for port, serial in first.items()), "a renewal")
    site.nodes[1].stop()
    site.start(1)
    site.admin("kv", "put", "a", "b")


def founder_flags(site, number, count, *others):
    members = ",".join(f"n{n}=127.0.0.{n}:2380" for n in range(1, count + 1))
    ports = {"etcd": 2379, "kafka": 9092, "http": 8080}
    flags = [f"--{name}=127.0.0.{number}:{port}" for name, port in ports.items()]
    return (
        f"--name=n{number}",
        f"--data-dir={site.folder}/{number}/data",
        f"--cluster={members}",
        *flags,
        *others,
    )


def test_founders_serve_nobody_until_logins_are_required_even_after_a_crash(site):
    (password := site.folder / "password").write_text("secret\n")
    setting = f"--initial-admin-password-file={password}"
    site.launch(1, *founder_flags(site, 1, 2, setting))
    wait_until(lambda: site.network.run("curl", "-s", "127.0.0.1:8080/version", check=False).returncode == 0)
    assert site.network.run("curl", "-s", "127.0.0.1:2379/version", check=False).returncode != 0
    site.nodes[1].stop(signal.SIGKILL)
    site.launch(1, *founder_flags(site, 1, 2, setting))
    site.launch(2, *founder_flags(site, 2, 2))

    def is_refused():
        done = site.martlet("kv", "put", "a", "b", check=False)
        assert done.returncode != 0
        return "requires a login" in done.stderr

    wait_until(is_refused, "the requirement")
    site.admin("kv", "put", "a", "b", "--user", "admin", "--password-file", password)


def test_the_initial_password_leaves_a_cluster_that_has_served_alone(site):
    site.start(1, *founder_flags(site, 1, 1))
    site.nodes[1].stop()
    site.start(1, *founder_flags(site, 1, 1, f"--initial-admin-password-file={site.folder}/missing"))
    site.admin("kv", "put", "a", "b")
