"""The CloudFormation template: moto creates its stack, and three hosts with systemd run its boot script.

moto boots no instance, waits for no signal and enforces no policy. Dummy keys replace the instance profile.
"""

import base64
import hashlib
import json
import re
import shlex
import shutil
import uuid
from pathlib import Path

import pytest

from harness import ROOT, Process, run, wait_until
from harness.hosts import CONTROLLER, LAN, make_tarball, tool

pytestmark = pytest.mark.timeout(1800)
TEMPLATE = ROOT / "Deploy/cloudformation/martlet.yaml"
AWS = {
    "AWS_ENDPOINT_URL": f"http://{CONTROLLER}:5000",
    "AWS_ACCESS_KEY_ID": "dummy",
    "AWS_SECRET_ACCESS_KEY": "dummy",
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": "/dev/null",
    "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
    "MARTLET_OBJECT_STORE_AUTH": "default",
}
VARIABLES = " ".join(f"{name}={value}" for name, value in AWS.items())
# moto lacks SignalResource, which this logs. It also misnames the XML element that ends an upload.
MOTO = """
import io, sys
from moto.server import DomainDispatcherApplication, create_backend_app, run_simple
moto = DomainDispatcherApplication(create_backend_app)
def serve(request, respond):
    if "/cloudformation/" in request.get("HTTP_AUTHORIZATION", ""):
        body = request["wsgi.input"].read(int(request["CONTENT_LENGTH"]))
        request["wsgi.input"] = io.BytesIO(body)
        if body.startswith(b"Action=SignalResource"):
            print(body.decode(), flush=True)
            respond("200 OK", [])
            return [b"<SignalResourceResponse/>"]
    answer = moto(request, respond)
    if request["REQUEST_METHOD"] == "POST" and "uploadId=" in request["QUERY_STRING"]:
        return [b"".join(answer).replace(b"UploadResponse", b"UploadResult  ")]
    return answer
run_simple(sys.argv[1], 5000, serve, threaded=True)
"""


class Stack:
    def __init__(self, lan):
        self.lan, self.cli = lan, tool("machines", "aws")
        python = self.cli.with_name("python")
        self.shared = [self.cli.parents[1], python.resolve().parents[1]]
        command = lan.network.command(python, "-c", MOTO, CONTROLLER)
        self.moto = lan.enter_context(Process(command, lan.folder / "moto.log", AWS))
        wait_until(lambda: "Running on" in self.moto.log, "moto", 120)
        vpc = self.aws("ec2 create-vpc --cidr-block 10.0.0.0/24")["Vpc"]["VpcId"]
        tarball = make_tarball(lan.folder, "martlet")
        self.aws("s3 mb s3://releases")
        self.aws(f"s3 cp --quiet {tarball} s3://releases/martlet.tar.gz")
        self.sha256 = hashlib.sha256(tarball.read_bytes()).hexdigest()
        values = {"Vpc": vpc, "ClientCidr": "10.0.0.0/24", "ImageId": "ami-12345678"}
        values |= {"Tarball": "releases/martlet.tar.gz", "TarballSha256": self.sha256}
        for number, zone in enumerate("abc", 1):
            place = f"--cidr-block 10.0.0.{16 * number}/28 --availability-zone eu-west-1{zone}"
            subnet = self.aws(f"ec2 create-subnet --vpc-id {vpc} {place}")
            values[f"Subnet{number}"] = subnet["Subnet"]["SubnetId"]
        # moto's stacks have no secrets, so those two resources become parameters.
        template = TEMPLATE.read_text()
        for name in ("AdminSecret", "NodeSecret"):
            values[name] = self.aws(f"secretsmanager create-secret --name {name}")["ARN"]
            template = re.sub(rf"  {name}:\n    Type: .*\n(    .*\n)*", "", template)
            template = template.replace("\nParameters:\n", f"\nParameters:\n  {name}: {{Type: String}}\n")
        (lan.folder / "template").write_text(template)
        parameters = " ".join(f"ParameterKey={key},ParameterValue={value}" for key, value in values.items())
        self.aws(
            f"cloudformation create-stack --stack-name martlet --template-body file://{lan.folder}/template "
            f"--capabilities CAPABILITY_IAM --parameters {parameters}"
        )
        [stack] = self.aws("cloudformation describe-stacks")["Stacks"]
        assert stack["StackStatus"] == "CREATE_COMPLETE"
        self.outputs = {output["OutputKey"]: output["OutputValue"] for output in stack["Outputs"]}
        self.addresses = [endpoint.split(":")[0] for endpoint in self.outputs["Endpoints"].split(",")]
        launch = self.aws("ec2 describe-launch-templates")["LaunchTemplates"][0]["LaunchTemplateId"]
        [version] = self.aws(f"ec2 describe-launch-template-versions --launch-template-id {launch}")[
            "LaunchTemplateVersions"
        ]
        self.script = base64.b64decode(version["LaunchTemplateData"]["UserData"]).decode()

    def aws(self, words):
        env = AWS | {"AWS_DEFAULT_REGION": "eu-west-1"}
        output = self.lan.network.run(self.cli, *shlex.split(words), env=env).stdout
        return json.loads(output) if output.startswith("{") else output

    def launch(self, number):
        """A new machine with the address of that node. A loop device is its data volume."""
        files = {"etc/systemd/system/martlet.service.d/test.conf": f"[Service]\nEnvironment={VARIABLES}\n"}
        files["etc/machine-id"] = "1" * 32 + "\n"  # As in a custom image.
        files["var/lib/cloud/data/instance-id"] = f"i-{uuid.uuid4().hex[:17]}\n"
        host = self.lan.add(f"n{number}", self.addresses[number - 1], self.shared, files)
        (host.root / "local/bin/aws").symlink_to(self.cli)
        volume = Path(f"{host.root}.volume")
        run("truncate", "--size=8G", volume)
        device = run("losetup", "--find", "--show", volume).stdout.strip()
        host.callback(volume.unlink)
        host.callback(run, "losetup", "--detach", device)
        host.shell(f"mknod /dev/sdf b {run('stat', '--format=%Hr %Lr', device).stdout}")
        return host

    def boot(self, host, script=None):
        (host.root / "root/user-data").write_text(script or self.script)
        return Process(host.command(f"env {VARIABLES} bash /root/user-data"), f"{host.root}.boot.log")


def test_the_template_passes_cfn_lint():
    run(tool("machines", "cfn-lint"), "--include-checks=I", "--template", TEMPLATE, env=AWS, timeout=600)


@pytest.mark.long
def test_the_boot_script_founds_one_secured_cluster(tmp_path):
    with LAN(tmp_path) as lan:
        stack = Stack(lan)
        run("shellcheck", "-", input=stack.script)
        hosts = [stack.launch(number) for number in (1, 2, 3)]

        with stack.boot(hosts[0], stack.script.replace(stack.sha256, "0" * 64)) as boot:
            assert boot.wait(300) != 0 and "is not TarballSha256" in boot.log
        assert "UniqueId=n1&Status=FAILURE" in stack.moto.log
        assert not (hosts[0].root / "local/bin/martlet").exists()

        boots = [lan.enter_context(stack.boot(host)) for host in hosts]
        for boot, host in zip(boots, hosts, strict=True):
            assert "PRIVATE KEY" not in boot.finish(900) and "H4sI" not in boot.log
            assert f"UniqueId={host.name}&Status=SUCCESS" in stack.moto.log
            assert host.shell("findmnt -no FSTYPE /var/lib/martlet").stdout == "ext4\n"
            found = "find /etc /var '(' -name '*.key' -o -name admin.txt ')' -printf '%p %m\\n' | sort"
            keys = host.shell(found).stdout
            assert keys == "/etc/martlet/ca/client-ca.key 600\n/etc/martlet/ca/peer-ca.key 600\n"

        certs = tmp_path / "certs"
        certs.mkdir()
        secret = stack.aws(f"secretsmanager get-secret-value --secret-id {stack.outputs['AdminSecret']}")
        run("sh", "-c", "base64 -d | tar -xz", input=secret["SecretString"], cwd=certs)

        def admin(*words):
            return lan.admin(certs, hosts, *words).stdout

        assert json.loads(admin("cluster", "secure", "--status", "-o", "json"))["authentication_required"]
        racks = {node["name"]: node["rack"] for node in json.loads(admin("cluster", "status", "-o", "json"))}
        assert racks == {"n1": "eu-west-1a", "n2": "eu-west-1b", "n3": "eu-west-1c"}
        admin("kv", "put", "color", "blue")
        admin("backup", "create")
        console = f"https://{hosts[1].address}:8443/"
        lan.network.run("curl", "--fail", "--noproxy", "*", "--cacert", certs / "client-ca.pem", console)
        assert "backups/" in stack.aws(f"s3 ls s3://{stack.outputs['Bucket']}/data/")

        start = hosts[0].shell("systemctl show -P InvocationID martlet").stdout
        stack.boot(hosts[0]).finish()
        assert hosts[0].shell("systemctl show -P InvocationID martlet").stdout == start

        hosts[0].close()
        replacement = stack.launch(1)
        # What the machine has in common with n1: the image, n1's progress, its instance ID, its settings.
        for folder, error in (
            ("var/empty", "another machine has been n1"),
            ("var/lib/martlet-boot", "another machine has been n1"),
            ("var/lib/cloud", "another machine has been n1"),
            ("etc/martlet", "use one without Martlet"),
        ):
            replacement.shell("rm -rf /var/lib/martlet-boot")
            shutil.copytree(hosts[0].root / folder, replacement.root / folder, dirs_exist_ok=True)
            with stack.boot(replacement) as boot:
                assert boot.wait(300) != 0 and error in boot.log
        assert stack.aws(f"secretsmanager get-secret-value --secret-id {secret['ARN']}") == secret
        assert "blue" in admin("kv", "get", "color")
    for host in (*hosts, replacement):
        shutil.rmtree(host.root)
