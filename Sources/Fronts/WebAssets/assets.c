/* Embeds the console and the OpenAPI document. The compiler tracks each #embed as a dependency. */
#include "assets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const martlet_asset assets[] = {
    {"openapi.yaml", (const unsigned char[]){
#embed "../AdminAPI/openapi.yaml" suffix(, 0)
    }},
    {"console/app.css", (const unsigned char[]){
#embed "console/app.css" suffix(, 0)
    }},
    {"console/core/api.js", (const unsigned char[]){
#embed "console/core/api.js" suffix(, 0)
    }},
    {"console/core/bytes.js", (const unsigned char[]){
#embed "console/core/bytes.js" suffix(, 0)
    }},
    {"console/core/csv.js", (const unsigned char[]){
#embed "console/core/csv.js" suffix(, 0)
    }},
    {"console/core/diff.js", (const unsigned char[]){
#embed "console/core/diff.js" suffix(, 0)
    }},
    {"console/core/dom.js", (const unsigned char[]){
#embed "console/core/dom.js" suffix(, 0)
    }},
    {"console/core/format.js", (const unsigned char[]){
#embed "console/core/format.js" suffix(, 0)
    }},
    {"console/core/json.js", (const unsigned char[]){
#embed "console/core/json.js" suffix(, 0)
    }},
    {"console/core/polling.js", (const unsigned char[]){
#embed "console/core/polling.js" suffix(, 0)
    }},
    {"console/core/resource.js", (const unsigned char[]){
#embed "console/core/resource.js" suffix(, 0)
    }},
    {"console/core/router.js", (const unsigned char[]){
#embed "console/core/router.js" suffix(, 0)
    }},
    {"console/core/text.js", (const unsigned char[]){
#embed "console/core/text.js" suffix(, 0)
    }},
    {"console/core/storage.js", (const unsigned char[]){
#embed "console/core/storage.js" suffix(, 0)
    }},
    {"console/core/theme.js", (const unsigned char[]){
#embed "console/core/theme.js" suffix(, 0)
    }},
    {"console/core/url.js", (const unsigned char[]){
#embed "console/core/url.js" suffix(, 0)
    }},
    {"console/favicon.svg", (const unsigned char[]){
#embed "console/favicon.svg" suffix(, 0)
    }},
    {"console/index.html", (const unsigned char[]){
#embed "console/index.html" suffix(, 0)
    }},
    {"console/main.js", (const unsigned char[]){
#embed "console/main.js" suffix(, 0)
    }},
    {"console/pages.js", (const unsigned char[]){
#embed "console/pages.js" suffix(, 0)
    }},
    {"console/pages/access/acls.js", (const unsigned char[]){
#embed "console/pages/access/acls.js" suffix(, 0)
    }},
    {"console/pages/access/audit.js", (const unsigned char[]){
#embed "console/pages/access/audit.js" suffix(, 0)
    }},
    {"console/pages/access/quotas.js", (const unsigned char[]){
#embed "console/pages/access/quotas.js" suffix(, 0)
    }},
    {"console/pages/access/tenant-filter.js", (const unsigned char[]){
#embed "console/pages/access/tenant-filter.js" suffix(, 0)
    }},
    {"console/pages/access/tenant.js", (const unsigned char[]){
#embed "console/pages/access/tenant.js" suffix(, 0)
    }},
    {"console/pages/access/tenants.js", (const unsigned char[]){
#embed "console/pages/access/tenants.js" suffix(, 0)
    }},
    {"console/pages/access/users.js", (const unsigned char[]){
#embed "console/pages/access/users.js" suffix(, 0)
    }},
    {"console/pages/cache/cache.js", (const unsigned char[]){
#embed "console/pages/cache/cache.js" suffix(, 0)
    }},
    {"console/pages/cache/key.js", (const unsigned char[]){
#embed "console/pages/cache/key.js" suffix(, 0)
    }},
    {"console/pages/cluster/diagnostics.js", (const unsigned char[]){
#embed "console/pages/cluster/diagnostics.js" suffix(, 0)
    }},
    {"console/pages/cluster/health.js", (const unsigned char[]){
#embed "console/pages/cluster/health.js" suffix(, 0)
    }},
    {"console/pages/cluster/node-names.js", (const unsigned char[]){
#embed "console/pages/cluster/node-names.js" suffix(, 0)
    }},
    {"console/pages/cluster/nodes.js", (const unsigned char[]){
#embed "console/pages/cluster/nodes.js" suffix(, 0)
    }},
    {"console/pages/cluster/overview.js", (const unsigned char[]){
#embed "console/pages/cluster/overview.js" suffix(, 0)
    }},
    {"console/pages/cluster/storage.js", (const unsigned char[]){
#embed "console/pages/cluster/storage.js" suffix(, 0)
    }},
    {"console/pages/cluster/traffic-charts.js", (const unsigned char[]){
#embed "console/pages/cluster/traffic-charts.js" suffix(, 0)
    }},
    {"console/pages/flags/edit.js", (const unsigned char[]){
#embed "console/pages/flags/edit.js" suffix(, 0)
    }},
    {"console/pages/flags/flag-set.js", (const unsigned char[]){
#embed "console/pages/flags/flag-set.js" suffix(, 0)
    }},
    {"console/pages/flags/flag-sets.js", (const unsigned char[]){
#embed "console/pages/flags/flag-sets.js" suffix(, 0)
    }},
    {"console/pages/flags/history.js", (const unsigned char[]){
#embed "console/pages/flags/history.js" suffix(, 0)
    }},
    {"console/pages/groups/group.js", (const unsigned char[]){
#embed "console/pages/groups/group.js" suffix(, 0)
    }},
    {"console/pages/groups/groups.js", (const unsigned char[]){
#embed "console/pages/groups/groups.js" suffix(, 0)
    }},
    {"console/pages/groups/reset-offsets.js", (const unsigned char[]){
#embed "console/pages/groups/reset-offsets.js" suffix(, 0)
    }},
    {"console/pages/keys/edit-key.js", (const unsigned char[]){
#embed "console/pages/keys/edit-key.js" suffix(, 0)
    }},
    {"console/pages/keys/history.js", (const unsigned char[]){
#embed "console/pages/keys/history.js" suffix(, 0)
    }},
    {"console/pages/keys/key.js", (const unsigned char[]){
#embed "console/pages/keys/key.js" suffix(, 0)
    }},
    {"console/pages/keys/keyspace.js", (const unsigned char[]){
#embed "console/pages/keys/keyspace.js" suffix(, 0)
    }},
    {"console/pages/keys/keyspaces.js", (const unsigned char[]){
#embed "console/pages/keys/keyspaces.js" suffix(, 0)
    }},
    {"console/pages/keys/links.js", (const unsigned char[]){
#embed "console/pages/keys/links.js" suffix(, 0)
    }},
    {"console/pages/keys/revert.js", (const unsigned char[]){
#embed "console/pages/keys/revert.js" suffix(, 0)
    }},
    {"console/pages/keys/watch.js", (const unsigned char[]){
#embed "console/pages/keys/watch.js" suffix(, 0)
    }},
    {"console/pages/query/query.js", (const unsigned char[]){
#embed "console/pages/query/query.js" suffix(, 0)
    }},
    {"console/pages/queues/queue.js", (const unsigned char[]){
#embed "console/pages/queues/queue.js" suffix(, 0)
    }},
    {"console/pages/queues/queues.js", (const unsigned char[]){
#embed "console/pages/queues/queues.js" suffix(, 0)
    }},
    {"console/pages/queues/settings.js", (const unsigned char[]){
#embed "console/pages/queues/settings.js" suffix(, 0)
    }},
    {"console/pages/recovery/backups.js", (const unsigned char[]){
#embed "console/pages/recovery/backups.js" suffix(, 0)
    }},
    {"console/pages/recovery/jobs.js", (const unsigned char[]){
#embed "console/pages/recovery/jobs.js" suffix(, 0)
    }},
    {"console/pages/recovery/mirrors.js", (const unsigned char[]){
#embed "console/pages/recovery/mirrors.js" suffix(, 0)
    }},
    {"console/pages/recovery/trash.js", (const unsigned char[]){
#embed "console/pages/recovery/trash.js" suffix(, 0)
    }},
    {"console/pages/schemas/register.js", (const unsigned char[]){
#embed "console/pages/schemas/register.js" suffix(, 0)
    }},
    {"console/pages/schemas/subject.js", (const unsigned char[]){
#embed "console/pages/schemas/subject.js" suffix(, 0)
    }},
    {"console/pages/schemas/subjects.js", (const unsigned char[]){
#embed "console/pages/schemas/subjects.js" suffix(, 0)
    }},
    {"console/pages/services/service.js", (const unsigned char[]){
#embed "console/pages/services/service.js" suffix(, 0)
    }},
    {"console/pages/services/services.js", (const unsigned char[]){
#embed "console/pages/services/services.js" suffix(, 0)
    }},
    {"console/pages/topics/export.js", (const unsigned char[]){
#embed "console/pages/topics/export.js" suffix(, 0)
    }},
    {"console/pages/topics/links.js", (const unsigned char[]){
#embed "console/pages/topics/links.js" suffix(, 0)
    }},
    {"console/pages/topics/partitions.js", (const unsigned char[]){
#embed "console/pages/topics/partitions.js" suffix(, 0)
    }},
    {"console/pages/topics/produce.js", (const unsigned char[]){
#embed "console/pages/topics/produce.js" suffix(, 0)
    }},
    {"console/pages/topics/record-details.js", (const unsigned char[]){
#embed "console/pages/topics/record-details.js" suffix(, 0)
    }},
    {"console/pages/topics/record-filters.js", (const unsigned char[]){
#embed "console/pages/topics/record-filters.js" suffix(, 0)
    }},
    {"console/pages/topics/record-selection.js", (const unsigned char[]){
#embed "console/pages/topics/record-selection.js" suffix(, 0)
    }},
    {"console/pages/topics/records.js", (const unsigned char[]){
#embed "console/pages/topics/records.js" suffix(, 0)
    }},
    {"console/pages/topics/replay.js", (const unsigned char[]){
#embed "console/pages/topics/replay.js" suffix(, 0)
    }},
    {"console/pages/topics/settings.js", (const unsigned char[]){
#embed "console/pages/topics/settings.js" suffix(, 0)
    }},
    {"console/pages/topics/topic.js", (const unsigned char[]){
#embed "console/pages/topics/topic.js" suffix(, 0)
    }},
    {"console/pages/topics/topics.js", (const unsigned char[]){
#embed "console/pages/topics/topics.js" suffix(, 0)
    }},
    {"console/ui/buttons.js", (const unsigned char[]){
#embed "console/ui/buttons.js" suffix(, 0)
    }},
    {"console/ui/bytes-input.js", (const unsigned char[]){
#embed "console/ui/bytes-input.js" suffix(, 0)
    }},
    {"console/ui/chart.js", (const unsigned char[]){
#embed "console/ui/chart.js" suffix(, 0)
    }},
    {"console/ui/dialog.js", (const unsigned char[]){
#embed "console/ui/dialog.js" suffix(, 0)
    }},
    {"console/ui/diff-view.js", (const unsigned char[]){
#embed "console/ui/diff-view.js" suffix(, 0)
    }},
    {"console/ui/feed.js", (const unsigned char[]){
#embed "console/ui/feed.js" suffix(, 0)
    }},
    {"console/ui/fields.js", (const unsigned char[]){
#embed "console/ui/fields.js" suffix(, 0)
    }},
    {"console/ui/filters.js", (const unsigned char[]){
#embed "console/ui/filters.js" suffix(, 0)
    }},
    {"console/ui/form.js", (const unsigned char[]){
#embed "console/ui/form.js" suffix(, 0)
    }},
    {"console/ui/go-to.js", (const unsigned char[]){
#embed "console/ui/go-to.js" suffix(, 0)
    }},
    {"console/ui/icons.js", (const unsigned char[]){
#embed "console/ui/icons.js" suffix(, 0)
    }},
    {"console/ui/layout.js", (const unsigned char[]){
#embed "console/ui/layout.js" suffix(, 0)
    }},
    {"console/ui/list.js", (const unsigned char[]){
#embed "console/ui/list.js" suffix(, 0)
    }},
    {"console/ui/live-feed.js", (const unsigned char[]){
#embed "console/ui/live-feed.js" suffix(, 0)
    }},
    {"console/ui/login.js", (const unsigned char[]){
#embed "console/ui/login.js" suffix(, 0)
    }},
    {"console/ui/pager.js", (const unsigned char[]){
#embed "console/ui/pager.js" suffix(, 0)
    }},
    {"console/ui/pairs-input.js", (const unsigned char[]){
#embed "console/ui/pairs-input.js" suffix(, 0)
    }},
    {"console/ui/resource-fields.js", (const unsigned char[]){
#embed "console/ui/resource-fields.js" suffix(, 0)
    }},
    {"console/ui/shell.js", (const unsigned char[]){
#embed "console/ui/shell.js" suffix(, 0)
    }},
    {"console/ui/sorting.js", (const unsigned char[]){
#embed "console/ui/sorting.js" suffix(, 0)
    }},
    {"console/ui/states.js", (const unsigned char[]){
#embed "console/ui/states.js" suffix(, 0)
    }},
    {"console/ui/table.js", (const unsigned char[]){
#embed "console/ui/table.js" suffix(, 0)
    }},
    {"console/ui/tabs.js", (const unsigned char[]){
#embed "console/ui/tabs.js" suffix(, 0)
    }},
    {"console/ui/toast.js", (const unsigned char[]){
#embed "console/ui/toast.js" suffix(, 0)
    }},
    {"console/ui/value.js", (const unsigned char[]){
#embed "console/ui/value.js" suffix(, 0)
    }},
};

martlet_asset martlet_asset_at(size_t index) {
    return index < sizeof assets / sizeof *assets ? assets[index] : (martlet_asset){0};
}
