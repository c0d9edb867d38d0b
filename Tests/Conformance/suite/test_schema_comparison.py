"""The long variants of test_schema_formats.py: `make conformance MARK=faults FILTER=schema_comparison`."""

import pytest

from harness.schema_formats import compare_avro_records, compare_avro_verdicts, start_registry

pytestmark = pytest.mark.faults


@pytest.fixture(scope="module")
def registry(make_module_cluster):
    return start_registry(make_module_cluster)


@pytest.mark.parametrize("batch", range(10))
def test_avro_verdicts_match_apache_avro(registry, name, batch):
    compare_avro_verdicts(registry, name, range(1000 + 40 * batch, 1040 + 40 * batch), changes=50)


def test_avro_records_decode_as_in_fastavro(registry, name):
    compare_avro_records(registry, name, range(1000, 1300), values=20)
