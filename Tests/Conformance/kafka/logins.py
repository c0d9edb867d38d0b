"""Who may use Kafka's port: three libraries with passwords and certificates, in plain text and by TLS."""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from programs import HERE, PYTHON, SECONDS
from harness import MARTLET, free_address
from harness.scenarios import launch
from tls import make_certificate

USERS = {"alice": "pencil", "bob,=": "p\u00e9ncil"}


def compare(checks, _system):
    with launch("martlet", 3, ["--kafka-auth", "password",
                                "--kafka-session-lifetime", "10s"]) as cluster:
        endpoints = ["--endpoints", ",".join(cluster.etcd_addresses)]
        administer(checks, endpoints)
        brokers = ",".join(node.kafka for node in cluster.nodes)
        converse(checks, "in plain text", "SASL_PLAINTEXT", brokers)
        by_command(checks, brokers)
        by_kcat(checks, brokers)
        checks.check("a deleted user is served no longer", deleted(endpoints, brokers))
    by_tls(checks, "password", "SASL_SSL")
    by_tls(checks, "certificate", "SSL")


def martlet(*arguments, password=None):
    done = subprocess.run([MARTLET, *arguments], input=password and password + "\n",
                          capture_output=True, text=True, timeout=30)
    return done.returncode, done.stdout, done.stderr


def administer(checks, endpoints):
    create(checks, endpoints)
    again = martlet("user", "create", "alice", *endpoints, password="x")
    checks.check("a user is created once",
                 again[0] == 1 and "martlet user password alice" in again[2], again)
    code, out, _ = martlet("user", "list", "-o", "json", *endpoints)
    both = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
    checks.equal("users are listed", (code, json.loads(out)), (0, [
        {"user": name, "mechanisms": both, "iterations": 8192} for name in USERS]))
    checks.check("nobody can be given no password",
                 martlet("user", "create", "eve", *endpoints, password="")[0] == 64)
    checks.equal("who is not there is not deleted",
                 martlet("user", "delete", "eve", *endpoints)[0], 1)
    martlet("user", "password", "alice", *endpoints, password="other")
    checks.equal("a password is changed", martlet(
        "user", "password", "alice", *endpoints, password=USERS["alice"])[:2],
        (0, "changed the password of alice\n"))


def create(checks, endpoints):
    for name, password in USERS.items():
        checks.equal(f"user {name} is created", martlet(
            "user", "create", name, *endpoints, password=password), (0, f"created user {name}\n", ""))


def converse(checks, title, protocol, brokers, folder=None):
    files = [str(folder / name) for name in ("server.pem", "server.key")] if folder else []
    done = subprocess.run(
        [str(PYTHON), "-B", str(HERE / "login_client.py"), brokers, protocol, *files],
        capture_output=True, text=True, timeout=SECONDS)
    for line in done.stdout.splitlines():
        what, holds, detail = json.loads(line)
        checks.check(f"logins {title}: {what}", holds, detail)
    if not checks.check(f"logins {title}: ran to its end", done.returncode == 0, done.stderr[-3000:]):
        sys.stderr.write(done.stderr[-500:])


def by_command(checks, brokers):
    """Martlet's own commands log in, too."""
    found = {}
    for password in ("pencil", "pen"):
        done = subprocess.run(
            [MARTLET, "topic", "list", "--endpoints", brokers, "--user", "alice"],
            env={"MARTLET_PASSWORD": password}, capture_output=True, text=True, timeout=30)
        found[password] = ("logins" in done.stdout, done.returncode)
    checks.equal("martlet topic list as a user", found, {"pencil": (True, 0), "pen": (False, 77)})


def by_kcat(checks, brokers):
    """Its librdkafka, 2.0.2, repeats its part of SCRAM's nonce."""
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        found = {}
        for password in ("pencil", "pen"):
            settings = ("security.protocol=SASL_PLAINTEXT", f"sasl.mechanism={mechanism}",
                        "sasl.username=alice", f"sasl.password={password}")
            done = subprocess.run(
                ["kcat", "-b", brokers, "-L", "-m", "10",
                 *(word for setting in settings for word in ("-X", setting))],
                capture_output=True, text=True, timeout=SECONDS)
            found[password] = "3 brokers" in done.stdout
        checks.equal(f"kcat logs in by {mechanism}", found, {"pencil": True, "pen": False})


def deleted(endpoints, brokers):
    """A connection that has logged in ends with its user."""
    program = subprocess.Popen(
        [str(PYTHON), "-B", str(HERE / "login_client.py"), brokers, "until-deleted"],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        if program.stdout.readline() != "in\n":
            return False
        martlet("user", "delete", "alice", *endpoints)
        return program.communicate("\n", timeout=60)[0] == "out\n"
    finally:
        program.kill()
        program.wait()


def by_tls(checks, demand, protocol):
    """Etcd's clients show certificates on this node, whatever Kafka's do."""
    with tempfile.TemporaryDirectory() as folder:
        folder = Path(folder)
        make_certificate(folder)
        etcd, http, kafka = free_address(), free_address(), free_address()
        certificate = ["--cert-file", folder / "server.pem", "--key-file", folder / "server.key",
                       "--client-ca-file", folder / "server.pem"]
        node = subprocess.Popen(
            [MARTLET, "start", "--dev", "--data-dir", folder / "data", "--etcd", etcd, "--http", http,
             "--kafka", kafka, "--kafka-auth", demand, *certificate],
            stdout=subprocess.PIPE, stderr=open(folder / "log", "wb"), text=True)
        try:
            node.stdout.readline()
            endpoints = ["--endpoints", f"https://{etcd}", "--cacert", folder / "server.pem",
                         "--cert", folder / "server.pem", "--key", folder / "server.key"]
            if demand == "password":
                create(checks, endpoints)
            converse(checks, f"by {protocol}", protocol, kafka, folder)
        finally:
            node.terminate()
            node.wait(timeout=20)
