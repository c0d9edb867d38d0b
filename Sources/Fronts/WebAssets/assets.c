/* Embeds the console and the OpenAPI document. The compiler tracks each #embed as a dependency. */
#include "assets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

#define ASSET(name, path) {path, name, sizeof name}

static const unsigned char openapi[] = {
#embed "../AdminAPI/openapi.yaml"
};
static const unsigned char app_css[] = {
#embed "console/app.css"
};
static const unsigned char core_api_js[] = {
#embed "console/core/api.js"
};
static const unsigned char core_bytes_js[] = {
#embed "console/core/bytes.js"
};
static const unsigned char core_csv_js[] = {
#embed "console/core/csv.js"
};
static const unsigned char core_diff_js[] = {
#embed "console/core/diff.js"
};
static const unsigned char core_dom_js[] = {
#embed "console/core/dom.js"
};
static const unsigned char core_format_js[] = {
#embed "console/core/format.js"
};
static const unsigned char core_json_js[] = {
#embed "console/core/json.js"
};
static const unsigned char core_polling_js[] = {
#embed "console/core/polling.js"
};
static const unsigned char core_resource_js[] = {
#embed "console/core/resource.js"
};
static const unsigned char core_router_js[] = {
#embed "console/core/router.js"
};
static const unsigned char core_text_js[] = {
#embed "console/core/text.js"
};
static const unsigned char core_storage_js[] = {
#embed "console/core/storage.js"
};
static const unsigned char core_theme_js[] = {
#embed "console/core/theme.js"
};
static const unsigned char core_url_js[] = {
#embed "console/core/url.js"
};
static const unsigned char favicon_svg[] = {
#embed "console/favicon.svg"
};
static const unsigned char index_html[] = {
#embed "console/index.html"
};
static const unsigned char main_js[] = {
#embed "console/main.js"
};
static const unsigned char pages_js[] = {
#embed "console/pages.js"
};
static const unsigned char pages_access_acls_js[] = {
#embed "console/pages/access/acls.js"
};
static const unsigned char pages_access_audit_js[] = {
#embed "console/pages/access/audit.js"
};
static const unsigned char pages_access_quotas_js[] = {
#embed "console/pages/access/quotas.js"
};
static const unsigned char pages_access_tenant_filter_js[] = {
#embed "console/pages/access/tenant-filter.js"
};
static const unsigned char pages_access_tenant_js[] = {
#embed "console/pages/access/tenant.js"
};
static const unsigned char pages_access_tenants_js[] = {
#embed "console/pages/access/tenants.js"
};
static const unsigned char pages_access_users_js[] = {
#embed "console/pages/access/users.js"
};
static const unsigned char pages_cache_cache_js[] = {
#embed "console/pages/cache/cache.js"
};
static const unsigned char pages_cache_key_js[] = {
#embed "console/pages/cache/key.js"
};
static const unsigned char pages_cluster_diagnostics_js[] = {
#embed "console/pages/cluster/diagnostics.js"
};
static const unsigned char pages_cluster_health_js[] = {
#embed "console/pages/cluster/health.js"
};
static const unsigned char pages_cluster_node_names_js[] = {
#embed "console/pages/cluster/node-names.js"
};
static const unsigned char pages_cluster_nodes_js[] = {
#embed "console/pages/cluster/nodes.js"
};
static const unsigned char pages_cluster_overview_js[] = {
#embed "console/pages/cluster/overview.js"
};
static const unsigned char pages_cluster_storage_js[] = {
#embed "console/pages/cluster/storage.js"
};
static const unsigned char pages_cluster_traffic_charts_js[] = {
#embed "console/pages/cluster/traffic-charts.js"
};
static const unsigned char pages_flags_edit_js[] = {
#embed "console/pages/flags/edit.js"
};
static const unsigned char pages_flags_flag_set_js[] = {
#embed "console/pages/flags/flag-set.js"
};
static const unsigned char pages_flags_flag_sets_js[] = {
#embed "console/pages/flags/flag-sets.js"
};
static const unsigned char pages_flags_history_js[] = {
#embed "console/pages/flags/history.js"
};
static const unsigned char pages_groups_group_js[] = {
#embed "console/pages/groups/group.js"
};
static const unsigned char pages_groups_groups_js[] = {
#embed "console/pages/groups/groups.js"
};
static const unsigned char pages_groups_reset_offsets_js[] = {
#embed "console/pages/groups/reset-offsets.js"
};
static const unsigned char pages_keys_edit_key_js[] = {
#embed "console/pages/keys/edit-key.js"
};
static const unsigned char pages_keys_history_js[] = {
#embed "console/pages/keys/history.js"
};
static const unsigned char pages_keys_key_js[] = {
#embed "console/pages/keys/key.js"
};
static const unsigned char pages_keys_keyspace_js[] = {
#embed "console/pages/keys/keyspace.js"
};
static const unsigned char pages_keys_keyspaces_js[] = {
#embed "console/pages/keys/keyspaces.js"
};
static const unsigned char pages_keys_links_js[] = {
#embed "console/pages/keys/links.js"
};
static const unsigned char pages_keys_revert_js[] = {
#embed "console/pages/keys/revert.js"
};
static const unsigned char pages_keys_watch_js[] = {
#embed "console/pages/keys/watch.js"
};
static const unsigned char pages_query_query_js[] = {
#embed "console/pages/query/query.js"
};
static const unsigned char pages_queues_queue_js[] = {
#embed "console/pages/queues/queue.js"
};
static const unsigned char pages_queues_queues_js[] = {
#embed "console/pages/queues/queues.js"
};
static const unsigned char pages_queues_settings_js[] = {
#embed "console/pages/queues/settings.js"
};
static const unsigned char pages_recovery_backups_js[] = {
#embed "console/pages/recovery/backups.js"
};
static const unsigned char pages_recovery_jobs_js[] = {
#embed "console/pages/recovery/jobs.js"
};
static const unsigned char pages_recovery_mirrors_js[] = {
#embed "console/pages/recovery/mirrors.js"
};
static const unsigned char pages_recovery_trash_js[] = {
#embed "console/pages/recovery/trash.js"
};
static const unsigned char pages_schemas_register_js[] = {
#embed "console/pages/schemas/register.js"
};
static const unsigned char pages_schemas_subject_js[] = {
#embed "console/pages/schemas/subject.js"
};
static const unsigned char pages_schemas_subjects_js[] = {
#embed "console/pages/schemas/subjects.js"
};
static const unsigned char pages_services_service_js[] = {
#embed "console/pages/services/service.js"
};
static const unsigned char pages_services_services_js[] = {
#embed "console/pages/services/services.js"
};
static const unsigned char pages_topics_export_js[] = {
#embed "console/pages/topics/export.js"
};
static const unsigned char pages_topics_links_js[] = {
#embed "console/pages/topics/links.js"
};
static const unsigned char pages_topics_partitions_js[] = {
#embed "console/pages/topics/partitions.js"
};
static const unsigned char pages_topics_produce_js[] = {
#embed "console/pages/topics/produce.js"
};
static const unsigned char pages_topics_record_details_js[] = {
#embed "console/pages/topics/record-details.js"
};
static const unsigned char pages_topics_record_filters_js[] = {
#embed "console/pages/topics/record-filters.js"
};
static const unsigned char pages_topics_record_selection_js[] = {
#embed "console/pages/topics/record-selection.js"
};
static const unsigned char pages_topics_records_js[] = {
#embed "console/pages/topics/records.js"
};
static const unsigned char pages_topics_replay_js[] = {
#embed "console/pages/topics/replay.js"
};
static const unsigned char pages_topics_settings_js[] = {
#embed "console/pages/topics/settings.js"
};
static const unsigned char pages_topics_topic_js[] = {
#embed "console/pages/topics/topic.js"
};
static const unsigned char pages_topics_topics_js[] = {
#embed "console/pages/topics/topics.js"
};
static const unsigned char ui_buttons_js[] = {
#embed "console/ui/buttons.js"
};
static const unsigned char ui_bytes_input_js[] = {
#embed "console/ui/bytes-input.js"
};
static const unsigned char ui_chart_js[] = {
#embed "console/ui/chart.js"
};
static const unsigned char ui_dialog_js[] = {
#embed "console/ui/dialog.js"
};
static const unsigned char ui_diff_view_js[] = {
#embed "console/ui/diff-view.js"
};
static const unsigned char ui_feed_js[] = {
#embed "console/ui/feed.js"
};
static const unsigned char ui_fields_js[] = {
#embed "console/ui/fields.js"
};
static const unsigned char ui_filters_js[] = {
#embed "console/ui/filters.js"
};
static const unsigned char ui_form_js[] = {
#embed "console/ui/form.js"
};
static const unsigned char ui_go_to_js[] = {
#embed "console/ui/go-to.js"
};
static const unsigned char ui_icons_js[] = {
#embed "console/ui/icons.js"
};
static const unsigned char ui_layout_js[] = {
#embed "console/ui/layout.js"
};
static const unsigned char ui_list_js[] = {
#embed "console/ui/list.js"
};
static const unsigned char ui_live_feed_js[] = {
#embed "console/ui/live-feed.js"
};
static const unsigned char ui_login_js[] = {
#embed "console/ui/login.js"
};
static const unsigned char ui_pager_js[] = {
#embed "console/ui/pager.js"
};
static const unsigned char ui_pairs_input_js[] = {
#embed "console/ui/pairs-input.js"
};
static const unsigned char ui_shell_js[] = {
#embed "console/ui/shell.js"
};
static const unsigned char ui_sorting_js[] = {
#embed "console/ui/sorting.js"
};
static const unsigned char ui_states_js[] = {
#embed "console/ui/states.js"
};
static const unsigned char ui_table_js[] = {
#embed "console/ui/table.js"
};
static const unsigned char ui_tabs_js[] = {
#embed "console/ui/tabs.js"
};
static const unsigned char ui_toast_js[] = {
#embed "console/ui/toast.js"
};
static const unsigned char ui_value_js[] = {
#embed "console/ui/value.js"
};

static const martlet_asset assets[] = {
    ASSET(openapi, "openapi.yaml"),
    ASSET(app_css, "console/app.css"),
    ASSET(core_api_js, "console/core/api.js"),
    ASSET(core_bytes_js, "console/core/bytes.js"),
    ASSET(core_csv_js, "console/core/csv.js"),
    ASSET(core_diff_js, "console/core/diff.js"),
    ASSET(core_dom_js, "console/core/dom.js"),
    ASSET(core_format_js, "console/core/format.js"),
    ASSET(core_json_js, "console/core/json.js"),
    ASSET(core_polling_js, "console/core/polling.js"),
    ASSET(core_resource_js, "console/core/resource.js"),
    ASSET(core_router_js, "console/core/router.js"),
    ASSET(core_text_js, "console/core/text.js"),
    ASSET(core_storage_js, "console/core/storage.js"),
    ASSET(core_theme_js, "console/core/theme.js"),
    ASSET(core_url_js, "console/core/url.js"),
    ASSET(favicon_svg, "console/favicon.svg"),
    ASSET(index_html, "console/index.html"),
    ASSET(main_js, "console/main.js"),
    ASSET(pages_js, "console/pages.js"),
    ASSET(pages_access_acls_js, "console/pages/access/acls.js"),
    ASSET(pages_access_audit_js, "console/pages/access/audit.js"),
    ASSET(pages_access_quotas_js, "console/pages/access/quotas.js"),
    ASSET(pages_access_tenant_filter_js, "console/pages/access/tenant-filter.js"),
    ASSET(pages_access_tenant_js, "console/pages/access/tenant.js"),
    ASSET(pages_access_tenants_js, "console/pages/access/tenants.js"),
    ASSET(pages_access_users_js, "console/pages/access/users.js"),
    ASSET(pages_cache_cache_js, "console/pages/cache/cache.js"),
    ASSET(pages_cache_key_js, "console/pages/cache/key.js"),
    ASSET(pages_cluster_diagnostics_js, "console/pages/cluster/diagnostics.js"),
    ASSET(pages_cluster_health_js, "console/pages/cluster/health.js"),
    ASSET(pages_cluster_node_names_js, "console/pages/cluster/node-names.js"),
    ASSET(pages_cluster_nodes_js, "console/pages/cluster/nodes.js"),
    ASSET(pages_cluster_overview_js, "console/pages/cluster/overview.js"),
    ASSET(pages_cluster_storage_js, "console/pages/cluster/storage.js"),
    ASSET(pages_cluster_traffic_charts_js, "console/pages/cluster/traffic-charts.js"),
    ASSET(pages_flags_edit_js, "console/pages/flags/edit.js"),
    ASSET(pages_flags_flag_set_js, "console/pages/flags/flag-set.js"),
    ASSET(pages_flags_flag_sets_js, "console/pages/flags/flag-sets.js"),
    ASSET(pages_flags_history_js, "console/pages/flags/history.js"),
    ASSET(pages_groups_group_js, "console/pages/groups/group.js"),
    ASSET(pages_groups_groups_js, "console/pages/groups/groups.js"),
    ASSET(pages_groups_reset_offsets_js, "console/pages/groups/reset-offsets.js"),
    ASSET(pages_keys_edit_key_js, "console/pages/keys/edit-key.js"),
    ASSET(pages_keys_history_js, "console/pages/keys/history.js"),
    ASSET(pages_keys_key_js, "console/pages/keys/key.js"),
    ASSET(pages_keys_keyspace_js, "console/pages/keys/keyspace.js"),
    ASSET(pages_keys_keyspaces_js, "console/pages/keys/keyspaces.js"),
    ASSET(pages_keys_links_js, "console/pages/keys/links.js"),
    ASSET(pages_keys_revert_js, "console/pages/keys/revert.js"),
    ASSET(pages_keys_watch_js, "console/pages/keys/watch.js"),
    ASSET(pages_query_query_js, "console/pages/query/query.js"),
    ASSET(pages_queues_queue_js, "console/pages/queues/queue.js"),
    ASSET(pages_queues_queues_js, "console/pages/queues/queues.js"),
    ASSET(pages_queues_settings_js, "console/pages/queues/settings.js"),
    ASSET(pages_recovery_backups_js, "console/pages/recovery/backups.js"),
    ASSET(pages_recovery_jobs_js, "console/pages/recovery/jobs.js"),
    ASSET(pages_recovery_mirrors_js, "console/pages/recovery/mirrors.js"),
    ASSET(pages_recovery_trash_js, "console/pages/recovery/trash.js"),
    ASSET(pages_schemas_register_js, "console/pages/schemas/register.js"),
    ASSET(pages_schemas_subject_js, "console/pages/schemas/subject.js"),
    ASSET(pages_schemas_subjects_js, "console/pages/schemas/subjects.js"),
    ASSET(pages_services_service_js, "console/pages/services/service.js"),
    ASSET(pages_services_services_js, "console/pages/services/services.js"),
    ASSET(pages_topics_export_js, "console/pages/topics/export.js"),
    ASSET(pages_topics_links_js, "console/pages/topics/links.js"),
    ASSET(pages_topics_partitions_js, "console/pages/topics/partitions.js"),
    ASSET(pages_topics_produce_js, "console/pages/topics/produce.js"),
    ASSET(pages_topics_record_details_js, "console/pages/topics/record-details.js"),
    ASSET(pages_topics_record_filters_js, "console/pages/topics/record-filters.js"),
    ASSET(pages_topics_record_selection_js, "console/pages/topics/record-selection.js"),
    ASSET(pages_topics_records_js, "console/pages/topics/records.js"),
    ASSET(pages_topics_replay_js, "console/pages/topics/replay.js"),
    ASSET(pages_topics_settings_js, "console/pages/topics/settings.js"),
    ASSET(pages_topics_topic_js, "console/pages/topics/topic.js"),
    ASSET(pages_topics_topics_js, "console/pages/topics/topics.js"),
    ASSET(ui_buttons_js, "console/ui/buttons.js"),
    ASSET(ui_bytes_input_js, "console/ui/bytes-input.js"),
    ASSET(ui_chart_js, "console/ui/chart.js"),
    ASSET(ui_dialog_js, "console/ui/dialog.js"),
    ASSET(ui_diff_view_js, "console/ui/diff-view.js"),
    ASSET(ui_feed_js, "console/ui/feed.js"),
    ASSET(ui_fields_js, "console/ui/fields.js"),
    ASSET(ui_filters_js, "console/ui/filters.js"),
    ASSET(ui_form_js, "console/ui/form.js"),
    ASSET(ui_go_to_js, "console/ui/go-to.js"),
    ASSET(ui_icons_js, "console/ui/icons.js"),
    ASSET(ui_layout_js, "console/ui/layout.js"),
    ASSET(ui_list_js, "console/ui/list.js"),
    ASSET(ui_live_feed_js, "console/ui/live-feed.js"),
    ASSET(ui_login_js, "console/ui/login.js"),
    ASSET(ui_pager_js, "console/ui/pager.js"),
    ASSET(ui_pairs_input_js, "console/ui/pairs-input.js"),
    ASSET(ui_shell_js, "console/ui/shell.js"),
    ASSET(ui_sorting_js, "console/ui/sorting.js"),
    ASSET(ui_states_js, "console/ui/states.js"),
    ASSET(ui_table_js, "console/ui/table.js"),
    ASSET(ui_tabs_js, "console/ui/tabs.js"),
    ASSET(ui_toast_js, "console/ui/toast.js"),
    ASSET(ui_value_js, "console/ui/value.js"),
};

martlet_asset martlet_asset_at(size_t index) {
    return index < sizeof assets / sizeof *assets ? assets[index] : (martlet_asset){0};
}
