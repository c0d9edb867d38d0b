"""A real S3 server (SeaweedFS) with authentication and TLS on loopback, and a proxy that injects faults."""

import hashlib
import http.client
import json
import os
import shutil
import socket
import struct
import subprocess
import sys
import threading
import xml.etree.ElementTree as ET
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

from ports import free_port, release_port

from .certificates import Authority
from .system import Process, environment, wait_until

WEED = shutil.which("weed", path=f"{sys.prefix}/seaweedfs/bin:{os.environ['PATH']}")
BUCKET = "martlet"
ACCESS_KEY = "AKIAOFTHETESTS"
SECRET_KEY = "secret/key+of+the+tests"
READER_KEY = "AKIAREADONLY"


class S3(Process):
    """Serves `bucket` at `endpoint` (TLS) and `plain_endpoint`. Its methods read and write with curl."""

    def __init__(self, folder):
        assert WEED
        self.folder = folder
        self.bucket = BUCKET
        servers = ("master", "volume", "filer", "s3")
        names = [f"{server}.port{kind}" for server in servers for kind in ("", ".grpc")]
        self.ports = {name: free_port() for name in [*names, "s3.port.https"]}
        self.endpoint = f"https://localhost:{self.ports['s3.port.https']}"
        self.plain_endpoint = f"http://127.0.0.1:{self.ports['s3.port']}"
        self._proxies = []
        authority = Authority(folder, "s3-ca")
        identity = authority.issue("s3", "DNS:localhost,IP:127.0.0.1")
        self.ca = authority.cert
        self.credentials = folder / "credentials"
        self.credentials.write_text(
            f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n"
        )
        users = {ACCESS_KEY: ["Admin", "Read", "List", "Write"], READER_KEY: ["Read", "List"]}
        identities = [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": SECRET_KEY}], "actions": actions}
            for key, actions in users.items()
        ]
        (folder / "s3.json").write_text(json.dumps({"identities": identities}))
        (folder / "data").mkdir()
        command = [WEED, "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false"]
        command += [f"-dir={folder}/data", "-volume.max=100", "-volume.minFreeSpace=0"]
        command += ["-master.volumeSizeLimitMB=1024", "-master.peers=none", "-filer", "-s3"]
        command += ["-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.iam=false"]
        command += ["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]
        command += [f"-s3.cert.file={identity.cert}", f"-s3.key.file={identity.key}"]
        command += [f"-{name}={port}" for name, port in self.ports.items()]
        env = {"HOME": str(folder), "TMPDIR": str(folder), "AWS_EC2_METADATA_DISABLED": "true"}
        super().__init__(command, folder / "weed.log", env, cwd=folder)

    def __exit__(self, *_):
        for proxy in self._proxies:
            proxy.close()
        super().__exit__()
        for name, port in self.ports.items():
            # SeaweedFS creates these outside its folder, and has no flag for them.
            Path(f"/tmp/seaweedfs-{name.split('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)
            release_port(port)

    def wait_ready(self):
        def is_ready():
            assert self.poll() is None, f"SeaweedFS exited:\n{self.log[-3000:]}"
            return self.request("PUT", "")[0] in (200, 409) and self.request("PUT", "ready", b"1")[0] == 200

        wait_until(is_ready, "SeaweedFS", 120, interval=0.2)
        self.delete("ready")
        return self

    @contextmanager
    def locked_bucket(self, name):
        """Use a new bucket whose Object Lock keeps every version for a day.

        Yields a proxy that rejects an upload without a checksum, as Amazon does for such a bucket.
        """
        rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
        body = f"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}"
        self.bucket = name
        try:
            self._checked("PUT", "", headers=["x-amz-bucket-object-lock-enabled: true"])
            self._checked("PUT", "", f"{body}</ObjectLockConfiguration>".encode(), {"object-lock": ""})
            proxy = self.proxy()
            proxy.requires_checksum = True
            yield proxy
        finally:
            self.bucket = BUCKET

    def url(self, prefix=""):
        return f"s3://{self.bucket}/{prefix}"

    def flags(self, prefix="", endpoint=None):
        """The flags that select this store, for a node or a command."""
        return [
            f"--object-store={self.url(prefix)}",
            f"--object-store-endpoint={endpoint or self.endpoint}",
            f"--object-store-ca-file={self.ca}",
            f"--object-store-credentials-file={self.credentials}",
        ]

    def proxy(self):
        self._proxies.append(FaultProxy(self.ports["s3.port"], self))
        return self._proxies[-1]

    def request(self, method, key, body=b"", query=None, headers=()):
        """Send a request that curl signs, and return its status (0 without a response) and body."""
        pairs = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted((query or {}).items()))
        url = f"{self.endpoint}/{self.bucket}" + (f"/{quote(key)}" if key else "")
        url += f"?{pairs}" if pairs else ""
        command = ["curl", "-qs", "-m", "60", "--cacert", self.ca, "-X", method, "-w", "%{http_code}", url]
        command += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
        command += ["-H", f"x-amz-content-sha256: {hashlib.sha256(body).hexdigest()}"]
        command += [word for header in headers for word in ("-H", header)]
        command += ["-H", "Content-Type: application/octet-stream", "--data-binary", "@-"] if body else []
        output = subprocess.run(command, input=body, capture_output=True, env=environment()).stdout
        return int(output[-3:]), output[:-3]

    def _checked(self, *arguments, **options):
        status, body = self.request(*arguments, **options)
        assert status in (200, 204), f"{arguments[:2]}: {status} {body[:500]}"
        return body

    def get(self, key):
        return self._checked("GET", key)

    def put(self, key, body):
        self._checked("PUT", key, body)

    def delete(self, key):
        self._checked("DELETE", key)

    def objects(self, prefix=""):
        """The size of each object whose key starts with `prefix`, by key."""
        sizes, query = {}, {"list-type": "2", "prefix": prefix}
        while True:
            page = ET.fromstring(self._checked("GET", "", query=query))
            sizes |= {o.findtext("{*}Key"): int(o.findtext("{*}Size")) for o in page.findall("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return sizes
            query["continuation-token"] = page.findtext("{*}NextContinuationToken")

    def uploads(self, prefix=""):
        """The keys of the unfinished multipart uploads."""
        page = ET.fromstring(self._checked("GET", "", query={"uploads": "", "prefix": prefix}))
        return [upload.findtext("{*}Key") for upload in page.findall("{*}Upload")]


class FaultProxy(ThreadingHTTPServer):
    """A plain HTTP proxy for a local port. Set `mode` to one of these, or a function (method, path) -> mode.

    pass     forward the request
    refuse   close the connection without a response
    reset    reset the connection without a response
    stall    send no response until `mode` is changed, then close the connection
    cut      forward the request, and close the connection in the middle of the response
    lose     forward the request, and close the connection without a response
    corrupt  forward the request with one bit of its body flipped
    503      respond with SlowDown
    a tuple  respond with this (status, headers, body)

    The function may also return another one, which changes the body of the forwarded response.
    """

    request_queue_size = 128

    def __init__(self, port, s3=None):
        super().__init__(("127.0.0.1", 0), _ProxyHandler)
        self.port, self.s3 = port, s3
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.requests = []
        self.requires_checksum = False
        self.changed = threading.Condition()
        self.mode = "pass"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def mode(self):
        return self._mode

    @mode.setter
    def mode(self, mode):
        with self.changed:
            self._mode = mode
            self.changed.notify_all()

    def flags(self, prefix=""):
        return self.s3.flags(prefix, self.endpoint)

    def close(self):
        self.mode = "refuse"
        self.shutdown()
        self.server_close()


class _ProxyHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(OSError, http.client.HTTPException):
            super().handle()

    def log_message(self, *_):
        pass

    def _serve(self):
        proxy = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with proxy.changed:
            rule = proxy.mode
            mode = rule(self.command, self.path) if callable(rule) else rule
            proxy.requests.append((self.command, self.path, self.headers))
            if mode == "stall":
                proxy.changed.wait_for(lambda: proxy.mode != rule)
        self.close_connection = mode in ("refuse", "reset", "stall", "cut", "lose")
        if mode == "reset":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            # Otherwise the server would shut the connection down in order first.
            self.connection.close()
        if proxy.requires_checksum and self.command == "PUT" and "Content-MD5" not in self.headers:
            mode = (400, {}, b"<Error><Code>InvalidRequest</Code></Error>")
        if mode == "503":
            mode = (503, {}, b"<Error><Code>SlowDown</Code><Message>Reduce your rate.</Message></Error>")
        if isinstance(mode, tuple):
            status, headers, content = mode
            self._respond(status, {"Content-Length": len(content)} | headers, content)
        elif mode not in ("refuse", "reset", "stall"):
            if mode == "corrupt" and body:
                body = body[:-1] + bytes([body[-1] ^ 1])
            status, headers, content = self._forward(body)
            if callable(mode):
                content = mode(content)
                headers["Content-Length"] = len(content)
            if mode != "lose" and (content or mode != "cut"):
                self._respond(status, headers, content[: len(content) // 2] if mode == "cut" else content)

    do_GET = do_PUT = do_POST = do_HEAD = do_DELETE = _serve  # noqa: N815

    def _forward(self, body):
        upstream = http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=120)
        try:
            upstream.request(self.command, self.path, body, dict(self.headers))
            response = upstream.getresponse()
            content = response.read()
        finally:
            upstream.close()
        headers = {name: value for name, value in response.getheaders() if name != "Transfer-Encoding"}
        return response.status, {"Content-Length": len(content)} | headers, content

    def _respond(self, status, headers, content):
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(content)
