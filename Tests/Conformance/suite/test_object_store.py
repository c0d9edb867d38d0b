"""`martlet object-store check` and the store's settings, against a directory and a real S3 server."""

import json
import os
import threading
from collections import Counter
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs

import pytest

from harness import MARTLET, consume, create_topic, produce, run, wait_until
from harness.s3 import ACCESS_KEY, READER_KEY, SECRET_KEY
from harness.tiering import TIERED, local_start

NO_AWS = {name: "" for name in os.environ if name.startswith("AWS_")}
KEYS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}


def check(*flags, env=None, code=0):
    done = run(MARTLET, "object-store", "check", *flags, env=NO_AWS | (env or {}), check=False)
    output = done.stdout + done.stderr
    assert done.returncode == code, output
    assert SECRET_KEY not in output and "hunter2" not in output
    assert code == 0 or "\nfix:" in done.stderr
    return done


def without(flag, flags):
    return [word for word in flags if not word.startswith(f"--object-store-{flag}")]


def kind(method, path):
    """The S3 operation of a request: its method, and its first query parameter or the object's name."""
    name, _, query = path.partition("?")
    return f"{method} {query.partition('=')[0] or name.rpartition('/')[2]}"


def test_a_directory(tmp_path):
    root = tmp_path / "new folder" / "objects"
    assert check(f"--object-store={root}").stdout.endswith(f"{root} works\n")
    (root / "kept").write_text("data")
    result = json.loads(
        check("--bytes=1MiB", "-o", "json", env={"MARTLET_OBJECT_STORE": root.as_uri()}).stdout
    )
    assert (result["location"], result["bytes"]) == (str(root), 1 << 20)
    assert result["upload_bytes_per_second"] > 0 and result["download_bytes_per_second"] > 0
    assert [path.name for path in root.iterdir()] == ["kept"]
    assert "Not a directory" in check(f"--object-store={root}/kept/below", code=1).stderr


def test_only_harmless_commands_default_to_the_local_nodes_store(tmp_path):
    file, root = tmp_path / "martlet.yaml", tmp_path / "objects"
    env = {"MARTLET_CONFIG": str(file)}
    node = f"name: n1\ndata-dir: {tmp_path}/data\ncluster: n1=127.0.0.1:2380\n"
    file.write_text(node)
    assert "no object store is given" in check(env=env, code=64).stderr
    file.write_text(f"{node}object-store: {root}\n")
    note = f"using {root}, the object store in {file}"
    done = check(env=env)
    assert note in done.stderr and done.stdout.endswith(f"{root} works\n")
    assert note in run(MARTLET, "object-store", "status", env=env, check=False).stderr
    assert check(f"--object-store={tmp_path}/other", env=env).stdout.endswith("/other works\n")
    for words in (["release", "a/b"], ["adopt", "0" * 32]):
        done = run(MARTLET, "object-store", *words, "--yes", env=env, check=False)
        assert done.returncode == 64 and "no object store is given" in done.stderr


@pytest.mark.long
def test_s3_with_tls_and_an_awkward_prefix(s3):
    prefix = "a b+c%41/é&=;'(x)"
    s3.put(f"{prefix}/kept", b"data")
    assert "download" in check(*s3.flags(prefix), "--bytes=20MiB").stdout
    assert s3.objects(prefix) == {f"{prefix}/kept": 4}
    assert s3.uploads(prefix) == []


def test_a_bucket_with_object_lock(s3):
    with s3.locked_bucket("locked-check") as proxy:
        check(*proxy.flags())
        assert (s3.objects(), s3.uploads()) == ({}, [])
        assert b"<DeleteMarker>" in s3.request("GET", "", query={"versions": ""})[1]


@pytest.mark.long
def test_tiering_and_backups_in_a_bucket_with_object_lock(s3, make_cluster):
    values = [os.urandom(100_000) for _ in range(120)]
    with s3.locked_bucket("locked-cluster") as proxy:
        cluster = make_cluster(1, flags=[*proxy.flags(), "--admin-api=anonymous"])

        def backup(*words):
            flags = f"--endpoints={cluster.nodes[0].http}", "--timeout=120"
            return run(MARTLET, "backup", *words, *flags, timeout=240).stdout

        create_topic(cluster, "empty")
        create_topic(cluster, "events", config=TIERED | {"segment.ms": "1000"})
        produce(cluster, "events", values)
        wait_until(lambda: local_start(cluster, "events") == len(values), "the records to be tiered", 180)
        first, second = (json.loads(backup("create", "-o", "json"))["id"] for _ in range(2))
        backup("delete", first, "--yes")
        assert first not in backup("list")
        backup("restore", second, "--topic", "events", "--as", "copy")
        for topic in ("events", "copy"):
            assert [message.value() for message in consume(cluster, topic)] == values
        # Object Lock forbids only the deletion of a version.
        assert not [path for _, path, _ in proxy.requests if "versionId" in path]


def test_another_client_reads_what_is_written(s3, name):
    proxy = s3.proxy()
    deletions = ("DELETE small", "DELETE large", "POST delete")
    proxy.mode = lambda method, path: (403, {}, b"") if kind(method, path).startswith(deletions) else "pass"
    variables = KEYS | {"AWS_ENDPOINT_URL": proxy.endpoint}
    stderr = check(f"--object-store={s3.url(name)}", "--bytes=17MiB", env=variables, code=77).stderr
    assert "s3:DeleteObject" in stderr and "objects may remain" in stderr
    large, small = (s3.get(key) for key, size in sorted(s3.objects(name).items()) if size)
    assert large == (small * 200)[: 17 << 20] and len(large) == 17 << 20
    # Some stores reject conditional writes, which Martlet does not need.
    assert not any("If-None-Match" in headers for _, _, headers in proxy.requests)


@pytest.mark.parametrize("fault", ["503", "refuse", "cut", "lose", "corrupt"])
def test_every_operation_survives_a_fault(s3, name, fault):
    proxy, seen = s3.proxy(), Counter()

    def first_of_each_kind(method, path):
        seen[kind(method, path)] += 1
        # A flipped bit would make the XML of a completion invalid, which is rightly final.
        return fault if seen[kind(method, path)] == 1 and (fault, method) != ("corrupt", "POST") else "pass"

    proxy.mode = first_of_each_kind
    check(*proxy.flags(name))
    assert seen["PUT partNumber"] == 4
    assert s3.objects(name) == {}


def test_a_failed_completion_aborts_the_upload(s3, name):
    proxy, error = s3.proxy(), (200, {}, b" <Error><Code>InvalidPart</Code></Error>")
    proxy.mode = lambda method, path: error if kind(method, path) == "POST uploadId" else "pass"
    assert "HTTP 200 InvalidPart" in check(*proxy.flags(name), code=1).stderr
    assert (s3.objects(name), s3.uploads(name)) == ({}, [])


def test_failures_name_their_fix(s3, name):
    flags = s3.flags(name)
    anonymous = without("credentials", flags)
    for words, env, code, text in (
        (anonymous, {}, 64, "no credentials are given"),
        (anonymous, KEYS | {"AWS_SECRET_ACCESS_KEY": "hunter2"}, 77, "check the secret key"),
        (anonymous, KEYS | {"AWS_ACCESS_KEY_ID": "AKIAOTHER"}, 77, "check the access key ID"),
        (anonymous, KEYS | {"AWS_ACCESS_KEY_ID": READER_KEY}, 77, "s3:PutObject"),
        (without("ca-file", flags), {}, 1, "--object-store-ca-file"),
        (s3.flags(name, s3.plain_endpoint.replace("http", "https")), {}, 1, "does not speak TLS"),
        (s3.flags(name, s3.endpoint.replace("//", "//key:hunter2@")), {}, 64, "credentials-file"),
        (s3.flags("a/../b"), {}, 64, "invalid prefix"),
        ([*flags, "--bytes=0"], {}, 64, "invalid size"),
        ([f"--object-store={s3.endpoint}"], {}, 64, "--object-store-endpoint URL"),
    ):
        assert text in check(*words, env=env, code=code).stderr


@pytest.mark.long
def test_a_store_that_is_down_is_reported(s3, name):
    proxy = s3.proxy()
    proxy.mode = "503"
    assert "attempts: HTTP 503 SlowDown" in check(*proxy.flags(name), code=69).stderr


def test_web_identity(s3, name, tmp_path):
    forms = []

    class STS(BaseHTTPRequestHandler):
        def do_POST(self):
            forms.append(parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            fields = {"AccessKeyId": ACCESS_KEY, "SecretAccessKey": SECRET_KEY}
            fields["Expiration"] = f"{datetime.now(UTC) + timedelta(hours=1):%Y-%m-%dT%H:%M:%SZ}"
            body = "".join(f"<{field}>{value}</{field}>" for field, value in fields.items())
            for element in ("Credentials", "AssumeRoleWithWebIdentityResult", "Response"):
                body = f"<{element}>{body}</{element}>"
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body.encode())

    (tmp_path / "token").write_text("hunter2+/=\n")
    with HTTPServer(("127.0.0.1", 0), STS) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        variables = {
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
            "AWS_ROLE_ARN": "arn:aws:iam::1:role/martlet",
            "AWS_ENDPOINT_URL_STS": f"http://127.0.0.1:{server.server_port}",
        }
        try:
            check(*without("credentials", s3.flags(name)), env=variables)
        finally:
            server.shutdown()
    [form] = forms
    assert (form["WebIdentityToken"], form["RoleArn"]) == (["hunter2+/="], [variables["AWS_ROLE_ARN"]])


def test_config_show_prints_no_secret(s3):
    shown = run(MARTLET, "config", "show", "--dev", *s3.flags("p"), env=KEYS).stdout
    assert s3.url("p") in shown and SECRET_KEY not in shown
    for flags in (["--object-store=s3://key:hunter2@bucket"], s3.flags("p", "https://key:hunter2@localhost")):
        done = run(MARTLET, "config", "show", "--dev", *flags, check=False)
        assert done.returncode == 64 and "hunter2" not in done.stdout + done.stderr
