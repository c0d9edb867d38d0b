"""The role's decisions: whether to found a cluster, each node's settings, and the order of restarts."""

import json
import re
import ssl
from base64 import b64decode
from collections.abc import Callable, Mapping
from contextlib import suppress
from hashlib import sha256
from ipaddress import ip_address
from pathlib import Path
from typing import Any

Record = Mapping[str, Any]

HEADER = "# release: "
TLS = "/etc/martlet/tls"
TLS_FILES = ("peer-ca.pem", "client-ca.pem", "peer.key", "peer.pem", "server.key", "server.pem")
# With the role's own, the settings that `martlet_settings` may not have.
RESERVED = {"cluster", "cluster-token", "config", "dev", "force-new-cluster", "join", "marker-file"}


class Refusal(Exception):
    """The reason why a run must not go on, and the fix."""


def survey(hostvars: Record, group: list[str], batch: list[str], certs: str) -> Record:
    """What the inventory's `group` and the reachable hosts in `batch` say about the cluster."""
    try:
        for name in batch:
            _check_variables(name, hostvars[name], hostvars[batch[0]]["martlet_given"])
        addresses = {name: _address(name, hostvars[name]) for name in group}
        if len(set(addresses.values())) < len(addresses):
            raise Refusal(f"Two hosts have the same address: {addresses}.")
        hosts = {name: _host(hostvars[name]["martlet_inspection"]["stdout"]) for name in batch}
        for name, host in hosts.items():
            if name not in addresses:
                raise Refusal(f"{name} is not in the inventory group that martlet_group names.")
            _check_host(name, host, addresses[name], Path(certs))
        founders = ",".join(f"{name}={_at(addresses[name], 2380)}" for name in sorted(group))
        founding = not Path(certs, "founded").exists() and not any(host["good"] for host in hosts.values())
        if founding:
            _check_founding(group, hosts, founders)
    except Refusal as refusal:
        return {"problem": str(refusal)}
    return {
        "problem": "",
        "founding": founding,
        "founders": founders,
        "hosts": hosts,
        "addresses": addresses,
        "endpoints": ",".join(_at(address, 2379) for address in addresses.values()),
    }


def _check_variables(name: str, variables: Record, first: Record) -> None:
    given = variables["martlet_given"]
    if given["address"] != variables.get("martlet_address"):
        raise Refusal(
            f"Move martlet_address of {name} from the play or role to the inventory: "
            "a run also needs the addresses of the hosts that it leaves out."
        )
    for key in ("certs", "group"):
        if given[key] != first[key]:
            raise Refusal(f"martlet_{key} must be the same for all hosts, but {name} has {given[key]}.")
    for key in ("canary_seconds", "wait_seconds"):
        if not str(given[key]).isdecimal():
            raise Refusal(f"martlet_{key} of {name} must be a whole number, not '{given[key]}'.")
    if not isinstance(given["settings"], Mapping):
        raise Refusal(f"martlet_settings of {name} must be a mapping, such as {{rack: a}}.")


def _address(name: str, variables: Record) -> str:
    address = variables.get("martlet_address") or variables.get("ansible_host") or name
    try:
        return str(ip_address(str(address).strip()))
    except ValueError:
        raise Refusal(f"'{address}' is not an IP address. Set martlet_address for {name}.") from None


def _at(address: str, port: int) -> str:
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def _host(output: str) -> Record:
    """Decodes `martlet-node inspect`, whose terminal may also have the output of a login script."""
    host = json.loads(output[output.rindex("{") : output.rindex("}") + 1])
    files = {key: b64decode(host[key]).decode() for key in ("live", "good", "ca", "client_ca", "tls")}
    return {**host, **files, "has_data": host["id"] != ""}


def _parse(settings: str) -> dict[str, Any]:
    """The top-level values of a settings file, in which a person may have removed the quotes."""
    return {key: value.strip("\"' ") for key, value in re.findall(r"^([\w-]+): (.*)", settings, re.M)}


def _certificates(pem: str) -> set[str]:
    return set(re.findall("BEGINCERTIFICATE-+([^-]+)", "".join(pem.split())))


def _check_host(name: str, host: Record, address: str, certs: Path) -> None:
    # The role unpacks a release before it copies any key.
    has_other_keys = not host["releases"] and any(f"{TLS}/{file}\n" in host["tls"] for file in TLS_FILES)
    is_used = host["has_data"] or host["running"] or host["live"] or has_other_keys
    if is_used and not host["live"].startswith(HEADER):
        raise Refusal(
            f"{name} has the data, service, settings or keys of another installation. The role adopts no "
            "node. If that one is unused, stop it and move its files from /etc/martlet and /var/lib/martlet."
        )
    # A node whose volume is not mounted still belongs to its cluster.
    if not host["has_data"] and not host["good"]:
        return
    live = _parse(host["live"])
    if (live.get("name"), live.get("peer")) != (name, _at(address, 2380)):
        raise Refusal(
            f"The node on {name} is {live.get('name')} at {live.get('peer')}. "
            "The role changes no name or address, so correct the inventory, or start over as in "
            "docs/operations/ansible.md. "
            "To reuse the host of a removed node, empty its /etc/martlet and /var/lib/martlet."
        )
    # While a CA is rotated, one of the files has both the old and the new one.
    ca = certs / "nodes" / name / "peer-ca.pem"
    if not ca.exists() or (host["ca"] and not _certificates(ca.read_text()) & _certificates(host["ca"])):
        raise Refusal(f"{ca} is not the CA of {name}. Set martlet_certs to this cluster's directory.")


def _check_founding(group: list[str], hosts: Record, founders: str) -> None:
    if absent := sorted(set(group) - set(hosts)):
        raise Refusal(
            f"No cluster is known, and founding one needs {', '.join(absent)} too. Make every host "
            "reachable, and run without --limit. If the cluster exists, set martlet_certs to its directory."
        )
    if len(group) < 3:
        raise Refusal("A cluster needs at least three hosts, or it cannot spare one for a restart.")
    for name, host in hosts.items():
        if host["has_data"] and (started := _parse(host["live"]).get("cluster")) != founders:
            raise Refusal(f"{name} was started with the founders {started}. Finish with those hosts first.")


def plan(cluster: Record, name: str, health: str, release: str, extra: Record) -> Record:
    """One node's action (found, join, restart or keep) and settings. `health` is the cluster's report."""
    host, addresses = cluster["hosts"][name], cluster["addresses"]
    members = {node["id"].lstrip("0"): node["name"] for node in json.loads(health)["nodes"]} if health else {}
    live = _parse(host["live"])
    try:
        if cluster["founding"]:
            membership = {"cluster": cluster["founders"]}
        elif host["id"] in members:
            membership = {key: live[key] for key in ("cluster", "join") if key in live}
        elif host["has_data"]:
            raise Refusal(
                f"The cluster does not list the node on {name}. If it was removed, take the host out of "
                "the inventory, or empty its /var/lib/martlet. Otherwise, start the other nodes first."
            )
        elif name in members.values():
            raise Refusal(
                f"{name} is a member, but /var/lib/martlet has no data. Mount its volume. If the data is "
                f"lost, run 'martlet cluster remove {name}', and it joins as a new member in the next run."
            )
        else:
            seeds = [_at(address, 2380) for other, address in addresses.items() if other in members.values()]
            membership = {"join": ",".join(seeds)}
        good = host["good"] if host["has_data"] else ""
        extra = {**_redis_port(host, addresses[name], extra), **extra}
        settings = _settings(name, addresses[name], membership, release, good, extra)
    except Refusal as refusal:
        return {"problem": str(refusal)}
    if cluster["founding"]:
        action = "found"
    elif "join" in membership and not good:
        action = "join"
    else:
        action = "keep" if settings == host["live"] == good else "restart"
    return {
        "problem": "",
        "action": action,
        "settings": settings,
        "peer": _at(addresses[name], 2380),
        "stores": [store for store in _stores(settings) if store not in _stores(good)],
        "is_suspect": not host["running"] or host["live"] != good,
        # The report names a member by its ID until it has started.
        "unstarted": [member for member, label in members.items() if label.lstrip("0") == member],
    }


def _redis_port(host: Record, address: str, extra: Record) -> Record:
    """The default `resp` setting; none if a listener replaces it, or another program has the port."""
    listeners = json.dumps([extra.get("listener"), extra.get("listeners")])
    is_replaced = re.search(r'protocol(=|": ")resp\b', listeners)
    is_taken = host["resp_in_use"] and not _parse(host["live"]).get("resp", "").endswith(":6379")
    return {} if is_replaced or is_taken else {"resp": _at(address, 6379)}


def _settings(name: str, address: str, membership: Record, release: str, good: str, extra: Record) -> str:
    ports = {"etcd": 2379, "peer": 2380, "kafka": 9092, "http": 8080}
    settings: dict[str, Any] = {
        "name": name,
        "data-dir": "/var/lib/martlet",
        **membership,
        **{key: _at(address, port) for key, port in ports.items()},
        "cert-file": f"{TLS}/server.pem",
        "key-file": f"{TLS}/server.key",
        "client-ca-file": f"{TLS}/client-ca.pem",
        "peer-cert-file": f"{TLS}/peer.pem",
        "peer-key-file": f"{TLS}/peer.key",
        "peer-ca-file": f"{TLS}/peer-ca.pem",
        "peer-verify-member-id": True,
    }
    extra = {key.replace("_", "-"): value for key, value in extra.items()}
    if taken := sorted(extra.keys() & (settings.keys() | RESERVED)):
        raise Refusal(f"Remove {', '.join(taken)} from martlet_settings: the role decides that.")
    # Not on a new node, where the hold would prevent `cluster secure`.
    if good and (not good.startswith(HEADER + release) or _parse(good).get("hold-feature-level") == "true"):
        settings["hold-feature-level"] = True
    listeners = [{"protocol": "http", "name": "admin", "address": _at(address, 8443), "tls": "on"}]
    for key in ("listener", "listeners"):
        value = extra.pop(key, [])
        listeners += value if isinstance(value, list) else [value]
    settings |= extra | {"listeners": listeners}
    lines = (f"{key}: {json.dumps(value, ensure_ascii=False)}\n" for key, value in sorted(settings.items()))
    return f"{HEADER}{release}\n# Ansible overwrites this file.\n{''.join(lines)}"


def _stores(settings: str) -> list[list[str]]:
    """The flags of `object-store check` for each store. That command rejects those of other providers."""
    values = {key: value for key, value in _parse(settings).items() if value not in ("", "null")}
    stores = []
    for store in sorted({values[key] for key in ("object-store", "backup-store") if key in values}):
        is_bucket = "://" in store and not store.lower().startswith("file:")
        keys = [key for key in values if key.startswith("object-store-") and is_bucket]
        keys = [key for key in keys if key != "object-store-region" or store.startswith("s3://")]
        stores.append([f"--object-store={store}", *(f"--{key}={values[key]}" for key in keys)])
    return stores


def turns(hostvars: Record, hosts: list[str]) -> list[str]:
    """Restarts come before joins, and begin with any node that an earlier run or a failure left behind."""
    plans = {name: hostvars[name].get("martlet_plan", {}) for name in hosts}
    waiting = [name for name in hosts if plans[name].get("action") in ("restart", "join")]
    return sorted(waiting, key=lambda name: (plans[name]["action"] == "join", not plans[name]["is_suspect"]))


def tls_problem(cluster: Record, certs: str) -> str:
    """Why the files in `certs` must not be copied, or "". Running nodes would all load them at once."""
    hosts = {name: host for name, host in cluster["hosts"].items() if host["has_data"] or cluster["founding"]}
    nodes = Path(certs, "nodes")
    try:
        # The copies are not simultaneous, so both the next and the installed CAs must accept a certificate.
        peer_cas = dict(_ca(nodes / name / "peer-ca.pem") for name in hosts)
        peer_cas |= {host["ca"]: f"{TLS}/peer-ca.pem on {name}" for name, host in hosts.items() if host["ca"]}
        for name, host in hosts.items():
            address, peer = cluster["addresses"][name], nodes / name / "peer.pem"
            client_cas = dict(_ca(folder / "client-ca.pem") for folder in (Path(certs), nodes / name))
            if host["client_ca"]:
                client_cas[host["client_ca"]] = f"{TLS}/client-ca.pem on {name}"
            for ca in client_cas.items():
                _handshake(Path(certs, "clients/admin.pem"), nodes / name / "server.pem", address, *ca)
            for ca in peer_cas.items():
                names = _handshake(peer, peer, address, *ca)["subjectAltName"]
                if host["id"] and ("URI", f"urn:martlet:member:{host['id']}") not in names:
                    raise Refusal(f"{peer} is not for this member. Issue it with --member-id {host['id']}")
    except (Refusal, OSError) as error:
        return f"No certificate was copied: {error}. See docs/operations/certificates.md."
    return ""


def _ca(file: Path) -> tuple[str, str]:
    return file.read_text(errors="replace"), str(file)


def _handshake(client: Path, server: Path, address: str, ca: str, ca_name: str) -> Record:
    """Runs mutual TLS in memory, with the keys beside the certificates. Returns the server's certificate."""

    def context(protocol: int, certificate: Path) -> ssl.SSLContext:
        result = ssl.SSLContext(protocol)
        result.verify_mode = ssl.CERT_REQUIRED
        # As in a node, an intermediate CA is a trust anchor.
        result.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        result.load_verify_locations(cadata=ca.encode("ascii", "ignore").decode())
        result.load_cert_chain(certificate, certificate.with_suffix(".key"), password="")
        return result

    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    try:
        caller = context(ssl.PROTOCOL_TLS_CLIENT, client).wrap_bio(down, up, server_hostname=address)
        listener = context(ssl.PROTOCOL_TLS_SERVER, server).wrap_bio(up, down, server_side=True)
        for end in (caller, listener) * 3:
            with suppress(ssl.SSLWantReadError):
                end.do_handshake()
        return caller.getpeercert() or {}
    except (OSError, ValueError) as error:
        raise Refusal(f"TLS from {client} to {server} at {address} fails with {ca_name}: {error}") from None


def changed_files(host: Record, folder: str) -> list[str]:
    """The TLS files that differ on the host, or that are missing in `folder`, which fails their copy."""

    def is_current(file: Path) -> bool:
        return file.exists() and f"{sha256(file.read_bytes()).hexdigest()}  {TLS}/{file.name}" in host["tls"]

    return [name for name in TLS_FILES if not is_current(Path(folder, name))]


def in_sync(health: str, name: str) -> bool:
    """Whether the report has the node up, and missing from no group. Other nodes may be down."""
    report = json.loads(health or "{}")
    is_up = any(node["name"] == name and node["state"] == "up" for node in report.get("nodes", []))
    return is_up and all(name not in group.get("missing", []) for group in report["unhealthy_groups"])


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        filters = (survey, plan, turns, tls_problem, changed_files, in_sync)
        return {f"martlet_{each.__name__}": each for each in filters}
