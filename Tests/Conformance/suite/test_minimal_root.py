"""The image and the Debian package work in a minimal Debian, which debootstrap downloads from its mirror."""

import json
import os
import shlex
import shutil
import ssl
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.certificates import Authority
from harness.installation import ScratchRoot, make_checkout, shared_libraries
from harness.network import Network
from test_containers import FINAL_STAGE, IMAGE

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]
CLEAN = "/usr/bin/env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive"
BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
OPENSHIFT_USER = 1_000_660_000


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    folder = tmp_path_factory.mktemp("debian")
    run("debootstrap", "--variant=minbase", "bookworm", folder, timeout=900)
    shutil.copy("/etc/hosts", folder / "etc")
    yield folder
    shutil.rmtree(folder)


@pytest.fixture
def root(base, tmp_path):
    scratch = ScratchRoot(tmp_path / "root")
    run("cp", "-a", f"{base}/.", scratch.path)
    scratch.path.chmod(0o755)
    assert not (scratch / BUNDLE).exists()
    # Only a debug build needs the Swift runtime.
    assert all((scratch / name).exists() or "swift" in name for name in shared_libraries())
    yield scratch
    shutil.rmtree(scratch.path)


def shell(root, script):
    return run("chroot", root.path, *CLEAN, "sh", "-ec", script, timeout=600)


def check_trust(root, folder):
    """The store is a local server that rejects every request, which only a client that trusts it sends."""
    assert (root / BUNDLE).read_text().count("BEGIN CERTIFICATE") > 100
    ca, requests = Authority(folder), []

    class Store(BaseHTTPRequestHandler):
        def send_error(self, *_):
            requests.append(self.path)
            super().send_error(403)

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*ca.issue("store", "IP:127.0.0.1"))
    with HTTPServer(("127.0.0.1", 0), Store) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        words = [*CLEAN, "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b", "martlet", "object-store", "check"]
        words += [
            "--object-store=s3://bucket",
            f"--object-store-endpoint=https://127.0.0.1:{server.server_port}",
        ]
        run(*root.command(words, OPENSHIFT_USER, 0, "/"), check=False)
        assert not requests
        root.copy_in(ca.cert, "/usr/local/share/ca-certificates/test.crt")
        shell(root, "update-ca-certificates")
        done = run(*root.command(words, OPENSHIFT_USER, 0, "/"), check=False)
        server.shutdown()
        assert requests, done.stderr


def test_the_image_has_trust_roots_and_runs_as_any_user(root, tmp_path):
    for instruction, operands in FINAL_STAGE:
        if instruction == "RUN":
            shell(root, operands)
        elif instruction == "COPY":
            *flags, source, target = shlex.split(operands)
            if source.endswith("/bin/martlet") or not flags:
                root.copy_in(MARTLET if flags else ROOT / source, target)
    check_trust(root, tmp_path)
    words = [*CLEAN, *json.loads(IMAGE["ENTRYPOINT"]), *json.loads(IMAGE["CMD"])]
    command = root.command(words, OPENSHIFT_USER, 0, IMAGE["WORKDIR"])
    with Network(tmp_path / "network.log") as network, Process(network.command(*command), tmp_path / "n.log"):
        wait_until(lambda: network.etcdctl("127.0.0.1:2379", "put", "k", "v"), "a put", ignore=AssertionError)


def test_the_package_brings_everything_that_it_needs(root, tmp_path):
    checkout = make_checkout(tmp_path)
    run("Packaging/package", cwd=checkout, timeout=600)
    root.copy_in(*checkout.glob("dist/*.deb"), "/martlet.deb")
    shell(root, "apt-get update; apt-get install -y --no-install-recommends /martlet.deb")
    assert root.user("martlet")[0] != 0
    check_trust(root, tmp_path)
