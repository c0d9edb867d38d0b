"""The Helm chart: its output, its errors, and a short run on Kubernetes. test_helm_lifecycle.py has more."""

import json
import os
import re
import shutil

import pytest
import yaml

from harness import ROOT, run, wait_until
from harness.kube import CHART, MARTLET_IMAGE, NEXT_IMAGE, SET_IMAGE, KubeCluster, Release, program


def template(*settings, **options):
    flags = SET_IMAGE, *(f"--set={setting}" for setting in settings)
    return run(program("helm"), "template", "martlet", CHART, f"--kubeconfig={os.devnull}", *flags, **options)


def render(*settings):
    objects = filter(None, yaml.safe_load_all(template(*settings).stdout))
    return {(item["kind"], item["metadata"]["name"]): item for item in objects}


def pod_template(objects):
    return objects["StatefulSet", "martlet"]["spec"]["template"]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("replica=3", "additional properties 'replica' not allowed"),
        ("config.log-levl=debug", "additional properties 'log-levl' not allowed"),
        ("image.repository=", "set image.repository"),
        ("replicas=0", "/replicas"),
        ("replicas=2", "two nodes stop when either one fails"),
        ("auth.enabled=false", "set allowInsecure=true"),
        ("allowInsecure=true,tls.enabled=false", "auth needs tls"),
        ("allowInsecure=true,auth.enabled=false,external.enabled=true", "external access needs tls and auth"),
        ("external.enabled=true", "external.domain is empty"),
        ("tls.existingSecret=mine", "set both tls.existingSecret and tls.existingPeerSecret"),
        ("tls.existingCASecret=mine,tls.certManager.enabled=true", "set only one of"),
        ("auth.clientCASecret=martlet-peer-tls", "every client could act as a node"),
        ("resources.limits.memory=null", "resources.limits.memory is missing"),
        ("config.kafka-auth=none", "config.kafka-auth is set by the chart"),
        ("config.force-new-cluster=true", "every Pod a cluster of its own"),
        ("config.backup-interval=6h", "set config.backup-store"),
        ("mesh=consul", "/mesh"),
        ("fullnameOverride=1st", "not a valid Service name"),
    ],
)
def test_unsafe_values_are_rejected(settings, message):
    done = template(settings, check=False)
    assert done.returncode == 1 and message in done.stderr, done.stderr


def test_the_schema_knows_every_node_setting():
    table = (ROOT / "docs/reference/configuration.md").read_text().split("<!--")[1]
    schema = json.loads((CHART / "values.schema.json").read_text())
    assert set(schema["properties"]["config"]["properties"]) == set(
        re.findall(r"^\| `(\S+)` \|", table, re.M)
    )


def test_settings_become_variables(tmp_path):
    values = tmp_path / "values.yaml"
    values.write_text(
        "config: {quota-backend-bytes: 8589934592, oidc-audience: [a, b], hold-feature-level: true,"
        " auth-token-ttl: 60, client-crl-file: /crl}"
    )
    command = (
        program("helm"),
        "template",
        "martlet",
        CHART,
        SET_IMAGE,
        f"--kubeconfig={os.devnull}",
        f"--values={values}",
    )
    statefulset = yaml.safe_load(run(*command, "--show-only=templates/statefulset.yaml").stdout)
    variables = statefulset["spec"]["template"]["spec"]["containers"][0]["env"]
    expected = {"QUOTA_BACKEND_BYTES": "8589934592", "OIDC_AUDIENCE": "a,b", "HOLD_FEATURE_LEVEL": "true"}
    expected |= {"AUTH_TOKEN_TTL": "60", "CLIENT_CRL_FILE": "/crl"}
    for name, value in expected.items():
        assert {"name": f"MARTLET_{name}", "value": value} in variables


def test_the_cache_and_discovery_get_ports():
    listeners = ["config.resp=0.0.0.0:6379", "config.dns=0.0.0.0:5353", "config.xds={[::]:18000,[::1]:18001}"]
    objects = render(*listeners, "networkPolicy.enabled=true")
    wanted = {(6379, "TCP"), (5353, "TCP"), (5353, "UDP"), (18000, "TCP")}
    for ports, key in (
        (objects["Service", "martlet"]["spec"]["ports"], "port"),
        (objects["Service", "martlet-headless"]["spec"]["ports"], "port"),
        (objects["NetworkPolicy", "martlet"]["spec"]["ingress"][1]["ports"], "port"),
        (pod_template(objects)["spec"]["containers"][0]["ports"], "containerPort"),
    ):
        assert wanted <= {(port[key], port.get("protocol", "TCP")) for port in ports}
    assert "config.resp has no port" in template("config.resp=0.0.0.0", check=False).stderr


@pytest.mark.parametrize("mesh", ["istio", "linkerd"])
def test_a_mesh_is_told_about_every_port_and_pod(mesh):
    settings = "config.resp=0.0.0.0:6379,config.dns=0.0.0.0:5353,auth.clientCASecret=clients"
    external = "external.enabled=true,external.admin=true,external.domain=x.test,external.type=NodePort"
    objects = render(f"mesh={mesh}", settings, external, "podTemplate.annotations.own=kept")
    node = pod_template(objects)
    assert node["metadata"]["annotations"]["own"] == "kept"
    for pod in (node, objects["Job", "martlet-shrink"]["spec"]["template"], objects["Pod", "martlet-test"]):
        assert [name for name in pod["metadata"]["annotations"] if re.search(f"{mesh}.*[sS]idecar", name)]
    services = [item for (kind, _), item in objects.items() if kind == "Service"]
    if mesh == "istio":
        ports = [port for service in services for port in service["spec"]["ports"]]
        kinds = {(port.get("protocol"), port.get("appProtocol")) for port in ports}
        assert kinds == {(None, "tcp"), ("UDP", None)}
    else:
        ports = {str(port["containerPort"]) for port in node["spec"]["containers"][0]["ports"]}
        for item in (node, *services):
            assert set(item["metadata"]["annotations"]["config.linkerd.io/opaque-ports"].split(",")) == ports


def test_both_charts_work_as_subcharts_on_openshift(tmp_path):
    """The parent has conditions, aliases, global values, and a template with a common name."""
    aliases = {"martlet": "eventBus", "martlet-operator": "bus_operator"}
    needs = [{"name": n, "version": "*", "alias": a, "condition": f"{a}.enabled"} for n, a in aliases.items()]
    pod = {"env": [{"name": "MARTLET_USE_PROXY", "value": "true"}]}
    common = {"enabled": True, "openshift": True, "podTemplate": pod, "image": {"repository": "r.test/i"}}
    values = {alias: dict(common) for alias in aliases.values()}
    values["eventBus"]["service"] = {"ipFamilyPolicy": "PreferDualStack"}
    shutil.copytree(CHART.parent, tmp_path / "charts")
    (tmp_path / "templates").mkdir()
    for name, text in {
        "Chart.yaml": yaml.dump({"apiVersion": "v2", "name": "p", "version": "1.0.0", "dependencies": needs}),
        "values.yaml": yaml.dump(values | {"global": {"team": "a"}}),
        "templates/_own.tpl": '{{ define "operator.name" }}WRONG{{ end }}',
    }.items():
        (tmp_path / name).write_text(text)
    text = run(program("helm"), "template", "shop", tmp_path, f"--kubeconfig={os.devnull}").stdout
    objects = list(filter(None, yaml.safe_load_all(text)))
    assert all(re.fullmatch("shop-[-.a-z0-9]+", item["metadata"]["name"]) for item in objects)
    pods = [item["spec"]["template"] for item in objects if item["kind"] in ("Deployment", "StatefulSet")]
    assert [each["spec"]["containers"][0]["env"][-1] for each in pods] == pod["env"] * 2
    assert "--openshift" in text and not re.search("(runAsUser|runAsGroup|fsGroup):", text)
    services = [item["spec"] for item in objects if item["kind"] == "Service"]
    assert {service["ipFamilyPolicy"] for service in services} == {"PreferDualStack"}


def test_scaling_restarts_no_pod():
    assert pod_template(render("replicas=3")) == pod_template(render("replicas=7"))


def test_only_a_bootstrapping_release_has_founders():
    for settings, founders in (("replicas=5", ["3"]), ("replicas=1", ["1"]), ("bootstrap=false", [])):
        assert re.findall(r'POD_FOUNDERS: "(.*)"', template(settings).stdout) == founders


def test_with_cert_manager_the_output_is_reproducible_and_peers_have_their_own_ca():
    settings = (
        "tls.certManager.enabled=true,tls.certManager.issuerRef.name=corporate,auth.existingSecret=admin"
    )
    objects = render(settings)
    assert objects == render(settings) and not any(kind == "Secret" for kind, _ in objects)
    server, peer = (objects["Certificate", name]["spec"] for name in ("martlet-tls", "martlet-peer-tls"))
    assert server["issuerRef"] == {"name": "corporate"}
    assert ("Issuer", peer["issuerRef"]["name"]) in objects and "client auth" in peer["usages"]
    volumes = pod_template(objects)["spec"]["volumes"]
    mounted = {volume["secret"]["secretName"] for volume in volumes if "secret" in volume}
    assert mounted == {server["secretName"], peer["secretName"], "admin"}


def test_without_lookup_a_second_run_cannot_replace_a_secret():
    secrets = [item for (kind, _), item in render().items() if kind == "Secret"]
    assert len(secrets) == 5 and {(item["type"], item["immutable"]) for item in secrets} == {("Opaque", True)}
    own = "tls.existingCASecret=cas,auth.existingSecret=admin"
    assert render(own) == render(own)


def test_the_values_of_the_last_release_can_be_reused():
    assert pod_template(render("bootstrap=null,tls.existingCASecret=null,tls.days=1825")) == pod_template(
        render()
    )


def test_the_service_monitor_selects_one_service_under_a_job_that_the_alerts_match():
    objects = render("monitoring.serviceMonitor.enabled=true,external.enabled=true,external.domain=x.test")
    monitor = objects["ServiceMonitor", "martlet"]["spec"]
    (service,) = (
        item
        for (kind, _), item in objects.items()
        if kind == "Service"
        and monitor["selector"]["matchLabels"].items() <= item["metadata"]["labels"].items()
    )
    (endpoint,) = monitor["endpoints"]
    assert endpoint["port"] in [port["name"] for port in service["spec"]["ports"]]
    pattern = re.search(r'job=~"(.*?)"', (ROOT / "Deploy/monitoring/alerts.yml").read_text())[1]
    assert re.fullmatch(pattern, endpoint["relabelings"][0]["replacement"])


def test_the_kustomize_base_and_the_example_follow_the_chart():
    path = f"{os.path.dirname(program('helm'))}:{os.environ['PATH']}"
    base = run("Packaging/kustomize-base", cwd=ROOT, env={"PATH": path}).stdout
    assert base == (ROOT / "Deploy/kustomize/base/martlet.yaml").read_text(), "regenerate the base"
    for overlay in ("dev", "ha"):
        assert (
            MARTLET_IMAGE
            in run(program("kustomize"), "build", ROOT / "Deploy/kustomize/overlays" / overlay).stdout
        )
    assert MARTLET_IMAGE in (ROOT / "Deploy/keda/consumer.yaml").read_text()


@pytest.mark.timeout(600)
def test_install_delete_a_pod_and_upgrade_without_losing_a_write(tmp_path):
    with KubeCluster(tmp_path) as kube, kube.logs_on_failure():
        release = Release(kube, kube.create_namespace("data"))
        release.helm(
            "install",
            "minReadySeconds=0",
            "config.resp=0.0.0.0:6379,config.dns=0.0.0.0:5353,config.xds=0.0.0.0:18000",
            "networkPolicy.enabled=true",
            "zones.whenUnsatisfiable=DoNotSchedule",
        )
        members = release.wait_healthy(3)
        secrets = [kube.secret(f"martlet-{name}", "data") for name in ("admin", "ca", "peer-ca", "tls")]
        kube.helm("test", "martlet", "--namespace=data")
        assert "founders" not in release.kubectl("get", "configmaps").stdout
        status = wait_until(lambda: release.cli("cluster", "status", "-o", "json"), ignore=AssertionError)
        nodes = json.loads(status.stdout)
        assert sorted(node["rack"] for node in nodes) == ["a", "b", "c"]

        with release.traffic() as wait_for_progress:
            deleted = release.pod(1)["metadata"]["uid"]
            release.kubectl("delete", "pod", "martlet-1", "--wait=false")
            wait_until(
                lambda: release.is_ready(1) and release.pod(1)["metadata"]["uid"] != deleted, timeout=120
            )
            wait_for_progress()
            release.helm("upgrade", "image.tag=next")

        assert release.wait_healthy(3) == members
        assert secrets == [
            kube.secret(f"martlet-{name}", "data") for name in ("admin", "ca", "peer-ca", "tls")
        ]
        for ordinal in range(3):
            assert release.pod(ordinal)["spec"]["containers"][0]["image"] == NEXT_IMAGE
            log = release.logs(ordinal)
            assert "is safe to stop" in log and secrets[0]["password"] not in log
            assert release.first_listeners(ordinal) == {2380}
            # The node logs this for each listener that is open while the cluster accepts anonymous clients.
            assert "0.0.0.0:2379: anyone can" not in log and "0.0.0.0:2379: only this host" not in log
