"""Encryption at rest, by the steps in docs/operations/encryption.md."""

import base64
import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import MARTLET, consume, find_paths, produce, run, wait_until
from harness.service_runbook import ServiceRunbook
from harness.vault import ROOT_TOKEN, VAULT, Vault
from released import unpack
from released.encrypted import CANARY, RECORDS, WRAPPING_KEY, has_snapshot_of_segments, write_records

PAGE = "docs/operations/encryption.md"
KEY_FILE = "--encryption-key-file"
TOPIC = CANARY.decode()


def files(node):
    return {path: path.read_bytes() for path in find_paths(node.data, "*") if path.is_file()}


def leaks(node, *secrets):
    """The suffixes of the files that contain the canary or one of the secrets."""
    found = files(node).items()
    return {path.suffix for path, data in found if any(secret in data for secret in (CANARY, *secrets))}


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


def new_key(path):
    path.write_text(os.urandom(32).hex())
    return path


def encryption(node, *words, **options):
    return run(MARTLET, "encryption", *words, "--data-dir", node.data, cwd=node.folder, **options)


def key_states(node):
    return [key["state"] for key in json.loads(encryption(node, "status", "-o", "json").stdout)["data_keys"]]


def refusal(node, *flags, env=None, code=1):
    """Check that a start with extra flags fails and changes nothing, and return the error."""
    before = files(node)
    done = run(*node.command, *flags, check=False, env=env, cwd=node.folder, timeout=60)
    assert done.returncode == code, done.stderr
    assert [line.split()[0] for line in done.stderr.splitlines()[-3:]] == ["error:", "cause:", "fix:"]
    assert files(node) == before
    return done.stderr


@pytest.fixture
def stored(make_cluster):
    """A stopped node on the stored encrypted directory, with no key in its flags."""
    cluster = make_cluster(1, start=False)
    unpack("encrypted", cluster.folder)
    node = cluster.nodes[0]
    for path in node.folder.rglob("*"):
        os.chown(path, os.geteuid(), os.getegid())
    node.env["MARTLET_SHARDS"] = ""
    return node


def check_stored_data(node, *flags):
    node.flags = list(flags)
    cluster = node.cluster.start()
    assert values(cluster, "orders") == RECORDS
    assert [cluster.etcd().get(key) for key in (b"first", b"second")] == [CANARY, CANARY]
    produce(cluster, "cold", [b"next"])
    assert values(cluster, "cold") == [CANARY, b"next"]
    assert "corrupt" not in node.log
    assert node.stop() == 0


def test_a_cluster_is_encrypted_node_by_node_and_then_repaired_and_recovered(make_cluster):
    cluster = make_cluster(3, secured=True, start=False, flags=["--record-memory-bytes", "8MiB"])
    n1, n2, n3 = cluster.nodes
    key = os.urandom(32).hex()

    def give_key(node):
        (node.folder / "wrapping.key").write_text(key)
        node.flags += [KEY_FILE, node.folder / "wrapping.key"]

    give_key(n1)
    give_key(n2)
    cluster.start()
    cluster.etcd().put(CANARY, CANARY)
    # These exceed the record memory, so they are flushed to segments.
    records = [CANARY] + [CANARY * 40_000 + b"%d" % number for number in range(20)]
    write_records(cluster, TOPIC, records)
    wait_until(lambda: all(map(has_snapshot_of_segments, cluster.nodes)), "segments on every node", 120)
    wait_until(lambda: {"", ".log"} <= leaks(n3), "the canary in the unencrypted node", ignore=OSError)

    n4 = cluster.new_node()
    with (
        ServiceRunbook(cluster, "docs/operations/recovery.md", "Replace a node without a token") as runbook,
        ThreadPoolExecutor() as pool,
    ):
        give_key(n4)
        replacing = pool.submit(runbook.run, "cluster replace", timeout=240)
        wait_until(
            lambda: replacing.done() or n4.peer in cluster.etcdctl("member", "list").stdout,
            "the learner to be added",
            ignore=AssertionError,
        )
        runbook.run("martlet.yaml")
        runbook.run("systemctl", wait=False)
        replacing.result()
    n3.kill()
    n4.wait_ready()

    n2.kill()
    produce(cluster, TOPIC, [CANARY])
    assert values(cluster, TOPIC) == [*records, CANARY]

    for segment in n2.data.glob("shard-*/groups/*/segments/*.log"):
        data = bytearray(segment.read_bytes())
        data[100] ^= 1
        segment.write_bytes(data)
    n2.start()
    wait_until(lambda: n2.metric("martlet_groups_repaired_total"), "the repair", 120)
    assert "has a corrupt header" in n2.log and "will not lead or vote" not in n2.log
    wait_until(lambda: n2.metric("martlet_groups_damaged") == 0, "all groups to be whole", 120)

    for node in cluster.running:
        node.kill()
    for node in (n1, n2, n4):
        assert leaks(node, key.encode(), bytes.fromhex(key)) == set()
        assert key not in node.log

    n2.flags.append("--force-new-cluster")
    n2.start()
    assert cluster.etcd().get(CANARY) == CANARY
    assert values(cluster, TOPIC)[: len(records)] == records


def test_both_keys_are_rotated_and_a_backup_is_restored(make_cluster):
    cluster = make_cluster(1, start=False)
    node = cluster.nodes[0]
    with ServiceRunbook(cluster, PAGE, "Use a key file", {"ssh root@10.0.0.1 ": ""}) as runbook:
        runbook.run("openssl")
        runbook.run("install")
        runbook.run("martlet.yaml")
        runbook.run("systemctl")
        cluster.etcd().put(b"before", CANARY)
        (node.folder / "old.key").write_text((node.folder / "wrapping.key").read_text())
        for command in ("status", "openssl", "install", "rewrap", "mv"):
            runbook.run(command)
        stale = (node.data / "keyring.json").read_bytes()
        runbook.run("rotate")
    assert key_states(node) == ["active", "pending"]
    node.kill()
    assert "is the wrong key" in refusal(node, KEY_FILE, "old.key")

    node.flags = [KEY_FILE, "wrapping.key"]
    node.start()
    assert key_states(node) == ["retired", "active"]
    cluster.etcd().put(b"after", CANARY)
    cluster.cli("snapshot", "save", node.folder / "backup")
    node.kill()
    assert leaks(node) == set()
    (node.data / "keyring.json").write_bytes(stale)
    assert "lacks data key" in refusal(node)

    node.data = node.folder / "restored"
    restore = ["snapshot", "restore", "backup", "--data-dir", node.data, "--name", node.name]
    run(MARTLET, *restore, *node.membership, *node.flags, cwd=node.folder)
    assert leaks(node) == set()
    node.start()
    assert [cluster.etcd().get(key) for key in (b"before", b"after")] == [CANARY, CANARY]


def test_a_stored_directory_survives_wrong_keys_and_opens_whole(stored):
    assert json.loads((stored.data / "node.json").read_text())["format"] == 3
    assert leaks(stored) == set()
    key, other = stored.folder / "wrapping.key", stored.folder / "other.key"
    assert "no key is configured" in refusal(stored)
    assert "cannot read" in refusal(stored, KEY_FILE, other)
    assert "is the wrong key" in refusal(stored, KEY_FILE, new_key(other))
    other.write_text("a password, and not a random key")
    error = refusal(stored, KEY_FILE, other)
    assert "is not an encryption key" in error
    assert "a password" not in error
    inside = new_key(stored.data / "inside.key")
    assert "inside the data directory" in refusal(stored, KEY_FILE, inside)

    keyring = stored.data / "keyring.json"
    intact = keyring.read_text()
    for damaged in (intact[:50], json.dumps(json.loads(intact) | {"wrapped": "A" * 136})):
        keyring.write_text(damaged)
        assert "is not a valid keyring" in refusal(stored, KEY_FILE, key)
    keyring.unlink()
    assert "cannot read" in refusal(stored, KEY_FILE, key)
    keyring.write_text(intact)
    failed = encryption(stored, "rewrap", KEY_FILE, key, "--new-key-file", other, check=False)
    assert (failed.returncode, keyring.read_text()) == (1, intact)

    # The same key, as PowerShell would save it.
    other.write_text(base64.b64encode(bytes.fromhex(WRAPPING_KEY)).decode() + "\r\n", encoding="utf-16")
    check_stored_data(stored, KEY_FILE, other)


def test_an_unencrypted_directory_and_invalid_settings_are_rejected(make_cluster):
    node = make_cluster(1).nodes[0]
    node.stop()
    assert "dataKey" not in json.loads((node.data / "node.json").read_text())
    assert not (node.data / "keyring.json").exists()
    key = new_key(node.folder / "wrapping.key")
    assert "is not encrypted" in refusal(node, KEY_FILE, key)
    vault_key = ("--encryption-vault-key", "martlet")
    assert "cannot be combined" in refusal(node, KEY_FILE, key, *vault_key, code=64)
    assert "needs --encryption-vault-address" in refusal(node, *vault_key, code=64)
    # `config show` validates the settings without connecting.
    show = (MARTLET, "config", "show", "--dev", *vault_key, "--encryption-vault-address")
    assert "must use https" in run(*show, "http://vault.invalid", check=False).stderr
    assert "not a valid Vault address" in run(*show, "vault.invalid:8200", check=False).stderr


@pytest.mark.long
@pytest.mark.skipif(not VAULT, reason="vault is not installed")
def test_vault_wraps_the_keys_and_its_failures_change_nothing(make_cluster, stored):
    cluster = make_cluster(1, start=False)
    node = cluster.nodes[0]
    with Vault(node.folder) as vault:
        vault.wait_ready()
        with ServiceRunbook(
            cluster, PAGE, "Use Vault", {"https://vault.example.com:8200": vault.address}
        ) as runbook:
            for command in ("secrets enable", "transit/keys", "policy write", "token create"):
                runbook.run(command, env=vault.env)
            runbook.run("martlet.yaml")
            runbook.run("systemctl")
            cluster.etcd().put(b"key", CANARY)
            runbook.run("rotate", env=vault.env)
            runbook.run("rewrap")
            runbook.run("min_decryption_version", env=vault.env)
        node.kill()

        token = (node.folder / "vault-token").read_text()
        address, ca = ("--encryption-vault-address", vault.address), ("--encryption-vault-ca-file", vault.ca)
        flags = [*address, *ca, "--encryption-vault-key", "transit/martlet"]
        with_token = {"VAULT_TOKEN": token}
        assert "does not hold a Vault token" in refusal(node, *flags, env={"VAULT_TOKEN": ""})
        error = refusal(node, *flags, env={"VAULT_TOKEN": "an-expired-token"})
        assert "HTTP 403" in error
        assert "an-expired-token" not in error
        untrusted = [*address, "--encryption-vault-key", "martlet"]
        assert "TLS handshake failed" in refusal(node, *untrusted, env=with_token)
        vault.cli("write", "-f", "transit/keys/other")
        other = [*address, *ca, "--encryption-vault-key", "other"]
        assert "use Vault key transit/martlet" in refusal(node, *other, env={"VAULT_TOKEN": ROOT_TOKEN})

        to_vault = [KEY_FILE, "wrapping.key", *address, *ca, "--new-vault-key", "martlet"]
        encryption(stored, "rewrap", *to_vault, env=with_token)
        assert "wrapped by Vault key" in refusal(stored, KEY_FILE, "wrapping.key")
        encryption(stored, "rotate", *flags, env=with_token)
        encryption(stored, "rewrap", *flags, "--new-key-file", "wrapping.key", env=with_token)
        check_stored_data(stored, KEY_FILE, "wrapping.key")

        node.flags, node.env = flags, with_token
        node.start()
        vault.stop(signal.SIGKILL)
        assert cluster.etcd().get(b"key") == CANARY
        node.kill()
        assert "cannot reach Vault" in refusal(node, env=with_token)
    assert leaks(node, token.encode()) == set()
    assert token not in node.log
