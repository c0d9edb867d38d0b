"""The operator: scaling, upgrades, failures, tenancy and deletion."""

import re
import shutil
import signal
import threading
import uuid
from contextlib import contextmanager

import pytest
import yaml

from harness import MARTLET, ROOT, Process, free_port, run, wait_until
from harness.kube import BROKEN_IMAGE, CHART, MARTLET_IMAGE, NEXT_IMAGE, SET_IMAGE, KubeCluster
from harness.kube.api import APIError
from harness.kube.martlet_operator import (
    DENIED,
    NAME,
    OPERATOR,
    Application,
    ManagedCluster,
    Operator,
    Resource,
)

pytestmark = [pytest.mark.lifecycle, pytest.mark.timeout(1500)]
EVERYTHING = [
    {"resourceType": kind, "resourceName": "*", "operations": ["all"]} for kind in ("topic", "keyspace")
]


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    with KubeCluster(tmp_path_factory.mktemp("kube")) as kube:
        operator = Operator(kube, "resyncSeconds=10")
        yield operator
        assert DENIED not in operator.logs()


@pytest.fixture
def kube(operator):
    return operator.kube


@pytest.fixture
def cluster(kube, name):
    """A Cluster that the test still has to create. Deleting its namespace must work too."""
    cluster = ManagedCluster(kube, re.sub("[^a-z0-9]+", "-", name)[-30:].strip("-"))
    yield cluster
    print(kube.recent_logs(15))
    kube.kubectl("delete", "namespace", cluster.namespace, "--timeout=240s")


def team(cluster, tenant="acme"):
    """A new namespace that is bound to a new tenant."""
    namespace = cluster.kube.create_namespace(f"{cluster.namespace}-{tenant}")
    cluster.tenant(tenant, namespace).wait()
    return namespace


def secret(namespace, name, labels=None, **data):
    metadata = {"namespace": namespace, "name": name, "labels": labels or {}}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}


def test_scaling_and_a_broken_version_lose_no_acknowledged_record(cluster):
    cluster.create().resource.wait()
    application = cluster.writer(team(cluster))
    pods = cluster.pod_ids()
    with application.traffic() as wait_for_progress:
        cluster.kubectl("scale", cluster.resource.id, "--replicas=5")
        cluster.resource.wait().wait("Progressing=false")
        cluster.wait_healthy(5)
        wait_until(
            lambda: all(node["replicas"] for node in cluster.query("cluster", "status")), "replicas on all"
        )
        wait_for_progress()

        cluster.kubectl("scale", cluster.resource.id, "--replicas=3")
        cluster.resource.wait()
        cluster.wait_healthy(3)
        wait_until(lambda: cluster.names("pvc") == [f"data-demo-{n}" for n in range(3)], "three volumes", 120)
        assert cluster.pod_ids() == pods
        wait_for_progress()

        cluster.resource.patch(image=BROKEN_IMAGE).wait("RolledBack")
        cluster.wait_healthy(3)
        assert cluster.images() == [MARTLET_IMAGE] * 3 and cluster.pod_ids()[:2] == pods[:2]
        assert BROKEN_IMAGE in cluster.resource.wait_for("RolledBack")
    assert "this version is broken" in cluster.logs(2)
    print(cluster.kubectl("get", "martlet").stdout, *cluster.resource.events(), sep="\n")


@contextmanager
def killed_at_each_step(operator, resource):
    """Kill the leader whenever it has written a new message, and edit the resource all the time."""
    done, kills = threading.Event(), []

    def disturb():
        while not done.wait(0.5):
            annotations = {"example.org/edit": str(uuid.uuid4())}
            resource.kube.api.call("PATCH", resource.path, {"metadata": {"annotations": annotations}})
            step = re.sub(r"\d+ replicas", "", resource.condition().get("message", ""))
            if step.startswith(("adding", "moving", "stopping", "restarting")) and step not in kills:
                kills.append(step)
                operator.kube.kill(operator.leader(), NAME)

    thread = operator.kube.api.spawn(disturb)
    try:
        yield kills
    finally:
        done.set()
        thread.join()


def test_every_step_survives_a_crash_of_the_operator_and_conflicting_edits(operator, cluster):
    cluster.create().resource.wait()
    with cluster.writer(team(cluster)).traffic(), killed_at_each_step(operator, cluster.resource) as kills:
        cluster.resource.patch(replicas=4).wait()
        cluster.resource.patch(replicas=3).wait()
        cluster.resource.patch(image=NEXT_IMAGE).wait()
    cluster.wait_healthy(3)
    assert cluster.images() == [NEXT_IMAGE] * 3 and len(kills) >= 4, kills
    # Each Pod was replaced once.
    assert len(list(cluster.kube.folder.glob(f"pods/{cluster.namespace}_demo-[012]_*"))) == 6


def test_an_upgrade_waits_for_health_and_an_image_that_never_starts_times_out(kube, cluster):
    cluster.create(upgrade={"canarySeconds": 3, "timeoutSeconds": 30}).resource.wait()
    pods = cluster.pod_ids()
    cluster.resource.patch(image="example.invalid/missing").wait_for("RolledBack", "ImagePullBackOff")
    cluster.resource.patch(image=MARTLET_IMAGE, upgrade={"timeoutSeconds": 600}).wait()
    assert cluster.pod_ids()[:2] == pods[:2]

    def signal_node(name):
        script = f'for p in /proc/[0-9]*; do [[ $(<$p/comm) != martlet ]] || kill -{name} "${{p##*/}}"; done'
        kube.exec("demo-0", "bash", "-c", script, namespace=cluster.namespace)

    pods = cluster.pod_ids()
    signal_node("STOP")
    cluster.resource.wait_for("Degraded", "demo-0")
    cluster.resource.patch(image=NEXT_IMAGE).wait_for("UpgradeBlocked", "demo-0")
    assert cluster.pod_ids() == pods
    signal_node("CONT")
    cluster.resource.wait_for("Upgrading", "the canary demo-2")
    assert (
        kube.get("configmap/demo-env", namespace=cluster.namespace)["data"]["MARTLET_HOLD_FEATURE_LEVEL"]
        == "true"
    )
    assert cluster.resource.wait().get()["status"]["image"] == NEXT_IMAGE


def test_a_node_that_lost_its_volume_is_replaced(kube, cluster):
    def claim(ordinal):
        return kube.get(f"pvc/data-demo-{ordinal}", namespace=cluster.namespace)

    def delete_claim(ordinal):
        cluster.kubectl("delete", "pvc", f"data-demo-{ordinal}", "--wait=false")

    def lose_volume(ordinal):
        path = f"/api/v1/persistentvolumes/{claim(ordinal)['spec']['volumeName']}"
        kube.api.call("DELETE", path)
        kube.api.call("PATCH", path, {"metadata": {"finalizers": None}}, ignore=(404,))

    def wipe_volume(ordinal):
        shutil.rmtree(kube.volumes.directory(claim(ordinal)) / "data", ignore_errors=True)
        kube.kill(f"demo-{ordinal}", cluster.namespace)

    cluster.create().resource.wait()
    with cluster.writer(team(cluster)).traffic() as wait_for_progress:
        for ordinal, fault in enumerate((delete_claim, lose_volume, wipe_volume)):
            name = f"demo-{ordinal}"
            old = cluster.wait_healthy(3)[name]
            fault(ordinal)
            wait_until(lambda: cluster.wait_healthy(3)[name] != old, f"a new {name}", 240)  # noqa: B023
            cluster.resource.wait()
            wait_for_progress()


def test_a_cluster_that_lost_all_volumes_waits_until_it_is_created_again(kube, cluster):
    cluster.create().resource.wait()
    members = cluster.wait_healthy(3)
    cluster.kubectl("delete", "pvc", "--all", "--wait=false")
    cluster.kubectl("delete", "pod", "--all", "--grace-period=1")
    for ordinal in range(3):
        wait_until(lambda: "founds no cluster" in cluster.logs(ordinal), "the Pod to wait", 120)  # noqa: B023
    cluster.resource.wait_for("Degraded", "is not ready")
    cluster.kubectl("delete", cluster.resource.id, "--cascade=foreground")
    cluster.create().resource.wait()
    assert cluster.wait_healthy(3).keys() == members.keys()


def test_availability_is_reported_while_the_spec_is_invalid(kube, cluster):
    def available():
        return cluster.resource.condition("Available").get("status")

    cluster.create().resource.wait()
    cluster.resource.patch(settings={"data-dir": "/x"}).wait_for("InvalidSpec", "data-dir")
    assert available() == "True"
    cluster.kubectl("scale", "statefulset/demo", "--replicas=0")
    wait_until(lambda: available() == "False", "the outage to be reported", 240)


def test_a_standby_takes_over_and_an_expired_watch_is_renewed(operator, kube, cluster):
    cluster.create(replicas=1).resource.wait()
    frozen = operator.leader()
    kube.kill(frozen, NAME, signal.SIGSTOP)
    cluster.add("Topic", f"{cluster.namespace}/after-failover").wait()
    assert operator.leader() != frozen
    kube.kill(frozen, NAME, signal.SIGCONT)
    wait_until(lambda: "lost the leader election lease" in kube.logs(frozen, NAME), "the old leader to exit")

    # A change of the CRD restarts the API server's cache, which then lacks the operator's version.
    leader = operator.leader()
    path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/topics.martlet.dev"
    kube.api.call("PATCH", path, {"spec": {"names": {"shortNames": ["mtopic", "changed"]}}})
    wait_until(lambda: "the watch expired" in kube.logs(leader, NAME), "an expired watch", 120)
    cluster.add("Topic", f"{cluster.namespace}/after-expiry").wait()

    address = kube.pod(leader, NAME)["status"]["podIP"]
    assert "martlet_operator_leader 1" in kube.run("curl", "-sf", f"http://{address}:8081/metrics").stdout


def test_a_namespace_manages_only_its_own_tenant(kube, cluster):
    cluster.create().resource.wait()
    acme, beta = team(cluster), team(cluster, "beta")
    second = kube.create_namespace(f"{acme}-2")
    tenant = Resource(kube, "Tenant", cluster.namespace, "acme").patch(namespaces=[acme, second])
    # Everything below works with a node down.
    kube.kubectl("cordon", "--selector=kubernetes.io/os")
    cluster.kubectl("delete", "pod", "demo-2")
    try:
        cluster.resource.wait_for("Degraded", "demo-2")
        views = {
            ns: Application(cluster, cluster.add("User", f"{ns}/app", acls=EVERYTHING).wait())
            for ns in (acme, beta)
        }
        first = cluster.add("Topic", f"{acme}/orders", partitions=2, deletionPolicy="Delete").wait()
        cluster.add("Topic", f"{beta}/orders", partitions=3).wait()

        for other in ("acme", "default"):
            cluster.add("User", f"{beta}/in-{other}", tenant=other).wait_for("NamespaceNotAllowed")
        Resource(kube, "Tenant", beta, "acme").create(
            clusterRef={"name": "demo"}, namespaces=[beta]
        ).wait_for("ClusterNotFound")
        Resource(kube, "Backup", beta, "all").create(clusterRef=cluster.reference).wait_for("ClusterNotFound")
        cluster.tenant("default", beta).wait_for("InvalidSpec")
        cluster.add("User", f"{cluster.namespace}/admin").wait_for("InvalidSpec", "the operator logs in")

        rival = cluster.add("Topic", f"{second}/rival", name="orders", partitions=4, deletionPolicy="Delete")
        rival.wait_for("NameConflict", f"{acme}/orders")
        assert [view.topics() for view in views.values()] == [{"orders": 2}, {"orders": 3}]
        views[acme].kcat("-P", "-t", "orders", input="kept\n")
        first.delete()
        rival.wait()
        assert views[acme].topics() == {"orders": 4}

        tenant.patch(namespaces=[acme])
        rival.wait_for("NamespaceNotAllowed")
        rival.delete()
        assert views[acme].kcat("-C", "-t", "orders", "-e") == "kept\n"
    finally:
        kube.kubectl("uncordon", "--selector=kubernetes.io/os")

    kube.kubectl("create", "rolebinding", "dev", "--clusterrole=edit", "--user=dev", f"--namespace={acme}")

    def may(*words):
        return (
            kube.kubectl("auth", "can-i", *words, "--as=dev", f"--namespace={acme}", check=False).returncode
            == 0
        )

    wait_until(lambda: may("create", "mtopic"))
    assert not (
        may("create", "mtenant")
        or may("create", "mcluster")
        or may("update", "mtopic", "--subresource=status")
    )


def test_a_user_has_exactly_its_acls_and_only_its_own_secret(kube, cluster):
    cluster.create(replicas=1).resource.wait()
    ns = team(cluster)
    kube.apply(secret(ns, "database", password="not for Martlet"))
    cluster.add("User", f"{ns}/database").wait_for("NameConflict", "secretName")
    user = cluster.add(
        "User", f"{ns}/bob", passwordFrom={"name": "database", "key": "password"}, acls=EVERYTHING
    )
    user.wait_for("SecretUnusable", "martlet.dev/password")
    cluster.add("User", f"{ns}/bad", acls=[*EVERYTHING, EVERYTHING[0] | {"host": "nowhere"}]).wait_for(
        "Rejected"
    )
    described = cluster.query("tenant", "describe", "acme")
    assert (described["users"], described["acls"]) == (0, 0)
    assert kube.secret("database", ns) == {"password": "not for Martlet"}

    kube.apply(secret(ns, "given", {"martlet.dev/password": "true"}, password="first\n"))
    old = Application(
        cluster, user.patch(passwordFrom={"name": "given"}, quotas={"write-rate": "1Mi"}).wait()
    )
    assert old.secret["password"] == "first"
    old.etcdctl("put", "k", "v")
    assert "1MiB" in cluster.cli("quota", "list", "--tenant", "acme").stdout
    kube.apply(secret(ns, "given", {"martlet.dev/password": "true"}, password="second"))
    wait_until(lambda: kube.secret("bob", ns)["password"] == "second", "the new password")
    assert old.etcdctl("get", "k", check=False).returncode != 0

    cluster.cli("acl", "add", "--tenant", "acme", "--allow", "bob", "--operation", "read", "--group", "extra")
    reader = Application(cluster, user.patch(acls=[EVERYTHING[1] | {"operations": ["read"]}]).wait())
    assert cluster.query("tenant", "describe", "acme")["acls"] == 1
    assert "permission denied" in reader.etcdctl("put", "k", "w", check=False).stderr
    user.delete()
    described = cluster.query("tenant", "describe", "acme")
    assert (described["users"], described["acls"]) == (0, 0)
    wait_until(
        lambda: not kube.api.call("GET", f"/api/v1/namespaces/{ns}/secrets/bob", ignore=(404,)), timeout=120
    )


def test_an_invalid_resource_changes_nothing_and_drift_is_undone(kube, cluster):
    cluster.create().resource.wait()
    ns = team(cluster)
    view = Application(cluster, cluster.add("User", f"{ns}/app", acls=EVERYTHING).wait())
    topic = cluster.add("Topic", f"{ns}/orders", partitions=3).wait()
    topic.patch(partitions=1).wait_for("Rejected", "can only be increased")
    topic.patch(partitions=5, settings={"retention.mz": 1}).wait_for("Rejected", "retention.mz")
    topic.patch(settings={"retention.mz": [1]}).wait_for("InvalidSpec", "settings.retention.mz")
    assert view.topics() == {"orders": 3}
    topic.patch(
        settings={"retention.mz": None, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.25}
    ).approve("compaction").wait()
    cluster.add("Keyspace", f"{ns}/dotted.name").wait_for("InvalidSpec", "invalid keyspace name")
    cluster.tenant("gamma", quotas={"storage": "lots"}).wait_for("InvalidSpec", "storage quota 'lots'")

    for resource, spec, message in (
        (topic, {"name": "other"}, "name is immutable"),
        (topic, {"clusterRef": {"name": "other"}}, "clusterRef is immutable"),
        (cluster.resource, {"replicas": 2}, "two nodes tolerate no failure"),
    ):
        with pytest.raises(APIError, match=message):
            resource.patch(**spec)

    def statefulset():
        return kube.get("statefulset/demo", namespace=cluster.namespace)

    generation, pods = statefulset()["metadata"]["generation"], cluster.pod_ids()
    for spec, undo, text in (
        ({"replicas": 1}, {"replicas": 3}, "at least 3"),
        ({"replicas": 4, "settings": {"data-dir": "/x"}}, {"replicas": 3, "settings": None}, "data-dir"),
        ({"pod": {"tolerations": [{"operator": "Sometimes"}]}}, {"pod": None}, "Sometimes"),
        ({"pod": {"tolerations": [{"kye": "a"}]}}, {"pod": None}, "kye"),
    ):
        cluster.resource.patch(**spec).wait_for("InvalidSpec", text)
        cluster.resource.patch(**undo).wait()
    assert (statefulset()["metadata"]["generation"], cluster.pod_ids()) == (generation, pods)

    cluster.kubectl("delete", "service", "demo")
    cluster.kubectl("scale", "statefulset/demo", "--replicas=0")
    wait_until(lambda: "demo" in cluster.names("service") and statefulset()["spec"]["replicas"] == 3)
    cluster.wait_healthy(3)


def test_deletion_keeps_the_data_unless_the_policy_says_otherwise(kube, cluster):
    cluster.create().resource.wait()
    ns = team(cluster)
    user = cluster.add("User", f"{ns}/app", acls=EVERYTHING, deletionPolicy="Retain").wait()
    view = Application(cluster, user)
    resources = [
        cluster.add(
            kind, f"{ns}/{policy.lower()}", **{"deletionPolicy": policy} if policy == "Delete" else {}
        )
        for kind in ("Topic", "Keyspace")
        for policy in ("Default-policy", "Delete")
    ]
    resources = [resource.wait() for resource in resources]
    view.kcat("-P", "-t", "default-policy", input="kept\n")
    for resource in (*resources, user, Resource(kube, "Tenant", cluster.namespace, "acme")):
        resource.delete()
    cluster.resource.delete()
    wait_until(lambda: not cluster.names("pod"), "the Pods to go", 240)
    assert len(cluster.names("pvc")) == 3

    admin = kube.secret("demo-admin", cluster.namespace)
    cluster.kubectl("delete", "secret", "demo-admin")
    cluster.create().resource.wait_for("SecretUnusable", "restore the Secret demo-admin")
    kube.apply(secret(cluster.namespace, "demo-admin", **admin))
    cluster.resource.wait()
    assert (
        list(view.topics()) == ["default-policy"]
        and view.kcat("-C", "-t", "default-policy", "-e") == "kept\n"
    )
    assert cluster.query("tenant", "describe", "acme")["keyspaces"] == 2
    tenant = cluster.tenant("acme", ns, deletionPolicy="Delete").wait()
    assert Application(cluster, cluster.add("User", f"{ns}/app").wait()).secret == view.secret
    tenant.delete()
    assert "acme" not in cluster.cli("tenant", "list").stdout

    cluster.resource.patch(deletionPolicy="Delete").delete()
    wait_until(
        lambda: cluster.names("pvc,secret") == ["demo-admin"], "only the user's own Secret to stay", 240
    )


def test_a_backup_completes_and_is_deleted_by_its_policy(kube, cluster):
    store = kube.folder / "backups"
    store.mkdir()
    store.chmod(0o777)
    kube.kubectl("label", "namespace", cluster.namespace, "pod-security.kubernetes.io/enforce-")
    cluster.create().resource.wait()
    backup = Resource(kube, "Backup", cluster.namespace, "first").create(clusterRef={"name": "demo"})
    backup.wait_for("Rejected", "--backup-store")
    pod = {
        "volumes": [{"name": "backups", "hostPath": {"path": str(store)}}],
        "volumeMounts": [{"name": "backups", "mountPath": "/backups"}],
    }
    cluster.resource.patch(settings={"backup-store": "/backups"}, pod=pod).wait()
    kept = backup.wait().get()["status"]["backup"]
    cluster.kube.exec(
        "demo-1", "martlet", "backup", "verify", kept, "--object-store=/backups", namespace=cluster.namespace
    )
    second = Resource(kube, "Backup", cluster.namespace, "second").create(clusterRef={"name": "demo"}).wait()
    second.patch(deletionPolicy="Delete").wait().delete()
    backup.delete()
    assert [path.name for path in (store / "backups/manifests").iterdir() if path.is_file()] == [kept]


def served_name(cluster, port):
    """The common name in the certificate of a port of demo-0."""
    address = f"demo-0.demo-headless.{cluster.namespace}.svc.cluster.local:{port}"
    output = cluster.kube.run("openssl", "s_client", "-connect", address, input="", check=False).stdout
    return re.search(r"^subject=CN ?= ?(\S+)", output, re.M)[1]


def test_given_certificates_are_used_and_those_of_an_older_operator_are_replaced(kube, cluster, tmp_path):
    ns = cluster.namespace
    hosts = f"given=*.demo-headless.{ns}.svc.cluster.local,{cluster.host}"
    run(MARTLET, "certs", "init", "--dir", tmp_path)
    run(MARTLET, "certs", "issue", "--dir", tmp_path, "--node", hosts)
    files = {path.name: path.read_text() for path in (tmp_path / "nodes/given").iterdir()}
    given = {
        name: {"tls.crt": files[f"{stem}.pem"], "tls.key": files[f"{stem}.key"], "ca.crt": files[ca]}
        for name, stem, ca in (
            ("demo-tls", "server", "client-ca.pem"),
            ("demo-peer-tls", "peer", "peer-ca.pem"),
        )
    }
    for name, data in given.items():
        kube.apply(secret(ns, name, **data))
    cluster.create().resource.wait()
    assert [served_name(cluster, port) for port in (2379, 2380)] == ["given", "given"]
    assert "demo-ca" not in cluster.names("secret")

    def hand_over(name):
        """With these labels, the Secret and the Pods are as the operator of 0.2.0 left them."""
        labels = "app.kubernetes.io/managed-by=martlet-operator", "martlet.dev/cluster=demo"
        cluster.kubectl("label", "secret", name, *labels)

    def names_after_rollout():
        cluster.resource.wait_for("Upgrading")
        cluster.resource.wait()
        return [served_name(cluster, port) for port in (2379, 2380)]

    with cluster.writer(team(cluster)).traffic():
        hand_over("demo-peer-tls")
        cluster.resource.wait_for("SecretUnusable", "restore the Secret demo-ca")
        kube.apply(secret(ns, "demo-ca", **{path.name: path.read_text() for path in tmp_path.glob("*-ca.*")}))
        assert names_after_rollout() == ["given", "demo-0"]
        hand_over("demo-tls")
        assert names_after_rollout() == ["demo-0", "demo-0"]
    assert {name: kube.secret(name, ns) for name in given} == given


def test_the_pod_is_the_charts_and_follows_a_change_of_the_cas(kube, cluster, tmp_path):
    cluster.create().resource.wait()
    flags = SET_IMAGE, "--set=fullnameOverride=demo", "--show-only=templates/statefulset.yaml"
    rendered = kube.helm("template", "demo", CHART, *flags)
    charts = yaml.safe_load(
        kube.kubectl("create", "--dry-run=server", "-f-", "-oyaml", input=rendered.stdout).stdout
    )

    def essence(statefulset):
        pod = statefulset["spec"]["template"]["spec"]
        (container,) = pod["containers"]
        names = {each["name"] for each in container["env"]}
        container["env"] = names - {"MARTLET_HOLD_FEATURE_LEVEL", "POD_CAS"}
        # The operator's Services name the Redis port by its number.
        container["ports"] = [each for each in container["ports"] if each["name"] != "resp"]
        # The chart keeps each CA in a Secret of its own.
        (cas,) = (each for each in container["volumeMounts"] if each["mountPath"] == "/etc/martlet/ca")
        pod["volumes"] = [each for each in pod["volumes"] if each["name"] != cas["name"]]
        cas["name"] = "ca"
        for owner, name in ((container, "ports"), (container, "volumeMounts"), (pod, "volumes")):
            owner[name].sort(key=lambda each: each["name"])
        # These name the Pod's labels or its ServiceAccount.
        skipped = "affinity", "topologySpreadConstraints", "serviceAccount", "serviceAccountName"
        return {name: value for name, value in pod.items() if name not in skipped}

    assert essence(kube.get("statefulset/demo", namespace=cluster.namespace)) == essence(charts)

    cas, pods = kube.secret("demo-ca", cluster.namespace), cluster.pod_ids()
    assert kube.secret("demo-tls", cluster.namespace) == {"ca.crt": cas["client-ca.pem"]}
    assert served_name(cluster, 2379) == "demo-0"
    run(MARTLET, "certs", "init", "--dir", tmp_path)
    cas["client-ca.pem"] += (tmp_path / "client-ca.pem").read_text()
    kube.apply(secret(cluster.namespace, "demo-ca", **cas))
    wait_until(lambda: all("reloaded TLS file" in cluster.logs(n) for n in range(3)), "the new CA", 120)
    wait_until(
        lambda: kube.secret("demo-tls", cluster.namespace)["ca.crt"] == cas["client-ca.pem"], timeout=120
    )
    assert cluster.wait_healthy(3) and cluster.pod_ids() == pods

    kube.apply(
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "taken-env"}}, cluster.namespace
    )
    taken = Resource(kube, "Cluster", cluster.namespace, "taken").create(image=MARTLET_IMAGE)
    taken.wait_for("NameConflict", "ConfigMap taken-env")
    assert not [name for name in cluster.names("secret,service,statefulset") if name.startswith("taken")]


def test_the_manuals_example_works_with_an_operator_that_has_only_those_namespaces(tmp_path):
    manual = (ROOT / "docs/operations/operator.md").read_text()
    with KubeCluster(tmp_path) as kube, kube.logs_on_failure():
        namespaces = [kube.create_namespace(name) for name in ("martlet", "shop")]
        operator = Operator(kube, "replicas=1", "watchNamespaces={martlet,shop}")
        for block in re.findall(r"```yaml\n(apiVersion.*?)```", manual, re.S):
            kube.apply(block)
        for namespace, kinds in zip(namespaces, ("mcluster,mtenant", "martlet"), strict=True):
            kube.kubectl(
                "wait", kinds, "--all", f"--namespace={namespace}", "--for=condition=Ready", "--timeout=240s"
            )
        account = f"--as=system:serviceaccount:{NAME}:{NAME}"
        for words in ("get secrets -n default", "list secrets -n shop", "create pods -n martlet"):
            assert kube.kubectl("auth", "can-i", *words.split(), account, check=False).stdout == "no\n"

        # The same executable runs outside a Pod, and releases its lease when it stops.
        flags = f"--kubeconfig={kube.kubeconfig}", "--namespace=default", f"--http-port={free_port()}"
        with Process([OPERATOR, *flags], tmp_path / "outside.log") as outside:
            wait_until(lambda: "became the leader" in outside.log, "the operator outside")
            assert outside.stop() == 0
        assert kube.get(f"lease/{NAME}")["spec"]["holderIdentity"] == "" and DENIED not in operator.logs()
    missing = run(OPERATOR, f"--kubeconfig={tmp_path}/missing", check=False)
    assert missing.returncode == 1 and "cannot read" in missing.stderr
