"""The long comparison with flagd's evaluator: `make flags-against-flagd`."""

import pytest

from harness.admin import with_admin_api
from harness.flags import compare_with_flagd


@pytest.mark.timeout(3000)
def test_ten_thousand_contexts_get_the_results_of_flagd(make_cluster):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False)).degrade()
    reasons = compare_with_flagd(tenants.create_tenant("acme"), range(100), context_count=100, flag_count=18)
    print(dict(reasons))
    assert reasons.total() == 10_000 * 20
    assert min(reasons[each] for each in ("TARGETING_MATCH", "DEFAULT", "STATIC", "DISABLED", "ERROR")) > 100
