"""The row of test_budgets.py for the memory of keys."""

from contextlib import contextmanager

from test_key_memory import LARGE, fill, free


@contextmanager
def keys(site):
    def write_as_other():
        with site.other.etcd() as other:
            other.put(LARGE, b"v")
            free(other)

    with site.hog.etcd() as client:
        assert fill(client) > 0
    yield write_as_other


ROWS = {"keys": keys}
