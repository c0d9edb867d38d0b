"""Rows of test_budgets.py for the cluster's metadata."""

from contextlib import contextmanager

from confluent_kafka.admin import NewTopic

from harness.batch_admin import add_users, bulky_topic, errors, read_acl


@contextmanager
def users(site):
    with site.hog.raw_kafka() as kafka:
        batches = ([f"u{batch}-{index}" for index in range(100)] for batch in range(50))
        assert any(b"share of the cluster's users" in add_users(kafka, names) for names in batches)
    yield lambda: site.other.cli("user", "create", "late", "--iterations", "4096", input="a-password\n")


def filling(resource, method, make, size, batches, error=None):
    """A row that sends batches of `size` items, each made from a name, until the share is reached."""

    @contextmanager
    def row(site):
        def fill(batch):
            return "".join(errors(site.hog, method, [make(f"n{batch}-{index}") for index in range(size)]))

        def check():
            assert not errors(site.other, method, [make(resource.replace(" ", "-"))])

        assert any((error or f"share of the cluster's {resource}") in fill(batch) for batch in range(batches))
        yield check

    return row


ROWS = {
    "users": users,
    "acl-bytes": filling(
        "bytes of ACLs",
        "create_acls",
        lambda name: read_acl(name.ljust(512, "x"), "GROUP", "b" * 255),
        500,
        20,
    ),
    "topic-setting-bytes": filling("bytes of topic settings", "create_topics", bulky_topic, 10, 30),
    "replicas": filling("replicas", "create_topics", lambda name: NewTopic(name, 50, 1), 4, 100),
}
