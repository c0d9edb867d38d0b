# Run with `promtool test rules Deploy/monitoring/tests/*.yml`.
# Each alert is silent after 29 minutes of healthy or borderline input, and fires after the fault that follows.
rule_files:
  - ../alerts.yml
evaluation_interval: 1m

tests:
  - name: MartletNoLeader
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="quorum"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletNoLeader, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletNoLeader",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="quorum",severity="critical"}', value: 1}

  - name: MartletGroupsOffline
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="replication"}'
        values: 2+0x29 3+0x90
      - series: 'martlet_health_status{job="martlet",instance="n2",check="quorum"}'
        values: 3+0x120
      - series: 'martlet_health_status{job="martlet",instance="n2",check="replication"}'
        values: 3+0x120
    alert_rule_test:
      - {alertname: MartletGroupsOffline, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletGroupsOffline",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="replication",severity="critical"}', value: 1}

  - name: MartletGroupsOffline has the label kind
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="replication"}'
        values: 0+0x29 3+0x90
      - series: 'martlet_groups_offline{job="martlet",instance="n1",kind="partition"}'
        values: 0+0x29 2+0x90
      - series: 'martlet_members{job="martlet",instance="n1",state="up"}'
        values: 2+0x29 2+0x90
      - series: 'martlet_members{job="martlet",instance="n1",state="down"}'
        values: 1+0x29 1+0x90
      - series: 'martlet_groups_offline{job="martlet",instance="n3",kind="partition"}'
        values: 9+0x29 9+0x90
      - series: 'martlet_members{job="martlet",instance="n3",state="up"}'
        values: 1+0x29 1+0x90
      - series: 'martlet_members{job="martlet",instance="n3",state="down"}'
        values: 2+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletGroupsOffline, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletGroupsOffline",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",kind="partition",check="replication",severity="critical"}', value: 1}

  - name: MartletGroupsUnderReplicated
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="replication"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletGroupsUnderReplicated, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletGroupsUnderReplicated",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="replication",severity="warning"}', value: 1}

  - name: MartletGroupsUnderReplicated has the label kind
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="replication"}'
        values: 0+0x29 2+0x90
      - series: 'martlet_groups_under_replicated{job="martlet",instance="n1",kind="partition"}'
        values: 0+0x19 3+0x100
    alert_rule_test:
      - {alertname: MartletGroupsUnderReplicated, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletGroupsUnderReplicated",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",kind="partition",check="replication",severity="warning"}', value: 1}

  - name: MartletDataDamaged
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="integrity"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletDataDamaged, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletDataDamaged",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="integrity",severity="critical"}', value: 1}

  - name: MartletSlowSyncs
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="fsync"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletSlowSyncs, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletSlowSyncs",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="fsync",severity="warning"}', value: 1}

  - name: MartletLoadShedding
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="overload"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletLoadShedding, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletLoadShedding",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="overload",severity="warning"}', value: 1}

  - name: MartletDiskFull
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="disk"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletDiskFull, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletDiskFull",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="disk",severity="critical"}', value: 1}

  - name: MartletReplicaLimitNear
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="replica-limit"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletReplicaLimitNear, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletReplicaLimitNear",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="replica-limit",severity="warning"}', value: 1}

  - name: MartletFileDescriptorsLow
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="descriptors"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletFileDescriptorsLow, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletFileDescriptorsLow",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="descriptors",severity="warning"}', value: 1}

  - name: MartletKeyspaceNearQuota
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="keyspaces"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletKeyspaceNearQuota, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletKeyspaceNearQuota",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="keyspaces",severity="warning"}', value: 1}

  - name: MartletKeyspaceNearQuota has the label keyspace
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="keyspaces"}'
        values: 0+0x29 2+0x90
      - series: 'martlet_keyspace_size_bytes{job="martlet",instance="n1",tenant="default",keyspace="default"}'
        values: 79+0x29 81+0x90
      - series: 'martlet_keyspace_size_bytes{job="martlet",instance="n1",tenant="(other)",keyspace="(other)"}'
        values: 500+0x29 500+0x90
      - series: 'etcd_server_quota_backend_bytes{job="martlet",instance="n1"}'
        values: 100+0x29 100+0x90
    alert_rule_test:
      - {alertname: MartletKeyspaceNearQuota, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletKeyspaceNearQuota",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",tenant="default",keyspace="default",check="keyspaces",severity="warning"}', value: 1}

  - name: MartletCertificateExpiring
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="certificates"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletCertificateExpiring, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletCertificateExpiring",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="certificates",severity="warning"}', value: 1}

  - name: MartletCertificateExpiring has the label use
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="certificates"}'
        values: 0+0x29 2+0x90
      - series: 'martlet_certificate_expiry_timestamp_seconds{job="martlet",instance="n1",use="peer"}'
        values: 1211400+0x29 1211400+0x90
    alert_rule_test:
      - {alertname: MartletCertificateExpiring, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletCertificateExpiring",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",use="peer",check="certificates",severity="warning"}', value: 1}

  - name: MartletCertificateAboutToExpire
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="certificates"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletCertificateAboutToExpire, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletCertificateAboutToExpire",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="certificates",severity="critical"}', value: 1}

  - name: MartletCertificateAboutToExpire has the label use
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="certificates"}'
        values: 2+0x29 3+0x90
      - series: 'martlet_certificate_expiry_timestamp_seconds{job="martlet",instance="n1",use="peer"}'
        values: 88200+0x29 88200+0x90
    alert_rule_test:
      - {alertname: MartletCertificateAboutToExpire, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletCertificateAboutToExpire",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",use="peer",check="certificates",severity="critical"}', value: 1}

  - name: MartletTenantStorageNearQuota
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="storage-quotas"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletTenantStorageNearQuota, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletTenantStorageNearQuota",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="storage-quotas",severity="warning"}', value: 1}

  - name: MartletTenantStorageNearQuota has the label tenant
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="storage-quotas"}'
        values: 0+0x29 2+0x90
      - series: 'martlet_tenant_stored_bytes{job="martlet",instance="n1",tenant="acme"}'
        values: 89+0x29 91+0x90
      - series: 'martlet_tenant_quota{job="martlet",instance="n1",tenant="acme",quota="storage"}'
        values: 100+0x29 100+0x90
      - series: 'martlet_tenant_quota{job="martlet",instance="n1",tenant="acme",quota="watches"}'
        values: 5+0x29 5+0x90
    alert_rule_test:
      - {alertname: MartletTenantStorageNearQuota, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletTenantStorageNearQuota",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",tenant="acme",check="storage-quotas",severity="warning"}', value: 1}

  - name: MartletAuditEventsDropped
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1",check="audit"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletAuditEventsDropped, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletAuditEventsDropped",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",check="audit",severity="warning"}', value: 1}

  - name: MartletHealthCritical
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",check="keyspaces"}'
        values: 2+0x29 3+0x90
    alert_rule_test:
      - {alertname: MartletHealthCritical, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletHealthCritical",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="keyspaces",severity="critical"}', value: 1}

  - name: MartletHealthWarning
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",check="backups"}'
        values: 1+0x29 2+0x90
    alert_rule_test:
      - {alertname: MartletHealthWarning, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletHealthWarning",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",check="backups",severity="warning"}', value: 1}

  - name: MartletHealthUnknown
    interval: 1m
    input_series:
      - series: 'martlet_health_status{job="martlet",instance="n1"}'
        values: 0+0x29 1+0x90
    alert_rule_test:
      - {alertname: MartletHealthUnknown, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletHealthUnknown",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletMirrorFailing
    interval: 1m
    input_series:
      - series: 'martlet_mirror_problems{job="martlet",instance="m1"}'
        values: 0+0x29 1+0x90
    alert_rule_test:
      - {alertname: MartletMirrorFailing, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletMirrorFailing",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="m1",severity="warning"}', value: 1}

  - name: MartletNodeDown
    interval: 1m
    input_series:
      - series: 'up{job="martlet",instance="n1"}'
        values: 1+0x27 0+0x90
    alert_rule_test:
      - {alertname: MartletNodeDown, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletNodeDown",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletQuorumLost
    interval: 1m
    input_series:
      - series: 'up{job="martlet",instance="n1"}'
        values: 1+0x29 1+0x90
      - series: 'up{job="martlet",instance="n2"}'
        values: 1+0x29 0+0x90
      - series: 'up{job="martlet",instance="n3"}'
        values: 0+0x29 0+0x90
    alert_rule_test:
      - {alertname: MartletQuorumLost, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletQuorumLost",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",severity="critical"}', value: 1}

  - name: MartletFrequentElections
    interval: 1m
    input_series:
      - series: 'etcd_server_leader_changes_seen_total{job="martlet",instance="n1"}'
        values: 1+0x19 3+0x9 4+1x90
    alert_rule_test:
      - {alertname: MartletFrequentElections, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletFrequentElections",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletFailedProposals
    interval: 1m
    input_series:
      - series: 'etcd_server_proposals_failed_total{job="martlet",instance="n1"}'
        values: 0+240x29 7560+600x90
    alert_rule_test:
      - {alertname: MartletFailedProposals, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletFailedProposals",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletSlowPeers
    interval: 1m
    input_series:
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="martlet",instance="n1",To="2",le="0.1024"}'
        values: 0+100x29 2990+90x90
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="martlet",instance="n1",To="2",le="0.4096"}'
        values: 0+100x29 3000+100x90
      - series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="martlet",instance="n1",To="2",le="+Inf"}'
        values: 0+100x29 3000+100x90
    alert_rule_test:
      - {alertname: MartletSlowPeers, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletSlowPeers",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",To="2",severity="warning"}', value: 1}

  - name: MartletEventLoopStalls
    interval: 1m
    input_series:
      - series: 'etcd_server_slow_apply_total{job="martlet",instance="n1"}'
        values: 0+0x19 1+0x9 2+1x90
    alert_rule_test:
      - {alertname: MartletEventLoopStalls, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletEventLoopStalls",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletDiskFillingUp
    interval: 1m
    input_series:
      - series: 'martlet_disk_available_bytes{job="martlet",instance="n1"}'
        values: 2000+0x29 1990-10x90
      - series: 'martlet_disk_size_bytes{job="martlet",instance="n1"}'
        values: 10000+0x29 10000+0x90
    alert_rule_test:
      - {alertname: MartletDiskFillingUp, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletDiskFillingUp",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletMemoryGrowing
    interval: 1m
    input_series:
      - series: 'process_resident_memory_bytes{job="martlet",instance="n1"}'
        values: 6000+0x29 6030+30x90
      - series: 'martlet_memory_limit_bytes{job="martlet",instance="n1"}'
        values: 10000+0x29 10000+0x90
    alert_rule_test:
      - {alertname: MartletMemoryGrowing, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletMemoryGrowing",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",instance="n1",severity="warning"}', value: 1}

  - name: MartletConsumerLagGrowing
    interval: 1m
    input_series:
      - series: 'kafka_consumergroup_lag_sum{job="martlet",instance="n1",tenant="acme",consumergroup="acme/billing",topic="acme/orders"}'
        values: 5000-10x29 5000+100x20 stale
      - series: 'kafka_consumergroup_lag_sum{job="martlet",instance="n2",tenant="acme",consumergroup="acme/billing",topic="acme/orders"}'
        values: _x51 7100+100x60
      - series: 'kafka_consumergroup_lag_sum{job="martlet",instance="n1",tenant="acme",consumergroup="acme/small",topic="acme/orders"}'
        values: 0+5x120
    alert_rule_test:
      - {alertname: MartletConsumerLagGrowing, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletConsumerLagGrowing",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",tenant="acme",consumergroup="acme/billing",topic="acme/orders",severity="warning"}', value: 1}

  - name: MartletTenantThrottled
    interval: 1m
    input_series:
      - series: 'martlet_tenant_throttled_requests_total{job="martlet",instance="n1",tenant="acme"}'
        values: 0+90x29 2810+200x90
      - series: 'martlet_tenant_requests_total{job="martlet",instance="n1",tenant="acme"}'
        values: 0+1000x29 30000+1000x90
    alert_rule_test:
      - {alertname: MartletTenantThrottled, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletTenantThrottled",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",tenant="acme",severity="warning"}', value: 1}

  - name: MartletMetricNamesOmitted
    interval: 1m
    input_series:
      - series: 'martlet_metrics_omitted_names{job="martlet",instance="n1",kind="topic"}'
        values: 0+0x29 5+0x90
      - series: 'martlet_metrics_max_names{job="martlet",instance="n1"}'
        values: 1000+0x29 1000+0x90
      - series: 'martlet_metrics_names_hidden{job="martlet",instance="n1"}'
        values: 0+0x29 0+0x90
      - series: 'martlet_metrics_omitted_names{job="martlet",instance="n2",kind="topic"}'
        values: 5+0x29 5+0x90
      - series: 'martlet_metrics_max_names{job="martlet",instance="n2"}'
        values: 1000+0x29 1000+0x90
      - series: 'martlet_metrics_names_hidden{job="martlet",instance="n2"}'
        values: 1+0x29 1+0x90
    alert_rule_test:
      - {alertname: MartletMetricNamesOmitted, eval_time: 29m, exp_alerts: []}
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="MartletMetricNamesOmitted",alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{job="martlet",kind="topic",severity="info"}', value: 1}
