"""A secured cluster that serves its service catalogue by DNS, and clients of that catalogue."""

import re
import struct
from types import SimpleNamespace

from ports import free_port

from .admin import with_admin_api
from .system import Process, run

ZONE = "martlet.internal"


def with_dns(cluster):
    """Start a stopped, secured cluster with the admin API and a port `dns`. Returns its `Tenants`."""
    for node in cluster.nodes:
        node.ports["dns"] = free_port()
        node.flags += ["--dns", f"127.0.0.1:{node.ports['dns']}"]
    return with_admin_api(cluster)


def service_command(account, *words):
    """`martlet service`, with every node as an endpoint; those that are down come first."""
    nodes = sorted(account.cluster.nodes, key=lambda node: node.is_running)
    flags = account.connection_flags("http-tls")
    flags[flags.index("--endpoints") + 1] = ",".join(account.address("http-tls", node) for node in nodes)
    end = words.index("--") if "--" in words else len(words)
    return [account.cluster.binary, "service", *words[:end], *flags, *words[end:]]


def service(account, *words, **options):
    return run(*service_command(account, *words), env=account.env, **options)


def service_process(account, log, *words, **options):
    return Process(service_command(account, *words), log, account.env, **options)


def dig(node, name, kind="A", *options):
    """What dig reports for a name in the zone, or an absolute one. Records are (type, data), sorted."""
    name = name if name.endswith(".") else f"{name}.{ZONE}."
    server = ["@127.0.0.1", "-p", node.ports["dns"], "+time=20"]
    text = run("dig", "-r", *server, *options, "-q", name, "-t", kind).stdout
    assert "malformed" not in text and "extra bytes" not in text, text

    def records(section):
        found = re.search(rf";; {section} SECTION:\n(.*?)\n\n", text, re.S)
        return sorted(tuple(line.split(None, 4)[3:]) for line in (found[1].splitlines() if found else []))

    return SimpleNamespace(
        status=re.search(r"status: (\w+)", text)[1],
        flags=re.search(r";; flags:([\w ]*);", text)[1].split(),
        size=int(re.search(r"rcvd: (\d+)", text)[1]),
        answer=records("ANSWER"),
        authority=records("AUTHORITY"),
        additional=records("ADDITIONAL"),
    )


def dns_query(name, number=1):
    """The bytes of an A query for a name in the zone."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in f"{name}.{ZONE}.".split("."))
    return struct.pack(">6H", number, 0, 1, 0, 0, 0) + labels + struct.pack(">2H", 1, 1)


def answer_count(response):
    return struct.unpack_from(">H", response, 6)[0]
