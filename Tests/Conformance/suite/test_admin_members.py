"""The admin API's routes for members and upgrades, on nodes with TLS and authentication."""

import pytest

from harness import create_topic, free_port, wait_until
from harness.admin import AdminAPI, APIError, with_admin_api


def test_members_are_added_and_removed_with_a_node_down(make_cluster):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False))
    root, acme = AdminAPI.of(tenants.root), AdminAPI.of(tenants.create_tenant("acme"))

    def nodes():
        return {node["id"]: node for node in root.get("cluster", consistency="linearizable")["nodes"]}

    wait_until(lambda: not root.get("cluster")["under_replicated"], "a healthy cluster")
    voter, _, last = nodes()
    url = f"https://{tenants.cluster.host}:{free_port()}"
    learner = wait_until(lambda: root.post("nodes", {"peer_url": url}), "a learner", ignore=APIError)["id"]
    assert nodes()[learner]["learner"] and nodes()[learner]["peer_urls"] == [url]
    assert root.status("PATCH", f"nodes/{learner}", {"learner": False}) == 409
    root.patch(f"nodes/{voter}", {"learner": False})
    for body in ({}, {"learner": True}, {"drained": True, "leaving": False}):
        assert root.status("PATCH", f"nodes/{voter}", body) == 400
    assert root.status("POST", "nodes", {"peer_url": "nonsense"}) == 400
    assert root.status("DELETE", "nodes/1") == root.status("DELETE", "backups/none") == 404
    for method, path, body in (
        ("POST", "nodes", {"peer_url": url}),
        ("DELETE", f"nodes/{learner}", None),
        ("PATCH", f"nodes/{learner}", {"learner": False}),
        ("PATCH", f"nodes/{learner}", {"leaving": False}),
        ("POST", "upgrade", {}),
        ("DELETE", "backups/none", None),
    ):
        assert acme.status(method, path, body) == 403, path
    root.delete(f"nodes/{learner}")
    wait_until(lambda: learner not in nodes(), "the learner's removal")

    levels = root.get("upgrade")
    assert root.post("upgrade", {"dry_run": True})["level"] == levels["level"] == levels["newest_level"]
    assert len(levels["nodes"]) == 3

    create_topic(tenants.root, "kept")
    tenants.degrade()
    wait_until(lambda: root.status("DELETE", f"nodes/{last}") == 200, "the removal to start")
    wait_until(lambda: last not in nodes(), "the removal")
    wait_until(
        lambda: not any(node["replicas"] for node in root.get("cluster")["removed_nodes"]), "its replicas"
    )
    with pytest.raises(APIError, match="consistency must be one of"):
        root.get("cluster", consistency="strong")
