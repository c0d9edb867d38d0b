"""The make targets that the release workflow calls. docker, gh and `helm push` are replaced by recorders."""

import json
import os
import re
import shutil

import pytest
import yaml

from harness import MARTLET, ROOT, run
from harness.installation import MAKE, make_checkout
from harness.kube import program

REGISTRY = "registry.test/acme"


@pytest.fixture(scope="module")
def version():
    return run(MARTLET, "version").stdout.split()[1]


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    folder = make_checkout(tmp_path_factory.mktemp("checkout"))
    for name in (".swift-version", "Package.resolved"):
        shutil.copy(ROOT / name, folder)
    (folder / "recorders").mkdir()
    for name in ("docker", "gh", "helm"):
        packages = f'[ "$1" != package ] || exec {program("helm")} "$@"\n' * (name == "helm")
        (folder / "recorders" / name).write_text(f'#!/bin/sh\n{packages}echo {name} "$@" >>calls\n')
        (folder / "recorders" / name).chmod(0o755)
    return folder


def make(checkout, *words, **options):
    (checkout / "calls").write_text("")
    variables = {"PATH": f"{checkout / 'recorders'}:{os.environ['PATH']}", "KUBECONFIG": os.devnull}
    return run(*MAKE, *words, f"REGISTRY={REGISTRY}", cwd=checkout, env=variables, **options)


def test_the_workflows_call_existing_targets_with_the_projects_toolchain():
    targets = set(re.findall(r"^([a-z-]+):.*## ", (ROOT / "Makefile").read_text(), re.M))
    toolchain = (ROOT / ".swift-version").read_text().strip()
    for workflow in (ROOT / ".github/workflows").iterdir():
        text = workflow.read_text()
        called = " ".join(re.findall(r"run: make ([a-z -]+)", text)).split()
        assert called and set(called) <= targets, workflow
        assert set(re.findall(r"swift:([\d.]+)", text)) == {toolchain}, workflow


@pytest.mark.long
def test_the_sbom_lists_what_is_linked(checkout, version):
    run("Packaging/sbom", cwd=checkout)
    (path,) = checkout.glob("dist/*.cdx.json")
    bom = json.loads(path.read_text())
    digest = run("sha256sum", checkout / "bin/martlet").stdout.split()[0]
    application = bom["metadata"]["component"]
    assert (application["version"], application["hashes"][0]["content"]) == (version, digest)
    purls = {component["name"]: component["purl"] for component in bom["components"]}
    assert re.fullmatch(r"pkg:swift/github.com/apple/swift-nio-ssl@[\d.]+", purls["swift-nio-ssl"])
    assert purls["zlib"].startswith("pkg:deb/") and "swift" in purls
    assert "swift-nio-transport-services" not in purls


def test_a_release_needs_matching_versions_and_notes(checkout, version):
    (checkout / "CHANGELOG.md").write_text(
        f"## Unreleased\n- later\n## Release {version}\n- new\n## Release 0\n- old\n"
    )
    errors = run("Packaging/check-release", "v99.0.0", cwd=checkout, check=False).stderr
    for what in ("the version of bin/martlet", "the appVersion in", "no section '## Release 99.0.0'"):
        assert what in errors
    run("Packaging/check-release", f"v{version}", cwd=checkout)
    assert (checkout / "dist/release-notes.md").read_text() == "- new\n"


def test_an_image_is_pushed_only_on_request(checkout, version):
    refused = run(*MAKE, "image", cwd=checkout, check=False)
    assert refused.returncode and "set REGISTRY" in refused.stderr
    make(checkout, "image")
    built = f"docker build --build-arg COMMIT=unknown --tag {REGISTRY}/martlet:{version} .\n"
    assert (checkout / "calls").read_text() == built
    make(checkout, "image", "PUSH=1", "IMAGE_TAG=1-arm64")
    assert (checkout / "calls").read_text().endswith(f"docker push {REGISTRY}/martlet:1-arm64\n")


def test_publish_uploads_the_chart_and_every_file_with_its_checksum(checkout, version):
    (checkout / "dist").mkdir(exist_ok=True)
    packages = ["martlet_1_amd64.deb", "martlet_1_arm64.deb", "martlet-1-linux-x86_64.tar.gz", "provider.zip"]
    for name in packages:
        (checkout / "dist" / name).write_text(name)
    make(checkout, "publish")
    calls = (checkout / "calls").read_text().splitlines()
    image, chart = f"{REGISTRY}/martlet:{version}", f"martlet-{version}.tgz"
    assert f"docker buildx imagetools create --tag {image} {image}-amd64 {image}-arm64" in calls
    assert (
        sum(
            f"martlet-operator:{version}-arm64" in call or "push dist/martlet-operator" in call
            for call in calls
        )
        == 2
    )
    assert f"helm push dist/{chart} oci://{REGISTRY}/charts" in calls
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=checkout / "dist").stdout
    assert calls[-1].startswith(f"gh release create v{version} ") and calls[-1].endswith(" dist/SHA256SUMS")
    for name in [*packages, chart]:
        assert f"{name}: OK" in checked and f"dist/{name}" in calls[-1].split()

    helm = program("helm"), f"--kubeconfig={os.devnull}"
    run(*helm, "lint", "--strict", checkout / "dist" / chart)
    rendered = run(
        *helm, "template", checkout / "dist" / chart, "--show-only=templates/statefulset.yaml"
    ).stdout
    assert yaml.safe_load(rendered)["spec"]["template"]["spec"]["containers"][0]["image"] == image
