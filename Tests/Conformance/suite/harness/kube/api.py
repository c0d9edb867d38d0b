"""A minimal client of the Kubernetes API, for the stand-in components."""

import http.client
import json
import socket
import ssl
import threading
import traceback
from contextlib import closing, suppress

from ..kubernetes import HTTP_ERRORS


class APIError(Exception):
    def __init__(self, status, body):
        super().__init__(f"{status}: {body}")
        self.status = status


class API:
    """Also owns the components' threads: `close` stops them, and `errors` has what they raised."""

    def __init__(self, address, ca, identity):
        self._address = address
        self._tls = ssl.create_default_context(cafile=ca)
        self._tls.load_cert_chain(*identity)
        self._threads = []
        self._watch_sockets = {}
        self.closed = threading.Event()
        self.errors = []

    def _connect(self, timeout=90):
        return closing(http.client.HTTPSConnection(*self._address, context=self._tls, timeout=timeout))

    def call(self, method, path, body=None, ignore=()):
        """The response's object, or None if its status is in `ignore`. PATCH is a JSON merge patch."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with self._connect() as connection:
            connection.request(method, path, body and json.dumps(body), {"Content-Type": kind})
            response = connection.getresponse()
            text = response.read()
        if response.status in ignore:
            return None
        if response.status >= 300:
            raise APIError(response.status, f"{method} {path}: {text.decode()}")
        return json.loads(text)

    def spawn(self, function, *arguments):
        def guarded():
            try:
                function(*arguments)
            except Exception:
                if not self.closed.is_set():
                    self.errors.append(traceback.format_exc())

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        self._threads.append(thread)
        return thread

    def watch(self, path, on_change=lambda item: None):
        """A live dictionary of a collection by namespace and name. `on_change` also gets deleted objects."""
        cache = {}

        def update(item, exists=True):
            if exists:
                cache[key(item)] = item
            else:
                cache.pop(key(item), None)
            on_change(item)

        def follow():
            listing = self.call("GET", path)
            listed = {key(item) for item in listing["items"]}
            for item in [item for name, item in cache.items() if name not in listed]:
                update(item, exists=False)
            for item in listing["items"]:
                update(item)
            with self._connect(timeout=None) as connection:
                connection.request(
                    "GET", f"{path}?watch=1&resourceVersion={listing['metadata']['resourceVersion']}"
                )
                self._watch_sockets[path] = connection.sock
                for event in map(json.loads, [] if self.closed.is_set() else connection.getresponse()):
                    if event["type"] == "ERROR":
                        return
                    update(event["object"], exists=event["type"] != "DELETED")

        def keep_following():
            while not self.closed.wait(0.05):
                with suppress(*HTTP_ERRORS):
                    follow()

        self.spawn(keep_following)
        return cache

    def close(self):
        self.closed.set()
        for connection in list(self._watch_sockets.values()):
            with suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)
        for thread in self._threads:
            thread.join(30)


def key(item):
    return item["metadata"].get("namespace"), item["metadata"]["name"]
