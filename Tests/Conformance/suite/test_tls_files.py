"""PEM files as users save them, and their replacement while nodes run."""

import base64
import os
import shutil
import signal
import socket
import ssl
import textwrap
from pathlib import Path

import pytest

from harness import MARTLET, Authority, consume, create_topic, free_port, produce, run, wait_until
from harness.certificates import issue_between

REJECTED = "TLS reload failed"


def presented(port, ca, identity=None):
    """The common name that a new connection to the port sees."""
    context = ssl.create_default_context(cafile=ca)
    if identity:
        context.load_cert_chain(*identity)
    with (
        socket.create_connection(("localhost", port), timeout=30) as connection,
        context.wrap_socket(connection, server_hostname="localhost") as secure,
    ):
        return secure.getpeercert()["subject"][0][0][1]


def install(source, target):
    for new, old in zip(source, target, strict=True):
        shutil.copyfile(new, old)


@pytest.fixture(scope="module")
def server(make_module_cluster):
    """One node whose client certificate and key are symlinks, laid out like a Kubernetes secret."""
    cluster = make_module_cluster(1, start=False)
    node = cluster.nodes[0]
    node.ca = Authority(cluster.folder)
    mount(node, node.ca.issue("first"))
    node.files = [node.folder / "tls.crt", node.folder / "tls.key"]
    for file in node.files:
        file.symlink_to(f"..data/{file.name}")
    node.flags += ["--cert-file", node.files[0], "--key-file", node.files[1]]
    node.start()
    return node


def mount(node, identity):
    version = node.folder / f"..{Path(identity.cert).stem}"
    version.mkdir()
    install(identity, [version / "tls.crt", version / "tls.key"])
    (node.folder / "..next").symlink_to(version.name)
    os.replace(node.folder / "..next", node.folder / "..data")


def wait_for_certificate(node, name):
    for listener in ("etcd", "kafka"):
        wait_until(lambda port=node.ports[listener]: presented(port, node.ca.cert) == name, name)


def hang_up(node):
    """Send SIGHUP and wait for its outcome in the log."""
    before = node.log.count("TLS")
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: node.log.count("TLS") > before, "a reload")


EC_PARAMETERS = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"
FORMS = {
    "bom": lambda text: text.encode("utf-8-sig"),
    "utf16-crlf": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "indented": lambda text: textwrap.indent(text, "  \t").encode(),
    "annotated": lambda text: (
        f"Bag Attributes\n  name: é\n# -----BEGIN CERTIFICATE-----\n{text}--\n".encode()
    ),
    "no-final-newline": lambda text: text.rstrip().encode(),
    "one-line": lambda text: text.replace("\n", " ").encode(),
    "json-string": lambda text: ('"' + text.replace("\n", "\\n") + '"').encode(),
    "ec-parameters": lambda text: (EC_PARAMETERS + text).encode(),
}


@pytest.mark.parametrize("form", FORMS)
def test_pem_forms(server, form):
    for new, old in zip(server.ca.issue(form), server.files, strict=True):
        old.write_bytes(FORMS[form](Path(new).read_text()))
    hang_up(server)
    wait_for_certificate(server, form)


def test_key_and_chain_in_one_file_in_any_order(server):
    cert, key = server.ca.issue("combined")
    for file in server.files:
        file.write_text("".join(Path(part).read_text().strip() for part in (key, server.ca.cert, cert)))
    hang_up(server)
    wait_for_certificate(server, "combined")


def test_a_swapped_symlink_is_noticed(server):
    mount(server, server.ca.issue("swapped"))
    wait_for_certificate(server, "swapped")


@pytest.mark.long
def test_bad_files_keep_the_old_certificate_and_are_logged_once(server):
    install(server.ca.issue("good"), server.files)
    hang_up(server)
    wait_for_certificate(server, "good")
    before = server.log.count(REJECTED)

    def rejected(reason):
        wait_until(lambda: reason in server.log, reason)
        assert presented(server.ports["etcd"], server.ca.cert) == "good"

    install(issue_between(server.ca, "expired", -7200, -3600), server.files)
    rejected("the certificate expired at")
    server.files[0].write_text("-----BEGIN CERTIFICATE-----\nMIIB")
    rejected("the file is truncated")
    renewed = server.ca.issue("renewed")
    shutil.copyfile(renewed.cert, server.files[0])
    rejected("does not match")
    shutil.copyfile(renewed.key, server.files[1])
    wait_for_certificate(server, "renewed")
    assert server.log.count(REJECTED) == before + 3


def test_a_certificate_is_loaded_once_it_becomes_valid(server):
    install(issue_between(server.ca, "early", 3, 3600), server.files)
    hang_up(server)
    wait_for_certificate(server, "early")


@pytest.fixture(scope="module")
def samples(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pem")
    ca = Authority(folder)
    ca.issue("node")
    ca.issue("other")
    for command in [
        "x509 -in node.pem -outform DER -out cert.der",
        "pkey -in node.key -outform DER -out key.der",
        "pkcs12 -export -in node.pem -inkey node.key -passout pass:x -out node.p12",
        "pkey -in node.key -aes128 -passout pass:secret -out pkcs8.key",
        "ec -in node.key -aes128 -passout pass:secret -out legacy.key",
        "req -new -key node.key -subj /CN=node -out node.csr",
        "pkey -in node.key -pubout -out node.pub",
    ]:
        run("openssl", *command.split(), cwd=folder)
    text = (folder / "ca.pem").read_text()
    (folder / "empty").write_text("")
    (folder / "cut.pem").write_text(text + text[:200])
    (folder / "damaged.pem").write_text(text + text.replace("MII", "AAA", 1))
    (folder / "secret").write_bytes(base64.b64encode(text.encode()))
    return folder


@pytest.mark.parametrize(
    ("option", "file", "cause"),
    [
        ("--client-ca-file", "empty", "the file is empty"),
        ("--peer-ca-file", "empty", "the file is empty"),
        ("--peer-ca-file", "absent", "No such file"),
        ("--peer-ca-file", "cut.pem", "truncated"),
        ("--client-ca-file", "damaged.pem", "certificate 2 in the file is damaged"),
        ("--client-ca-file", "secret", "base64-encoded"),
        ("--client-ca-file", "ca.key", "a private key, not a certificate"),
        ("--cert-file", "cert.der", "a DER certificate"),
        ("--cert-file", "node.p12", "PKCS#12"),
        ("--peer-cert-file", "node.csr", "signing request"),
        ("--key-file", "key.der", "a DER private key"),
        ("--key-file", "pkcs8.key", "encrypted"),
        ("--peer-key-file", "legacy.key", "encrypted"),
        ("--key-file", "node.pub", "a public key"),
        ("--peer-key-file", "other.key", "a different private key"),
    ],
)
def test_an_unusable_file_is_named_with_its_cause(samples, option, file, cause):
    failure, explanation = failed_start(samples, {option: file})
    assert f"{option} {file}" in failure
    assert cause in explanation


def test_swapped_files(samples):
    failure, _ = failed_start(samples, {"--cert-file": "node.key", "--key-file": "node.pem"})
    assert failure == "error: --cert-file and --key-file are swapped"


def failed_start(folder, overrides):
    flags = {f"--{role}": f"127.0.0.1:{free_port()}" for role in ("etcd", "kafka", "http")}
    flags |= {"--name": "n1", "--data-dir": "data", "--cluster": f"n1=127.0.0.1:{free_port()}"}
    flags |= {"--cert-file": "node.pem", "--key-file": "node.key", "--client-ca-file": "ca.pem"}
    flags |= {"--peer-cert-file": "node.pem", "--peer-key-file": "node.key", "--peer-ca-file": "ca.pem"}
    words = [word for pair in (flags | overrides).items() for word in pair]
    done = run(MARTLET, "start", *words, cwd=folder, check=False, timeout=30)
    assert done.returncode == 1, done.stderr
    assert not (folder / "data").exists()
    return done.stderr.splitlines()[:2]


def test_sighup_during_startup_and_a_large_ca_bundle(make_cluster):
    cluster = make_cluster(1, start=False)
    node, ca = cluster.nodes[0], Authority(cluster.folder)
    cert, key = ca.issue("piped")
    bundle, pipe = cluster.folder / "bundle.pem", cluster.folder / "pipe"
    other = Path(Authority(cluster.folder, "other").cert).read_text()
    bundle.write_text(("# comment\n" * 100 + other) * 1000 + Path(ca.cert).read_text())
    os.mkfifo(pipe)
    node.flags += ["--cert-file", cert, "--key-file", pipe, "--client-ca-file", bundle]
    node.start(wait=False)
    # Opening the pipe returns once the node is reading its key.
    with pipe.open("w") as writer:
        node.process.send_signal(signal.SIGHUP)
        writer.write(Path(key).read_text())
    node.wait_ready()
    flags = ["--endpoints", f"localhost:{node.ports['etcd']}", "--cacert", ca.cert]
    run(MARTLET, "kv", "put", "a", "b", *flags, "--cert", cert, "--key", key)


@pytest.mark.long
def test_rotation_to_a_new_ca(make_cluster, name):
    cluster = make_cluster(3, secured=True, client_certs=True)
    old, new = cluster.ca, Authority(cluster.folder, "new-ca")
    old_client = cluster.ca.issue("old-client")
    connected = cluster.etcd()
    connected.put(b"key", b"before")
    create_topic(cluster, name)

    def step(change):
        counts = [node.log.count("reloaded TLS file") for node in cluster.nodes]
        change()
        for node, count in zip(cluster.nodes, counts, strict=True):
            wait_until(lambda n=node, c=count: n.log.count("reloaded TLS file") > c, f"{node} to reload")

    def reissue():
        for node in cluster.nodes:
            install(new.issue(f"new-{node.name}"), node.identity)
        install(new.issue("new-root", subject="/CN=root"), cluster.client_identity)

    trusted, new_text = Path(old.cert), Path(new.cert).read_text()
    step(lambda: trusted.write_text(trusted.read_text() + new_text))
    step(reissue)
    step(lambda: trusted.write_text(new_text))

    # This client knows only the old CA, so it could not have reconnected.
    connected.put(b"key", b"after")
    for node in cluster.nodes:
        for listener in ("etcd", "kafka", "peer"):
            assert presented(node.ports[listener], new.cert, cluster.client_identity) == f"new-{node.name}"
    first, second, third = cluster.nodes
    flags = [
        "--endpoints",
        first.etcd,
        "--cacert",
        new.cert,
        "--cert",
        old_client.cert,
        "--key",
        old_client.key,
    ]
    assert run(MARTLET, "kv", "get", "key", *flags, "--timeout", "1", check=False).returncode != 0
    wait_until(lambda: "CERTIFICATE_VERIFY_FAILED" in first.log, "the old client to be rejected")

    # The remaining quorum needs new peer connections in both directions to a node that never restarted.
    second.restart()
    third.kill()
    cluster.wait_for_brokers()
    wait_until(lambda: cluster.etcdctl("put", "key", "rotated"), "a put", ignore=AssertionError)
    assert cluster.etcdctl("get", "key", "--print-value-only", node=second).stdout == "rotated\n"
    produce(cluster, name, [b"record"])
    assert [message.value() for message in consume(cluster, name)] == [b"record"]
