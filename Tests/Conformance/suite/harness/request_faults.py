"""Replies with which a `FaultProxy` fails requests to S3 and Vault, and a small Vault to put behind it."""

import json
import re
import threading
from collections.abc import Callable
from typing import Any, NamedTuple


class Fault(NamedTuple):
    """`mode` is a mode of `FaultProxy`, and `applies(method, path)` selects the requests that can have it."""

    mode: Any
    applies: Callable = lambda method, path: True


def _s3_error(status, code):
    return Fault((status, {}, f"<Error><Code>{code}</Code><Message>injected</Message></Error>".encode()))


def _vault_error(status, headers=None):
    return Fault((status, headers or {}, b'{"errors":["injected"]}'))


def _is_listing(method, path):
    return "list-type=2" in path


def _first_half(body):
    return body[: len(body) // 2]


def listing_of(count):
    """A valid listing that claims to be complete, with the first `count(total)` of its objects."""

    def shorten(body):
        entries = re.findall(rb"<Contents>.*?</Contents>", body, re.S)
        head = b"<ListBucketResult><IsTruncated>false</IsTruncated>"
        encoding = re.findall(rb"<EncodingType>\w+</EncodingType>", body)
        return b"".join([head, *encoding, *entries[: count(len(entries))], b"</ListBucketResult>"])

    return Fault(shorten, _is_listing)


_CONNECTION = {name: Fault(name) for name in ("refuse", "reset", "cut", "lose")}

# After one of these the same request succeeds, so no operation may fail.
TRANSIENT = {
    "s3": _CONNECTION
    | {
        "InternalError": _s3_error(500, "InternalError"),
        "SlowDown": _s3_error(503, "SlowDown"),
        "OperationAborted": _s3_error(409, "OperationAborted"),
        "ConditionalRequestConflict": _s3_error(409, "ConditionalRequestConflict"),
        "RequestTimeout": _s3_error(400, "RequestTimeout"),
        "error-in-200": _s3_error(200, "InternalError"),
        "NoSuchKey-in-503": _s3_error(503, "NoSuchKey"),
        "429": Fault((429, {}, b"")),
        "bad-gateway": Fault((502, {}, b"<html><body>Bad Gateway</body></html>")),
        "half-listing": Fault(_first_half, _is_listing),
    },
    "vault": _CONNECTION
    | {str(status): _vault_error(status) for status in (412, 429, 472, 473, 500, 502, 503, 504)}
    | {
        "redirect": _vault_error(307, {"Location": "http://127.0.0.1:1/"}),
        "half-body": Fault(_first_half),
    },
}

# These are final or wrong, so an operation may fail, but must lose nothing.
FINAL = {
    "s3": {
        "AccessDenied": _s3_error(403, "AccessDenied"),
        "NoSuchKey": _s3_error(404, "NoSuchKey"),
        "empty-listing": listing_of(lambda total: 0),
        "short-listing": listing_of(lambda total: (total + 1) // 2),
    },
    "vault": {str(status): _vault_error(status) for status in (400, 403, 404)},
}


class Plan:
    """A `FaultProxy` mode that counts the requests that can have `fault`, and gives it to the `number`th.

    If it `is_persistent`, all later ones fail too. Without a number, it fails the first attempt of every
    request.
    """

    def __init__(self, fault, number=None, is_persistent=False):
        self.fault, self.number, self._is_persistent = fault, number, is_persistent
        self.count, self.failed = 0, []
        self._retried, self._lock = set(), threading.Lock()

    def __call__(self, method, path):
        request = (method, path)
        if not self.fault.applies(*request):
            return "pass"
        with self._lock:
            self.count += 1
            if self.number is None:
                self._retried ^= {request}
                fails = request in self._retried
            else:
                fails = self.count == self.number or (self._is_persistent and bool(self.failed))
            if not fails:
                return "pass"
            self.failed.append(request)
        return self.fault.mode


def transit_engine(request):
    """Answers a `MockServer`'s requests as Vault does with AppRole and a transit key."""
    if request.path.endswith("/sys/health"):
        return 200, {"sealed": False}
    if request.path.endswith("/login"):
        return 200, {"auth": {"client_token": "token"}}
    if request.headers["X-Vault-Token"] != "token":
        return 403, {"errors": ["permission denied"]}
    given = json.loads(request.body)
    if "plaintext" in given:
        return 200, {"data": {"ciphertext": "vault:v1:" + given["plaintext"][::-1]}}
    return 200, {"data": {"plaintext": given["ciphertext"].removeprefix("vault:v1:")[::-1]}}
