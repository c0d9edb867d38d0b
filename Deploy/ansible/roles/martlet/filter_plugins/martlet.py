"""The role's decisions: whether to found a cluster, each node's settings, and the order of restarts."""

import json
import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from hashlib import sha256
from ipaddress import ip_address
from pathlib import Path
from typing import Any

Record = Mapping[str, Any]

HEADER = "# release: "
CA_FILES = ("peer-ca.pem", "peer-ca.key", "client-ca.pem", "client-ca.key")
PEER_FILES = ("peer-cert-file", "peer-key-file")
PASSWORD = "initial-admin-password-file"
# With the role's own, the settings that `martlet_settings` may not have.
RESERVED = {"cluster", "cluster-token", "config", "dev", "force-new-cluster", "join", "marker-file", PASSWORD}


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
        records = [file.read_text() for file in Path(certs).glob("founded")]
        founding = not records and not any(host["good"] for host in hosts.values())
        records += [host["live"] for host in hosts.values() if host["has_data"] or host["good"]]
        security = _security(records, hostvars[batch[0]]["martlet_given"]["security"])
        if founding:
            _check_founding(group, hosts, founders)
        elif missing := [file for file in CA_FILES if not Path(certs, file).exists()]:
            raise Refusal(f"{certs} lacks {', '.join(missing)}. Set martlet_certs to this cluster's CAs.")
    except Refusal as refusal:
        return {"problem": str(refusal)}
    return {
        "problem": "",
        "founding": founding,
        "founders": founders,
        "security": security,
        "certs": str(certs),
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
    for key in ("certs", "group", "security"):
        if given[key] != first[key]:
            raise Refusal(f"martlet_{key} must be the same for all hosts, but {name} has {given[key]}.")
    for key in ("canary_seconds", "wait_seconds"):
        if not str(given[key]).isdecimal():
            raise Refusal(f"martlet_{key} of {name} must be a whole number, not '{given[key]}'.")
    if not isinstance(given["settings"], Mapping):
        raise Refusal(f"martlet_settings of {name} must be a mapping, such as {{rack: a}}.")


def _security(records: list[str], wanted: str) -> str:
    """How clients log in. A cluster keeps what its `records` say; one that says nothing uses certificates."""
    if wanted not in ("", "password", "certificate", "none"):
        raise Refusal(f"martlet_security must be password, certificate or none, not '{wanted}'.")
    found = {"".join(re.findall(r"^# security: (\w+)", record, re.M)) or "certificate" for record in records}
    if len(modes := found | {wanted} - {""}) > 1:
        raise Refusal(
            f"The role does not change a cluster's security, which is {' and '.join(sorted(found))}. "
            "Remove martlet_security, and set martlet_certs to this cluster's directory."
        )
    return modes.pop() if modes else "password"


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
    files = {key: b64decode(host[key]).decode() for key in ("live", "good", "ca")}
    return {**host, **files, "has_data": host["id"] != ""}


def _parse(settings: str) -> dict[str, Any]:
    """The top-level values of a settings file, in which a person may have removed the quotes."""
    return {key: value.strip("\"' ") for key, value in re.findall(r"^([\w-]+): (.*)", settings, re.M)}


def _certificates(pem: str) -> set[str]:
    return set(re.findall("BEGINCERTIFICATE-+([^-]+)", "".join(pem.split())))


def _check_host(name: str, host: Record, address: str, certs: Path) -> None:
    is_used = host["has_data"] or host["running"] or host["live"]
    if is_used and not host["live"].startswith(HEADER):
        raise Refusal(
            f"{name} has the data, service or settings of another installation. The role adopts no "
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
    ca = certs / "peer-ca.pem"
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
        if host["has_data"] and "\n# security: " not in host["live"]:
            raise Refusal(f"{name} was started by an earlier role. Finish the cluster with that one first.")


def plan(cluster: Record, name: str, health: str, release: str, extra: Record) -> Record:
    """One node's action (found, join, restart or keep) and settings. `health` is the cluster's report."""
    host, addresses = cluster["hosts"][name], cluster["addresses"]
    members = {node["id"].lstrip("0"): node["name"] for node in json.loads(health)["nodes"]} if health else {}
    live = _parse(host["live"])
    try:
        if cluster["founding"]:
            membership = {"cluster": cluster["founders"]}
            if cluster["security"] != "none":
                membership[PASSWORD] = "/etc/martlet/initial-admin.txt"
        elif host["id"] in members:
            membership = {key: live[key] for key in ("cluster", "join", PASSWORD) if key in live}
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
        own = {"name": name, **membership, **_secured(cluster, live)}
        settings = _settings(own, addresses[name], release, cluster["security"], good, extra)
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
        "ca_dir": own.get("ca-dir", ""),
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


def _secured(cluster: Record, live: Record) -> Record:
    """The settings for TLS and logins."""
    if cluster["security"] == "none":
        return {"allow-anonymous": "all"}
    # Other CAs get another folder, so they are tried on one node at a time, and rolled back like a setting.
    files = [Path(cluster["certs"], name) for name in CA_FILES]
    folder = (
        "/etc/martlet/ca-" + sha256(b"".join(f.read_bytes() for f in files if f.exists())).hexdigest()[:16]
    )
    settings = {"ca-dir": folder}
    if cluster["security"] == "certificate":
        settings["client-ca-file"] = f"{folder}/client-ca.pem"
    # Nodes that an earlier role set up reject a certificate without a member ID, so theirs stay until no
    # node checks that: for one more run.
    checks = [_parse(host["live"]).get("peer-verify-member-id") for host in cluster["hosts"].values()]
    if any(checks) or len(checks) < len(cluster["addresses"]):
        settings |= {key: live[key] for key in PEER_FILES if key in live}
    return settings


def _settings(own: Record, address: str, release: str, security: str, good: str, extra: Record) -> str:
    ports = {"etcd": 2379, "peer": 2380, "kafka": 9092, "http": 8080}
    settings = {**own, "data-dir": "/var/lib/martlet"} | {key: _at(address, n) for key, n in ports.items()}
    extra = {key.replace("_", "-"): value for key, value in extra.items()}
    if taken := sorted(extra.keys() & (settings.keys() | RESERVED)):
        raise Refusal(f"Remove {', '.join(taken)} from martlet_settings: the role decides that.")
    # Not on a new node, where the hold would prevent creating the admin.
    if good and (not good.startswith(HEADER + release) or _parse(good).get("hold-feature-level") == "true"):
        settings["hold-feature-level"] = True
    listeners = [{"protocol": "http", "name": "admin", "address": _at(address, 8443), "tls": "on"}]
    if security == "none":
        listeners = []
    for key in ("listener", "listeners"):
        value = extra.pop(key, [])
        listeners += value if isinstance(value, list) else [value]
    settings |= extra | ({"listeners": listeners} if listeners else {})
    lines = (f"{key}: {json.dumps(value, ensure_ascii=False)}\n" for key, value in sorted(settings.items()))
    return f"{HEADER}{release}\n# security: {security}\n# Ansible overwrites this file.\n{''.join(lines)}"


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


def in_sync(health: str, name: str) -> bool:
    """Whether the report has the node up, and missing from no group. Other nodes may be down."""
    report = json.loads(health or "{}")
    is_up = any(node["name"] == name and node["state"] == "up" for node in report.get("nodes", []))
    return is_up and all(name not in group.get("missing", []) for group in report["unhealthy_groups"])


class FilterModule:
    def filters(self) -> dict[str, Callable[..., Any]]:
        filters = (survey, plan, turns, in_sync)
        return {f"martlet_{each.__name__}": each for each in filters}
