"""A real kube-apiserver on loopback that stores its objects in a secured cluster."""

import http.client
import json
import os
import shutil
import ssl
import sys
from contextlib import closing

from ports import free_port

from .system import Process, wait_until

KUBE_APISERVER = shutil.which("kube-apiserver", path=f"{sys.prefix}/kubernetes/bin:{os.environ['PATH']}")
HTTP_ERRORS = (OSError, http.client.HTTPException)


class APIServer(Process):
    """The cluster needs `client_certs`, because kube-apiserver cannot log in with a password.

    `more_flags` are added to the server's flags, or replace them. `wrapper` precedes its command.
    """

    def __init__(self, cluster, more_flags=None, wrapper=()):
        self._port = free_port()
        self.address = ("127.0.0.1", self._port)
        serving = cluster.ca.issue("apiserver")
        self._tls = ssl.create_default_context(cafile=cluster.ca.cert)
        self._tls.load_cert_chain(*cluster.ca.issue("admin", subject="/CN=admin/O=system:masters"))
        flags = {
            # The list is static, so it includes nodes that have not joined yet.
            "etcd-servers": ",".join(node.url for node in cluster.nodes),
            "etcd-cafile": cluster.ca.cert,
            "etcd-certfile": cluster.client_identity.cert,
            "etcd-keyfile": cluster.client_identity.key,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "secure-port": self._port,
            "endpoint-reconciler-type": "none",
            "cert-dir": cluster.folder,
            "tls-cert-file": serving.cert,
            "tls-private-key-file": serving.key,
            "client-ca-file": cluster.ca.cert,
            "service-cluster-ip-range": "192.0.2.0/24",
            "service-account-issuer": "https://localhost",
            "service-account-key-file": serving.cert,
            "service-account-signing-key-file": serving.key,
            "disable-admission-plugins": "MutatingAdmissionWebhook,ValidatingAdmissionWebhook",
            "profiling": "false",
        } | (more_flags or {})
        command = [*wrapper, KUBE_APISERVER, *(f"--{name}={value}" for name, value in flags.items())]
        super().__init__(command, cluster.folder / f"kube-apiserver-{self._port}.log")

    def wait_ready(self):
        def is_ready():
            return all(self.call("GET", path)[0] == 200 for path in ("/readyz", "/api/v1/namespaces/default"))

        wait_until(is_ready, "kube-apiserver", 240, ignore=HTTP_ERRORS, interval=0.5)

    def _request(self, method, path, body=None):
        assert self.poll() is None, f"kube-apiserver exited:\n{self.log[-3000:]}"
        connection = http.client.HTTPSConnection("localhost", self._port, context=self._tls, timeout=90)
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        return closing(connection)

    def call(self, method, path, body=None):
        with self._request(method, path, body) as connection:
            response = connection.getresponse()
            text = response.read()
        return response.status, json.loads(text) if text.startswith(b"{") else text

    def get(self, path):
        def attempt():
            status, body = self.call("GET", path)
            assert status == 200, body
            return body

        return wait_until(attempt, f"GET {path}", 180, ignore=AssertionError, interval=0.5)

    def list(self, path):
        """Every object of a collection, read in pages."""
        token = ""
        while token is not None:
            page = self.get(f"{path}?limit=20&continue={token}")
            yield from page["items"]
            token = page["metadata"].get("continue")

    def watch(self, path, version):
        """The events after a resource version, for a few seconds."""
        with self._request("GET", f"{path}?watch=1&timeoutSeconds=3&resourceVersion={version}") as connection:
            response = connection.getresponse()
            assert response.status == 200, response.read()
            return [json.loads(line) for line in response]
