"""The decisions of the Ansible role, which need neither Ansible nor hosts."""

import json
import re
import runpy
from base64 import b64encode

import pytest

from harness import MARTLET, ROOT, run

ROLE = ROOT / "Deploy/ansible/roles/martlet"
FILTERS = runpy.run_path(str(ROLE / "filter_plugins/martlet.py"))
survey, plan, turns = (FILTERS[name] for name in ("survey", "plan", "turns"))
NAMES = ["n1", "n2", "n3"]
CA = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
HEALTH = json.dumps({"nodes": [{"name": name, "id": f"0a{name[1]}"} for name in NAMES]})
GIVEN = {"address": None, "certs": "c", "group": "g", "settings": {}, "canary_seconds": 0}
GIVEN |= {"wait_seconds": "600", "security": ""}


def host(number, member="", resp_in_use=False, **files):
    keys = ("live", "good", "ca", "releases")
    state = {key: b64encode(files.get(key, "").encode()).decode() for key in keys}
    output = json.dumps(state | {"id": member, "running": member != "", "resp_in_use": resp_in_use})
    inspection = {"stdout": f"Welcome\r\n{output}\r\n"}
    return {"ansible_host": f"10.0.0.{number}", "martlet_inspection": inspection, "martlet_given": GIVEN}


def at(address):
    return {"martlet_address": address, "martlet_given": GIVEN | {"address": address}}


@pytest.fixture
def hosts(tmp_path):
    """A healthy cluster on the release `old`, with its CAs in `tmp_path`."""
    for file in FILTERS["CA_FILES"]:
        (tmp_path / file).write_text(CA)
    blank = survey({name: host(name[1]) for name in NAMES}, NAMES, NAMES, tmp_path)
    found = {}
    for name in NAMES:
        settings = plan(blank, name, "", "old", {})["settings"]
        found[name] = host(name[1], f"a{name[1]}", live=settings, good=settings, ca=CA)
    (tmp_path / "founded").write_text("# security: password\n")
    return found


def decide(hosts, certs, name, release="old", settings=None):
    cluster = survey(hosts, list(hosts), list(hosts), certs)
    return cluster if cluster["problem"] else plan(cluster, name, HEALTH, release, settings or {})


def test_a_cluster_is_founded_only_once_and_by_every_host(hosts, tmp_path):
    blank = {name: host(name[1]) for name in NAMES}
    assert survey(blank, NAMES, NAMES, tmp_path / "new")["founding"]
    assert "needs n3 too" in survey(blank, NAMES, NAMES[:2], tmp_path / "new")["problem"]
    assert "at least three" in survey(blank, NAMES[:2], NAMES[:2], tmp_path / "new")["problem"]
    assert not survey(blank, NAMES, NAMES, tmp_path)["founding"]
    (tmp_path / "founded").unlink()
    assert not survey(blank | {"n3": hosts["n3"]}, NAMES, NAMES, tmp_path)["founding"]


def test_mistakes_are_refused(hosts, tmp_path):
    def problem(changes, name="n1", certs=tmp_path, **options):
        return decide(hosts | changes, certs, name, **options)["problem"]

    assert problem({}) == ""
    assert "Mount its volume" in problem({"n1": host(1)})
    assert "adopts no node" in problem({"n1": host(1, "a1", live="name: n1\n")})
    assert "same address" in problem({"n4": host(1)})
    assert "not an IP address" in problem({"n4": host(4) | at("n4.example.org")})
    assert "changes no name or address" in problem({"n1": hosts["n1"] | at("10.0.0.9")})
    assert "Remove data-dir, join" in problem({}, settings={"data_dir": "/srv", "join": "10.0.0.2:2380"})
    assert "Set martlet_certs" in problem({}, certs=tmp_path / "lost")
    (tmp_path / "peer-ca.pem").write_text(CA + CA.replace("AAAA", "BBBB"))
    assert problem({}) == ""
    (tmp_path / "peer-ca.pem").write_text(CA.replace("AAAA", "BBBB"))
    assert "is not the CA of n1" in problem({})


def test_an_upgrade_holds_the_feature_level_and_resumes_at_the_unfinished_node(hosts, tmp_path):
    old, new = (decide(hosts, tmp_path, "n3", release) for release in ("old", "new"))
    assert (old["action"], new["action"]) == ("keep", "restart")
    assert "hold-feature-level" not in old["settings"] and "hold-feature-level: true" in new["settings"]
    hosts = {"n4": host(4)} | hosts | {"n3": host(3, "a3", live=new["settings"], good=old["settings"])}
    plans = {name: {"martlet_plan": decide(hosts, tmp_path, name, "new")} for name in hosts}
    assert turns(plans, list(hosts)) == ["n3", "n1", "n2", "n4"]
    assert decide(hosts, tmp_path, "n3", "old")["action"] == "restart"


def test_the_redis_port_is_served_unless_another_program_has_it(hosts, tmp_path):
    def planned(name, changes, **settings):
        return decide(hosts | changes, tmp_path, name, settings=settings)["settings"]

    own = planned("n1", {})
    assert 'resp: "10.0.0.1:6379"' in own
    assert planned("n1", {"n1": host(1, "a1", resp_in_use=True, live=own, good=own, ca=CA)}) == own
    assert "resp" not in planned("n4", {"n4": host(4, resp_in_use=True)})
    assert 'resp: "10.0.0.4:7000"' in planned("n4", {"n4": host(4, resp_in_use=True)}, resp="10.0.0.4:7000")
    assert "6379" not in planned("n1", {}, listeners=[{"protocol": "resp", "address": "10.0.0.1:7000"}])


def test_the_node_reads_the_settings(hosts, tmp_path):
    listener = {"protocol": "kafka", "name": "sasl", "address": "10.0.0.4:9093", "tls": True}
    settings = {"rack": 'zone "é": #1', "max-txn-ops": 256, "listeners": [listener]}
    settings["listener"] = "protocol=resp,address=10.0.0.4:6379"
    hosts["n4"] = host(4) | at("fd00::4")
    (tmp_path / "settings").write_text(decide(hosts, tmp_path, "n4", settings=settings)["settings"])
    shown = run(MARTLET, "config", "show", "--config", tmp_path / "settings").stdout
    for text in (settings["rack"], "[fd00::4]:8443", "10.0.0.4:9093", "10.0.0.4:6379", "10.0.0.3:2380"):
        assert text in shown


@pytest.mark.parametrize("key", GIVEN)
def test_a_variable_that_cannot_be_applied_is_refused(hosts, tmp_path, key):
    hosts["n2"]["martlet_given"] = GIVEN | {key: "5m"}
    assert f"martlet_{key}" in decide(hosts, tmp_path, "n1")["problem"]


def test_another_installation_is_refused_even_without_data(hosts, tmp_path):
    def problem(**files):
        return decide(hosts | {"n4": host(4, **files)}, tmp_path, "n4")["problem"]

    assert "adopts no node" in problem(live="data-dir: /srv/martlet\n")
    unmounted = "# release: old\nname: n4\npeer: 10.0.0.4:2380\n"
    assert "is not the CA of n4" in problem(live=unmounted, good=unmounted, ca=CA.replace("AAAA", "BBBB"))


def test_only_the_roles_old_releases_are_deleted(tmp_path):
    script = (ROLE / "files/martlet-node").read_text()
    for folder in ("/etc/martlet", "/opt/martlet", "/var/lib/martlet"):
        script = script.replace(folder, f"{tmp_path}{folder}")
        (tmp_path / folder[1:]).mkdir(parents=True)
    opt, old, new = tmp_path / "opt/martlet", "a" * 64, "b" * 64
    kept = {"keys", old, f".releases/{old}.saved", f".releases/{new}"}
    everything = kept | {f".releases/{old}"}
    for folder in everything:
        (opt / folder).mkdir(parents=True)
        (opt / folder / "install").touch()
    for settings, left in (("name: n1\n", everything), (f"# release: {new}\n", kept)):
        (tmp_path / "etc/martlet/martlet.yaml").write_text(settings)
        run("bash", "-c", script, "martlet-node", "commit", check=left is kept)
        assert {str(file.parent.relative_to(opt)) for file in opt.rglob("install")} == left


def test_a_cluster_keeps_its_security(hosts, tmp_path):
    def asking(security, hosts):
        return {
            name: each | {"martlet_given": GIVEN | {"security": security}} for name, each in hosts.items()
        }

    current = decide(hosts, tmp_path, "n1")["settings"]
    assert "initial-admin-password-file" in current and "client-ca-file" not in current
    assert "does not change" in decide(asking("none", hosts), tmp_path, "n1")["problem"]

    # As the role of 0.2.0 left them, whose clients all need a certificate.
    old = re.sub("(# security|ca-dir|initial-admin).*\n", "", current)
    old += 'peer-cert-file: "/peer.pem"\npeer-key-file: "/peer.key"\npeer-verify-member-id: true\n'
    hosts = {"n1": host(1, "a1", live=old, good=old, ca=CA), "n4": host(4)}
    (tmp_path / "founded").write_text("n1=10.0.0.1:2380\n")
    upgraded = decide(hosts, tmp_path, "n1", "new")["settings"]
    joining = plan(survey(hosts, list(hosts), ["n4"], tmp_path), "n4", HEALTH, "new", {})["settings"]
    for settings in (upgraded, joining):
        assert "client-ca-file" in settings and "initial-admin" not in settings
    assert "/peer.pem" in upgraded and "peer-verify-member-id" not in upgraded
    hosts["n1"] = host(1, "a1", live=upgraded, good=upgraded, ca=CA)
    assert "/peer.pem" not in decide(hosts, tmp_path, "n1", "new")["settings"]
    assert "does not change" in decide(asking("password", hosts), tmp_path, "n1")["problem"]

    blank = survey(asking("none", {name: host(name[1]) for name in NAMES}), NAMES, NAMES, tmp_path / "new")
    settings = plan(blank, "n1", "", "new", {})["settings"]
    assert 'allow-anonymous: "all"' in settings and not re.search("ca-dir|initial-admin|8443", settings)


def test_changed_cas_are_rolled_out_like_a_setting(hosts, tmp_path):
    before = decide(hosts, tmp_path, "n1")
    (tmp_path / "client-ca.pem").write_text(CA + CA.replace("AAAA", "BBBB"))
    after = decide(hosts, tmp_path, "n1")
    assert (before["action"], after["action"]) == ("keep", "restart") and before["ca_dir"] != after["ca_dir"]
    (tmp_path / "peer-ca.key").unlink()
    assert "lacks peer-ca.key" in decide(hosts, tmp_path, "n1")["problem"]


def test_only_new_stores_are_tested(hosts, tmp_path):
    settings = {"backup-store": "/mnt/b", "object-store": "s3://data", "object-store-region": "r"}
    new = decide(hosts, tmp_path, "n1", settings=settings)
    bucket = ["--object-store=s3://data", "--object-store-region=r"]
    assert new["stores"] == [["--object-store=/mnt/b"], bucket]
    as_url = settings | {"backup-store": "file:///mnt/b", "object-store-endpoint": "https://s3.test"}
    assert decide(hosts, tmp_path, "n1", settings=as_url)["stores"][0] == ["--object-store=file:///mnt/b"]
    hosts["n1"] = host(1, "a1", live=new["settings"], good=new["settings"])
    assert decide(hosts, tmp_path, "n1", "new", settings)["stores"] == []
