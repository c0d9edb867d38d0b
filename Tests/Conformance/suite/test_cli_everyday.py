"""Transactions, leases, deleting several topics, shell completion and the version."""

import json
import os
import pty
import re
import select
import socket
import socketserver
import threading
from contextlib import contextmanager, suppress

import pytest
import yaml

from harness import MARTLET, PASSWORD, ROOT, USER, Process, run, wait_until

DELETE_TOPICS = (20).to_bytes(2, "big")
TRANSACTIONS = [
    'create("K/a") = "0"\n\nput K/a "a b\\t\\u00e9\\x41"\nput K/b \'b\'\nput -- K/c -5\n\nget K/a\n\n',
    'val("K/a") != "x"\nver("K/b") < "2"\nm("K/c") > "0"\n\nget K/ --prefix --order descend --limit=2\n\n\n',
    'value("K/a") = "x"\n\n\nput K/b new --prev-kv\nget K/a K/c --keys-only\nget K/none\n\n',
    "\nput K/b --ignore-value\nget K/ --prefix=true --sort-by MODIFY --consistency s\n\n\n",
    "\ndel K/a --prev-kv\ndel K/b K/c\ndel K/c --prefix\n\n\n",
]


def test_a_transaction_gives_what_etcdctl_gives(single, name):
    for text in TRANSACTIONS:
        ours = single.cli("kv", "txn", input=text.replace("K/", f"{name}/ours/"))
        theirs = single.etcdctl("txn", input=text.replace("K/", f"{name}/theirs/"))
        assert ours.stdout == theirs.stdout.replace("/theirs/", "/ours/")


def test_a_transaction_that_is_invalid_unconfirmed_or_a_dry_run_changes_nothing(single, name):
    single.cli("kv", "put", name, "kept")
    for text, flags, code, message in (
        (f"\nput {name} cut", [], 64, "incomplete"),
        (f"\nput {name} a\n\nput b\n\n", [], 64, "line 4"),
        ('\ndel "" --from-key\n\n\n', [], 64, "add --yes"),
        (f"\ndel {name}\n\n\n", ["--dry-run"], 0, f"deletes key '{name}'"),
    ):
        done = single.cli("kv", "txn", *flags, input=text, check=False)
        assert (done.returncode, message in done.stderr) == (code, True), done.stderr
    result = json.loads(single.cli("kv", "txn", "-o", "json", input=f"\r\nget {name}\r\n\r\n\r\n").stdout)
    assert (result["succeeded"], result["responses"][0]["kvs"][0]["value"]) == (True, "kept")


def test_a_transaction_never_deletes_a_services_state(make_cluster, tmp_path, name):
    single = make_cluster(1, flags=["--admin-api", "anonymous"])
    (tmp_path / "a.avsc").write_text('"string"')
    single.cli("schema", "register", name, tmp_path / "a.avsc")
    done = single.cli("kv", "txn", "--keyspace", "__martlet_schemas", input="\ndel a\n\n\n", check=False)
    assert (done.returncode, "service's own commands" in done.stderr) == (1, True), done.stderr


def test_a_granted_lease_holds_keys(single, name):
    lease = re.fullmatch(
        r"lease (\w{16}) granted with TTL\(600s\)\n", single.cli("lease", "grant", "10m").stdout
    )[1]
    single.cli("kv", "put", name, "v", "--lease", lease)
    assert name in single.etcdctl("lease", "timetolive", lease, "--keys").stdout
    assert single.cli("kv", "txn", input=f'lease("{name}") = "{lease}"\n\n\n\n').stdout == "SUCCESS\n"
    assert single.cli("lease", "grant", "0", check=False).returncode == 64


def make_topics(cluster, name, count):
    names = [f"{name}-{index}" for index in range(count)]
    for each in names:
        cluster.cli("topic", "create", each, "-p", 1)
    return names


def existing(cluster, names):
    listed = {topic["name"] for topic in json.loads(cluster.cli("topic", "list", "-o", "json").stdout)}
    return [each for each in names if each in listed]


def test_several_topics_have_one_plan(single, name):
    a, b, kept = names = make_topics(single, name, 3)
    missing = single.cli("topic", "delete", a, "missing", b, check=False)
    assert (missing.returncode, "no topic 'missing'" in missing.stderr) == (1, True)
    preview = json.loads(single.cli("topic", "delete", a, b, "--dry-run", "-o", "json").stdout)
    assert (preview["plan"]["action"], len(preview["plan"]["effects"])) == ("delete 2 topics", 3)
    assert existing(single, names) == names
    assert single.cli("topic", "delete", a, b, a).stdout == f"deleted topic {a}\ndeleted topic {b}\n"
    assert existing(single, names) == [kept]


@contextmanager
def kafka_proxy(address, before_deletion):
    """Yield an address. A DeleteTopics request is passed on only if `before_deletion` returns true."""
    host, port = address.rsplit(":", 1)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with suppress(OSError), socket.create_connection((host, int(port))) as node:
                threading.Thread(target=self.respond, args=[node], daemon=True).start()
                while data := self.request.recv(65536):
                    if data[4:6] == DELETE_TOPICS and not before_deletion():
                        return
                    node.sendall(data)

        def respond(self, node):
            with suppress(OSError):
                while data := node.recv(65536):
                    self.request.sendall(data)
                self.request.shutdown(socket.SHUT_RDWR)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def test_a_failed_deletion_gives_each_topics_outcome(single, name):
    a, b, c = names = make_topics(single, name, 3)

    def delete(before_deletion):
        with kafka_proxy(single.bootstrap, before_deletion) as address:
            flags = "--endpoints", address, "--timeout", 30, "-o", "json"
            done = run(MARTLET, "topic", "delete", *names, *flags, check=False)
        outcomes = [topic["deleted"] for topic in json.loads(done.stdout)["topics"]]
        errors = [line for line in done.stderr.splitlines() if line.startswith("error:")]
        return done.returncode, outcomes, errors[0]

    assert delete(lambda: False) == (124, [None] * 3, f"error: possibly deleted: {a}, {b}, {c}")
    outcome = delete(lambda: single.cli("topic", "delete", b))
    assert outcome == (1, [True, False, True], f"error: not deleted: {b}; deleted: {a}, {c}")
    assert existing(single, names) == []


SHELLS = {
    "bash": ("--norc", "source <(martlet --generate-completion-script bash)"),
    "zsh": (
        "--no-rcs",
        "autoload compinit; compinit -u -D; source <(martlet --generate-completion-script zsh)",
    ),
    "fish": ("--no-config", "martlet --generate-completion-script fish | source"),
}


@contextmanager
def interactive(shell, folder, **env):
    """Yield a function that types a line and Tab, and returns the last word of the completed line."""
    (folder / "martlet").symlink_to(MARTLET.resolve())
    env |= {"PATH": f"{folder}:{os.environ['PATH']}", "HOME": str(folder), "TERM": "xterm"}
    option, setup = SHELLS[shell]
    controller, terminal = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), terminal)

    def enter(keys):
        """Ctrl-A and Ctrl-E move the cursor, to print the line instead of running it."""
        result, shown = folder / "line", bytearray()
        result.unlink(missing_ok=True)
        os.write(controller, f"{keys}\x01echo \x05 >line\n".encode())

        def line():
            while select.select([controller], [], [], 0)[0]:
                shown.extend(os.read(controller, 65536))
            return result.exists() and result.read_text()

        word = wait_until(line, keys).split()[-1]
        assert not re.search(rb"error|note:|Password", shown), shown
        return word

    try:
        with Process(["setsid", "--ctty", shell, option], folder / "log", env, cwd=folder, **streams):
            os.write(controller, f"{setup}; echo >ready\n".encode())
            wait_until((folder / "ready").exists, f"{shell} to start")
            yield lambda line: enter(f"{line}\t")
    finally:
        os.close(controller)
        os.close(terminal)


def wait_for_completion(complete, line, expected):
    """On a busy machine, completion may give up before the node answers."""
    wait_until(lambda: complete(line) == expected, f"{expected} after {line}")


@pytest.mark.parametrize(
    "shell", ["bash", *(pytest.param(each, marks=pytest.mark.long) for each in ("zsh", "fish"))]
)
def test_names_are_completed(single, shell, tmp_path, name):
    (topic,), address, start = make_topics(single, name, 1), single.nodes[0].etcd, name[:-1]
    single.cli("keyspace", "create", name)
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        elsewhere = f"127.0.0.1:{silent.getsockname()[1]}"
        with interactive(shell, tmp_path, MARTLET_ENDPOINTS=elsewhere) as complete:
            for line in (
                f"martlet consume --endpoints {address}",
                f"martlet topic delete --brokers {address} a",
            ):
                wait_for_completion(complete, f"{line} {start}", topic)
            for line in (
                f"martlet kv get --endpoints={address} --keyspace",
                f"martlet keyspace drop --endpoints '{address}'",
            ):
                wait_for_completion(complete, f"{line} {start}", name)
            assert complete(f"martlet consume {start}") == start
            silent.listen()
            assert complete(f"martlet consume --timeout 1000 {start}") == start


@pytest.mark.long
def test_completion_logs_in_and_never_asks(secured, tmp_path, name):
    (topic,) = make_topics(secured, name, 1)
    (tmp_path / "password").write_text(PASSWORD)
    line = f"martlet consume --endpoints {secured.bootstrap} --cacert {secured.ca.cert} --user {USER}"
    with interactive("bash", tmp_path) as complete:
        wait_for_completion(complete, f"{line} --password-file ~/password {name}", topic)
        assert complete(f"{line} {name}") == name


def test_the_version_has_one_source_and_the_commit_is_shown(single):
    build = json.loads(run(MARTLET, "version", "-o", "json").stdout)
    assert re.fullmatch(r"[0-9a-f]{12}(-dirty)?|unknown|unstamped", build["commit"])
    words = run(MARTLET, "--version").stdout.split()
    assert (words[1], words[-1]) == (build["version"], build["commit"])
    (node,) = json.loads(single.cli("cluster", "status", "-o", "json").stdout)
    assert (node["martlet_version"], node["commit"]) == (build["version"], build["commit"])
    assert single.cli("cluster", "status").stdout.split()[-1] == build["commit"]

    charts = [yaml.safe_load(path.read_text()) for path in ROOT.glob("Deploy/helm/*/Chart.yaml")]
    copies = {chart[field] for chart in charts for field in ("version", "appVersion")}
    for path in (*ROOT.glob("Deploy/**/*.y*ml"), *ROOT.glob("docs/**/*.md")):
        copies.update(re.findall(r"ghcr\.io/martlet/[\w-]+:(\d[\w.-]*\w)", path.read_text()))
    assert copies == {build["version"]}, "run Tools/set-version"
