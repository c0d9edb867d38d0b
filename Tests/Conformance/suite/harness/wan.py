"""A slow link between regions: TCP proxies on loopback that add latency and can fail together."""

import queue
import socket
import threading
import time
from contextlib import suppress

from ports import free_port, release_port


class Link:
    """Delays each direction by half of `round_trip` seconds, without limiting the bandwidth.

    `drop` closes all connections and every new one. `stall` silently discards all bytes, as a lost region
    does. `restore` ends both.
    """

    def __init__(self, round_trip=0.08):
        self.delay = round_trip / 2
        self._state = "up"
        self._lock = threading.Lock()
        self._listeners = {}
        self._sockets = set()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for port, listener in self._listeners.items():
            _close(listener)
            release_port(port)
        self.drop()

    def forward(self, port):
        """Return a new port that leads to `port` on loopback."""
        own = free_port()
        self._listeners[own] = socket.create_server(("127.0.0.1", own))
        _spawn(self._accept, self._listeners[own], port)
        return own

    def drop(self):
        self._change("down")

    def stall(self):
        self._state = "stalled"

    def restore(self):
        """Connections that may have lost bytes are closed."""
        if self._state != "up":
            self._change("up")

    def _change(self, state):
        with self._lock:
            self._state, closed, self._sockets = state, self._sockets, set()
        for connection in closed:
            _close(connection)

    def _accept(self, listener, port):
        with suppress(OSError):
            while True:
                self._connect(listener.accept()[0], port)

    def _connect(self, client, port):
        try:
            server = socket.create_connection(("127.0.0.1", port))
        except OSError:
            _close(client)
            return
        with self._lock:
            if self._state == "down":
                _close(client)
                _close(server)
                return
            self._sockets |= {client, server}
        for source, target in ((client, server), (server, client)):
            in_flight = queue.Queue(4096)
            _spawn(self._receive, source, in_flight)
            _spawn(self._deliver, in_flight, target)

    def _receive(self, source, in_flight):
        with suppress(OSError):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 18):
                if self._state == "up":
                    in_flight.put((time.monotonic() + self.delay, data))
        in_flight.put(None)

    def _deliver(self, in_flight, target):
        while item := in_flight.get():
            time.sleep(max(0, item[0] - time.monotonic()))
            with suppress(OSError):
                target.sendall(item[1])
        with self._lock:
            self._sockets.discard(target)
        _close(target)


def _spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def _close(connection):
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()
