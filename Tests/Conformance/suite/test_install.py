"""The Debian package, the tarball and `make install` each give a working systemd service."""

import configparser
import json
import os
import re
import shlex
import shutil
import socket
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import MARTLET, ROOT, Process, run
from harness.installation import MAKE, ScratchRoot, make_checkout, shared_libraries
from harness.network import Network

CONFIG = "/etc/martlet/martlet.yaml"
UNIT = "lib/systemd/system/martlet.service"
ETCD, KAFKA = "127.0.0.1:2379", "127.0.0.1:9092"

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    return make_checkout(tmp_path_factory.mktemp("checkout"))


@pytest.fixture(scope="module")
def dist(checkout):
    # The fastest compression: nothing here depends on the size of the tarballs.
    run(*MAKE, "package", cwd=checkout, timeout=580, env={"GZIP": "-1"})
    return checkout / "dist"


@pytest.fixture(scope="module")
def deb(dist):
    (path,) = dist.glob("*.deb")
    return path


@pytest.fixture(scope="module")
def unpacked(dist, tmp_path_factory):
    folder = tmp_path_factory.mktemp("tarball")
    run("tar", "-xf", *dist.glob("martlet-*.tar.gz"), "-C", folder)
    (tree,) = folder.iterdir()
    return tree


@pytest.fixture
def root(tmp_path):
    return ScratchRoot(tmp_path / "root")


def dpkg(root, *words):
    (root / "/var/lib/dpkg").mkdir(parents=True, exist_ok=True)
    force = "--force-script-chrootless", "--force-depends"
    return run("dpkg", f"--root={root.path}", f"--log={root.path.parent}/dpkg.log", *force, *words)


def service_settings(unit):
    parser = configparser.ConfigParser(strict=False, interpolation=None)
    parser.read_string(unit.read_text())
    return parser["Service"]


@contextmanager
def running_service(root, prefix):
    """Start the installed unit's command as systemd would, and wait for its readiness notification."""
    service = service_settings(root / f"{prefix}/{UNIT}")
    uid, gid = root.user(service["User"])
    assert uid != 0 and gid != 0 and service["Type"] == "notify"
    root.make_state_directory(f"/var/lib/{service['StateDirectory']}", uid, gid)
    command = root.command(shlex.split(service["ExecStart"]), uid, gid, service["WorkingDirectory"])
    logs = root.path.parent
    with Network(logs / "network.log") as network, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
        (root / "/run/notify").unlink(missing_ok=True)
        notify.bind(str(root / "/run/notify"))
        (root / "/run/notify").chmod(0o666)
        notify.settimeout(60)
        with Process(network.command(*command), logs / "node.log", {"NOTIFY_SOCKET": "/run/notify"}) as node:
            try:
                while b"READY=1" not in notify.recv(4096).splitlines():
                    pass
            except TimeoutError:
                pytest.fail(f"no READY=1:\n{node.log}")
            assert f"\nUid:\t{uid}\t{uid}\t" in Path(f"/proc/{node.pid}/status").read_text()
            run(*shlex.split(service["ExecReload"].replace("$MAINPID", str(node.pid))))
            yield network
            assert node.stop() == 0, node.log
    (logs / "network.log").unlink()


def put_and_produce(network):
    assert network.etcdctl(ETCD, "put", "hello", "world") == "OK\n"
    network.run(MARTLET, "topic", "create", "orders")
    network.kcat(KAFKA, "-P", "-t", "orders", input="first\n")
    assert network.run("redis-cli", "set", "hello", "world").stdout == "OK\n"
    read_back(network)


def read_back(network):
    assert network.etcdctl(ETCD, "get", "hello") == "hello\nworld\n"
    assert network.kcat(KAFKA, "-C", "-t", "orders", "-e") == "first\n"


def files_under(folder):
    return sorted(str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file())


@pytest.mark.long
@needs_root
def test_debian_package_serves_and_keeps_its_data_through_a_purge(deb, root):
    dpkg(root, "--install", deb)
    with running_service(root, "/usr") as network:
        put_and_produce(network)
        listening = network.run("ss", "--no-header", "-ltn").stdout.splitlines()
        assert {line.split()[3].rsplit(":", 1)[0] for line in listening} == {"127.0.0.1"}

    edited = (root / CONFIG).read_text().replace("resp:", "# resp:") + "log-level: warn\n"
    (root / CONFIG).write_text(edited)
    dpkg(root, "--install", deb)
    assert (root / CONFIG).read_text() == edited

    dpkg(root, "--purge", "martlet")
    assert not (root / CONFIG).exists() and not (root / "/usr/bin/martlet").exists()
    dpkg(root, "--install", deb)
    with running_service(root, "/usr") as network:
        read_back(network)


@needs_root
def test_tarball_serves_and_keeps_its_data_when_uninstalled(unpacked, root):
    run(unpacked / "install", env={"DESTDIR": str(root.path)})
    run("systemd-sysusers", f"--root={root.path}")
    with running_service(root, "/usr/local") as network:
        put_and_produce(network)
    data = files_under(root / "/var/lib/martlet")
    run(unpacked / "install", "--uninstall", env={"DESTDIR": str(root.path)})
    assert files_under(root / "/usr/local") == []
    assert data and files_under(root / "/var/lib/martlet") == data


@needs_root
@pytest.mark.long
def test_make_install_serves_from_any_prefix(checkout, root):
    prefix = "/opt/my tools"
    run(*MAKE, "install", f"DESTDIR={root.path}", f"PREFIX={prefix}", cwd=checkout)
    users = (root / f"{prefix}/lib/sysusers.d/martlet.conf").read_text()
    run("systemd-sysusers", f"--root={root.path}", "-", input=users)
    with running_service(root, prefix) as network:
        put_and_produce(network)


def test_reinstall_and_uninstall_keep_the_configuration(checkout, unpacked, tmp_path):
    run(unpacked / "install", env={"DESTDIR": str(tmp_path)})
    (config := tmp_path / CONFIG[1:]).write_text("name: mine\n")
    run(unpacked / "install", env={"DESTDIR": str(tmp_path)})
    run(*MAKE, "uninstall", f"DESTDIR={tmp_path}", cwd=checkout)
    assert files_under(tmp_path) == [CONFIG[1:]]
    assert config.read_text() == "name: mine\n"


def test_install_rejects_a_relative_prefix(unpacked, tmp_path):
    done = run(unpacked / "install", env={"DESTDIR": f"{tmp_path}/", "PREFIX": "local"}, check=False)
    assert done.returncode == 1 and "absolute path" in done.stderr
    assert files_under(tmp_path) == []


def test_make_install_does_not_build_under_sudo(checkout):
    def builds(sudo_user):
        plan = run("make", "--dry-run", "install", env={"SUDO_USER": sudo_user}, cwd=checkout)
        return "Tools/build release" in plan.stdout

    assert builds("") and not builds("alice")


def test_make_install_under_sudo_asks_for_a_build(tmp_path):
    shutil.copy(ROOT / "Makefile", tmp_path)
    shutil.copytree(ROOT / "Packaging", tmp_path / "Packaging")
    environment = {"SUDO_USER": "alice", "DESTDIR": str(tmp_path / "root")}
    done = run("make", "install", env=environment, cwd=tmp_path, check=False)
    assert done.returncode != 0 and "run 'make build' without sudo" in done.stderr
    assert not (tmp_path / "root").exists()


def test_checksums_cover_both_packages_and_the_symbols(dist):
    assert run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=dist).stdout.count(": OK") == 3
    assert run("tar", "-tf", *dist.glob("symbols-martlet-*.tar.gz")).stdout == "martlet.debug\n"


@pytest.mark.long
def test_lintian_accepts_the_package(deb):
    # A debug build finds the Swift runtime through its RUNPATH. `make build` rejects such a binary.
    is_debug = any("libswiftCore" in library for library in shared_libraries())
    suppressed = ["--suppress-tags", "custom-library-search-path"] if is_debug else []
    run("lintian", "--fail-on", "error,warning", *suppressed, deb, timeout=580)


def test_package_depends_on_the_glibc_that_the_binary_needs(deb):
    headers = run("objdump", "-p", MARTLET).stdout.replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    needed = max(map(int, re.findall(r"GLIBC_2\.(\d+)", headers)))
    depends = run("dpkg-deb", "--field", deb, "Depends").stdout
    assert int(re.search(r"libc6 \(>= 2\.(\d+)", depends)[1]) >= needed
    assert "libstdc++6" in depends and "ca-certificates" in depends


def test_systemd_accepts_the_unit_and_rates_it_hardened(unpacked, tmp_path):
    run(unpacked / "install", env={"PREFIX": str(tmp_path)})
    manuals = {"MANPATH": str(tmp_path / "share/man")}
    assert run("systemd-analyze", "verify", tmp_path / UNIT, env=manuals).stderr == ""
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", tmp_path / UNIT)


def test_invalid_configuration_is_not_restarted(tmp_path):
    (config := tmp_path / "martlet.yaml").write_text("no-such-setting: 1\n")
    code = run(MARTLET, "start", "--config", config, cwd=tmp_path, check=False).returncode
    assert (
        str(code) in service_settings(ROOT / "Packaging/martlet.service")["RestartPreventExitStatus"].split()
    )


def commands(command, path=()):
    path = (*path, command["commandName"])
    if command.get("shouldDisplay", True) and path[1:] != ("help",):
        yield " ".join(path), command
        for subcommand in command.get("subcommands", []):
            yield from commands(subcommand, path)


def test_man_page_describes_every_command_and_option(unpacked):
    settings = {"MANWIDTH": "2000", "LC_ALL": "C.UTF-8"}
    page = run("man", "--warnings", "--local-file", unpacked / "share/man/man1/martlet.1", env=settings)
    assert page.stderr == ""
    _, *parts = re.split(r"^   (martlet .*)$", page.stdout, flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2], strict=True))
    tree = json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"]
    described = dict(list(commands(tree))[1:])
    assert sections.keys() == described.keys()
    for name, command in described.items():
        text = " ".join(sections[name].split())
        for argument in command["arguments"]:
            flags = {flag["name"] for flag in argument.get("names", []) if flag["kind"] == "long"}
            if argument["shouldDisplay"] and not flags & {"help", "version"}:
                assert all(f"--{flag}" in text for flag in flags), f"{name}: {flags}"
                assert " ".join(argument.get("abstract", "").split()) in text, f"{name}: {flags}"


def test_completions_offer_subcommands(unpacked):
    share = unpacked / "share"
    bash = """source "$0"; COMP_WORDS=(martlet topic cr); COMP_CWORD=2; COMP_LINE="martlet topic cr"
        COMP_POINT=16; _martlet martlet cr topic; echo "${COMPREPLY[@]}" """
    assert run("bash", "-c", bash, share / "bash-completion/completions/martlet").stdout == "create\n"
    fish = "source $argv[1]; complete --do-complete 'martlet topic cr'"
    search = {"PATH": f"{unpacked}/bin:{os.environ['PATH']}"}
    offered = run(
        "fish", "--no-config", "-c", fish, share / "fish/vendor_completions.d/martlet.fish", env=search
    )
    assert offered.stdout.startswith("create\t")
    zsh = share / "zsh/site-functions/_martlet"
    assert zsh.read_text().startswith("#compdef martlet")
    run("zsh", "--no-rcs", "--no-exec", zsh)


def test_notices_cover_the_statically_linked_libraries(unpacked):
    notices = (unpacked / "share/doc/martlet/THIRD-PARTY-NOTICES").read_text()
    titles = " ".join(re.findall(r"^======== (.*)$", notices, re.MULTILINE))
    manifest = (ROOT / "Package.swift").read_text()
    archives = re.findall(r'pkgConfig: "(?:lib)?(.*?)"', manifest)
    assert "zstd" in archives
    packages = ["swift-argument-parser", "swift-collections", "LLHTTP", "async-http-client", "jwt-kit"]
    packages += [
        f"{name}/NOTICE"
        for name in ("swift-nio", "swift-nio-ssl", "swift-crypto", "swift-log", "hummingbird")
    ]
    # Debian's package of libpcre2-8 is libpcre2.
    for name in [*(archive.split("-")[0] for archive in archives), *packages]:
        assert name in titles
