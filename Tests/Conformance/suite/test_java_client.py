"""Apache Kafka's Java client on three nodes with TLS and authentication."""

import pytest


def test_admin_calls(make_cluster, java, name):
    java.run("AdminCalls", make_cluster(3, secured=True).java_properties(), name)


@pytest.mark.long
def test_admin_calls_with_a_node_down(degraded, java, name):
    java.run("AdminCalls", degraded.java_properties(), name)


@pytest.mark.long
def test_producers_recover_from_timeouts_and_rebalances(degraded, java, name):
    java.run("TransactionRecovery", degraded.java_properties(), name)
