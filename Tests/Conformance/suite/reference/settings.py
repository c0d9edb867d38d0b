"""Topic, cluster and group settings, as a running node describes and validates them."""

import re

from kafka.protocol.admin import DescribeConfigsRequest, IncrementalAlterConfigsRequest

from .markdown import code, prose, quantity, table

RESOURCE_NAME = "reference"
RESOURCE_TYPES = {"topic": 2, "cluster": 4, "group": 32}
INT64_MAX = str(2**63 - 1)


def _default(setting):
    if setting.value == INT64_MAX:
        return "no limit"
    unit = setting.name.rpartition(".")[2]
    if unit in ("ms", "bytes") and re.fullmatch(r"\d{4,}", setting.value or ""):
        return quantity(int(setting.value), unit)
    return code(setting.value)


def _valid_values(connection, resource, name):
    """What the node says that it expects when it rejects a value; empty for free text."""
    request = IncrementalAlterConfigsRequest(
        version=1, resources=[(*resource, [(name, 0, "?")])], validate_only=True
    )
    expected = (connection.call(request).responses[0].error_message or "").partition("expected ")[2]
    expected = re.sub(r"^(a number from|one of) |, or a (size such|duration in whole) .*", "", expected)
    return prose(
        expected.replace(f" to {INT64_MAX}", " or more").replace(f"{-(2**63)} or more", "any number")
    )


def described(cluster, kind, *prefixes):
    """The writable settings of a kind of resource, or only those with one of the prefixes."""
    resource = source = (RESOURCE_TYPES[kind], RESOURCE_NAME)
    if kind == "cluster":
        # Cluster settings are changed under the empty name, but only a broker lists their defaults.
        resource, source = (resource[0], ""), (resource[0], str(min(cluster.brokers())))
    with cluster.raw_kafka() as connection:
        request = DescribeConfigsRequest(version=4, resources=[(*source, None)], include_documentation=True)
        [result] = connection.call(request).results
        assert not result.error_code, result.error_message
        rows = [
            (
                code(setting.name),
                # It depends on the number of nodes.
                "" if setting.name.endswith("replication.factor") else _default(setting),
                _valid_values(connection, resource, setting.name),
                prose(setting.documentation or ""),
            )
            for setting in sorted(result.configs, key=lambda setting: setting.name)
            if not setting.read_only and setting.name.startswith(prefixes or "")
        ]
    return table(("setting", "default", "values", "meaning"), rows)
