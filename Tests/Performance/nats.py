"""NATS JetStream as a peer: a cluster of its server, and a small load tool of our own for it, as there is
none to be had from others here. It publishes with acknowledgements."""

import json
import time
from pathlib import Path

from load import ROOT
from peer import Peer, Piece, connect

SERVER = ROOT / ".build-venv-streams" / "bin" / "nats-server"


class Nats(Peer):
    """`sync` is JetStream's sync_interval: `always`, or its own default of two minutes."""

    def __init__(self, count, sync=None):
        self.sync = sync
        super().__init__(size=count, system="nats")

    def command(self, node):
        routes = ", ".join(f'"nats://{other.peer}"' for other in self.nodes)
        config = [
            f'server_name: "{node.name}"', f'listen: "{node.etcd}"',
            f'jetstream {{ store_dir: "{node.data}", max_file_store: 50G'
            + (f", sync_interval: {self.sync}" if self.sync else "") + " }",
        ]
        if len(self.nodes) > 1:
            config.append(f'cluster {{ name: bench, listen: "{node.peer}", routes: [{routes}] }}')
        path = Path(node.folder) / "nats.conf"
        path.write_text("\n".join(config))
        return [str(SERVER), "-c", str(path)]

    def client(self):
        return Connection(self.nodes[0].etcd, len(self.nodes))

    def wait_readable(self, nodes, seconds=60):
        """Until a stream can be made on all servers, which needs a leader that has heard from each."""
        # It stays, and is never written to.
        stream = {"name": "ready", "storage": "memory", "num_replicas": len(self.nodes)}
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            try:
                with Connection(self.nodes[0].etcd) as connection:
                    # Without a leader there is no answer.
                    connection.socket.settimeout(1)
                    if "error" not in connection.ask("$JS.API.STREAM.CREATE.ready", stream):
                        return
            except OSError:
                pass
            time.sleep(0.2)
        raise RuntimeError(f"JetStream is not ready after {seconds} s: {self.nodes[0].log[-2000:]}")


class Connection:
    INBOX = b"_INBOX.bench"

    def __init__(self, address, replicas=1):
        self.replicas = replicas
        self.socket = connect(address)
        self.rest = b""
        self.socket.sendall(b'CONNECT {"verbose":false}\r\nSUB ' + self.INBOX + b" 1\r\nPING\r\n")
        self._until(b"PONG\r\n")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def _until(self, end):
        read = b""
        while end not in read:
            part = self.socket.recv(65536)
            if not part:
                raise ConnectionError("closed")
            read += part
        return read

    def ask(self, subject, question=None):
        """A request of JetStream's API, and its answer."""
        self.send(subject, question)
        answer = self._until(b"}\r\n")
        return json.loads(answer[answer.index(b"{"):answer.rindex(b"}") + 1])

    def send(self, subject, question=None):
        body = json.dumps(question).encode() if question else b""
        self.socket.sendall(b"PUB %s %s %d\r\n%s\r\n" % (subject.encode(), self.INBOX, len(body), body))

    def make_streams(self, numbers):
        for number in numbers:
            self.send(f"$JS.API.STREAM.CREATE.bench{number}", {
                "name": f"bench{number}", "subjects": [f"bench.{number}"], "storage": "file",
                "retention": "limits", "num_replicas": self.replicas})
        answers = b""
        while answers.count(b"stream_create_response") < len(numbers) or not answers.endswith(b"}\r\n"):
            answers += self._until(b"\n")
            if b'"error"' in answers:
                raise RuntimeError(f"a stream of NATS: {answers[-1000:]!r}")

    def pieces(self, streams, size, count):
        body = b"v" * size
        messages = (b"PUB bench.%d %s %d\r\n%s\r\n" % (number, self.INBOX, size, body)
                    for number in range(streams))
        return [Piece(self, count, message * count) for message in messages]

    def read_acknowledged(self):
        part = self.socket.recv(1 << 20)
        if not part or b'"error"' in part:
            raise RuntimeError(f"NATS refused: {part[:500]!r}")
        # An answer may come in two parts: what could be half a word is looked at again.
        text = self.rest + part
        self.rest = text[-5:]
        return text.count(b'"seq":')
