"""Contexts from the properties of Java and librdkafka clients."""

import re
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, ScramMechanism, UserScramCredentialDeletion

from harness import MARTLET, run
from harness.tenants import Tenants

PASSWORD = 'hunter2 \\n"é#=;'
JAAS = r"""sasl.jaas.config = org.apache.kafka.common.security.scram.ScramLoginModule required \
    username='ann' \
    password="hunter2 \\\\n\\"\u00e9#=;";
"""


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """The user ann cannot log in with the default mechanism."""
    tenants = Tenants(make_module_cluster(1, secured=True, start=False))
    tenants.admin.cli("user", "create", "ann", "--iterations", "4096", input=PASSWORD + "\n")
    client = AdminClient(tenants.admin.kafka_config())
    deletion = UserScramCredentialDeletion("ann", ScramMechanism.SCRAM_SHA_256)
    client.alter_user_scram_credentials([deletion])["ann"].result(60)
    return tenants


@pytest.fixture
def martlet(tmp_path):
    def run_command(*words, code=0):
        env = {"MARTLET_CONTEXTS": str(tmp_path / "saved/contexts.yaml")}
        done = run(MARTLET, *words, env=env, cwd=tmp_path, check=False)
        assert done.returncode == code and "hunter2" not in done.stdout + done.stderr, done.stderr
        return done.stderr

    return run_command


@pytest.fixture
def create(martlet, tmp_path):
    def run_command(text, *flags, code=0):
        (tmp_path / "client.properties").write_text(text, encoding="utf-8-sig", newline="\r\n")
        return martlet("context", "create", "c", "--properties", "client.properties", *flags, code=code)

    return run_command


@pytest.mark.parametrize("dialect", ["java", "librdkafka"])
def test_the_login_works_and_its_secrets_stay_private(tenants, martlet, create, tmp_path, dialect):
    brokers, ca = tenants.root.bootstrap, Path(tenants.cluster.ca.cert)
    inline = " \\\n  ".join(ca.read_text().splitlines())
    text = {
        "java": f"bootstrap.servers: {brokers}\nsasl.mechanism SCRAM-SHA-512\n{JAAS}"
        f"ssl.truststore.type=PEM\nssl.truststore.certificates={inline}\n",
        "librdkafka": f"metadata.broker.list=sasl_ssl://{brokers}\nsasl.mechanisms=SCRAM-SHA-512\n"
        f"sasl.username=ann\nsasl.password={PASSWORD}\nssl.ca.location={ca}\n",
    }[dialect] + "# comment\nsecurity.protocol=sasl_ssl \nacks=all"
    assert "does not use acks" in create(text)
    assert "already exists" in create(text, code=1)
    martlet("topic", "list", "--timeout", "30")
    assert "hunter2" not in (tmp_path / "saved/contexts.yaml").read_text()
    assert {path.stat().st_mode & 0o777 for path in tmp_path.glob("saved/*/*")} == {0o600}
    martlet("context", "delete", "c", "--yes")
    assert not list(tmp_path.glob("saved/*/*")) and ca.exists()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("security.protocol=SASL_SSL", "GSSAPI"),
        ("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER", "--token-file"),
        ("security.protocol=SSL\nssl.crl.location=a", "--ignore-property ssl.crl.location"),
        ("security.protocol=SSL\nssl.endpoint.identification.algorithm=", "--ignore-property ssl.endpoint"),
        ("securty.protocol=SSL", "cannot apply securty.protocol"),
        ("sasl.password=hunter2", "security.protocol=PLAINTEXT"),
        ("bootstrap.servers=SSL://localhost:1", "prefix"),
        ("hunter2", "client.properties:2"),
        (f"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n{JAAS[:-2]} tokenauth=true;", "only a username"),
    ],
)
def test_a_security_setting_is_never_dropped(create, tmp_path, text, message):
    text = "bootstrap.servers=localhost:1\n" + text
    assert message in (error := create(text, code=64))
    assert not (tmp_path / "saved").exists()
    if option := re.search(r"--ignore-property \S+", error):
        create(text, *option[0].split())


@pytest.mark.long
@pytest.mark.parametrize("store", ["my store.p12", "store.jks", "encrypted.pem"])
def test_the_printed_conversions_work(tenants, martlet, create, tmp_path, store):
    def shell(command):
        # Without a terminal, both tools read passwords from standard input.
        for step in command.split(" && "):
            run("setsid", "-w", "sh", "-c", step, input="secret\n" * 3, cwd=tmp_path)

    cert, key = tenants.admin.client_identity
    shell(f"keytool -importcert -noprompt -file {tenants.cluster.ca.cert} -keystore trust.jks")
    shell(f"openssl pkcs12 -export -in {cert} -inkey {key} -out 'my store.p12'")
    shell("keytool -importkeystore -srckeystore 'my store.p12' -destkeystore store.jks -deststoretype JKS")
    shell(f"openssl pkey -in {key} -aes256 | cat - {cert} > encrypted.pem")
    text = f"bootstrap.servers={tenants.admin.bootstrap}\nsecurity.protocol=SSL\nssl.key.password=secret\n"
    text += f"ssl.truststore.location=trust.jks\nssl.keystore.location={store}"
    flags = []
    for _ in range(2):
        options, command = re.search(r"command with (.*)\nfix: +(.*)", create(text, *flags, code=64)).groups()
        shell(command)
        flags += options.split()
    create(text, *flags)
    martlet("topic", "list", "--timeout", "30")
