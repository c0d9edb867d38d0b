# Alerts for Martlet. Each has a runbook in docs/reference/alerts.md, and a test in tests/alerts.yml.
groups:
  # The nodes judge their own state. The other groups add what only Prometheus sees: silence, rates and trends.
  # A rule with `or` names what is affected, for routing, and falls back to the check where no metric does.
  - name: martlet-health
    rules:
      - alert: MartletNoLeader
        expr: martlet_health_status{check="quorum"} == 3
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no quorum."
          runbook_url: docs/reference/alerts.md#martletnoleader

      - alert: MartletGroupsOffline
        # A node that is cut off sees every group as offline, so only nodes with a quorum count.
        expr: |
          sum by (job, kind) (
            martlet_groups_offline
            and on (job, instance) martlet_members{state="up"} > ignoring (state) martlet_members{state="down"}
          ) > 0
          or on (job) max by (job) (
            martlet_health_status{check="replication"}
            unless on (job, instance) martlet_health_status{check="quorum"} == 3
          ) == 3
        for: 1m
        labels:
          check: replication
          severity: critical
        annotations:
          summary: "Groups have no leader{{ with $labels.kind }} (kind {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martletgroupsoffline

      - alert: MartletGroupsUnderReplicated
        expr: |
          sum by (job, kind) (martlet_groups_under_replicated) > 0
          or on (job) max by (job) (martlet_health_status{check="replication"}) >= 2
        for: 15m
        labels:
          check: replication
          severity: warning
        annotations:
          summary: "Groups have too few in-sync replicas, or break a placement rule{{ with $labels.kind }} (kind {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martletgroupsunderreplicated

      - alert: MartletDataDamaged
        expr: martlet_health_status{check="integrity"} == 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} found corrupt data."
          runbook_url: docs/reference/alerts.md#martletdatadamaged

      - alert: MartletSlowSyncs
        expr: martlet_health_status{check="fsync"} == 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Journal syncs on {{ $labels.instance }} are slow."
          runbook_url: docs/reference/alerts.md#martletslowsyncs

      - alert: MartletLoadShedding
        expr: martlet_health_status{check="overload"} >= 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is overloaded and sheds requests."
          runbook_url: docs/reference/alerts.md#martletloadshedding

      - alert: MartletDiskFull
        expr: martlet_health_status{check="disk"} == 3
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} rejects writes because its disk is full."
          runbook_url: docs/reference/alerts.md#martletdiskfull

      - alert: MartletReplicaLimitNear
        expr: martlet_health_status{check="replica-limit"} >= 2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} holds most of the replicas that fit in its memory."
          runbook_url: docs/reference/alerts.md#martletreplicalimitnear

      - alert: MartletFileDescriptorsLow
        expr: martlet_health_status{check="descriptors"} >= 2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has few file descriptors left."
          runbook_url: docs/reference/alerts.md#martletfiledescriptorslow

      - alert: MartletKeyspaceNearQuota
        expr: |
          martlet_keyspace_size_bytes{keyspace!="(other)"}
          / on (job, instance) group_left etcd_server_quota_backend_bytes > 0.8
          or on (job) max by (job) (martlet_health_status{check="keyspaces"}) >= 2
        for: 10m
        labels:
          check: keyspaces
          severity: warning
        annotations:
          summary: "A keyspace is near its size quota, or rejects writes{{ with $labels.keyspace }} (keyspace {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martletkeyspacenearquota

      - alert: MartletCertificateExpiring
        expr: |
          martlet_certificate_expiry_timestamp_seconds - time() < 30 * 86400
          unless on (job, instance) martlet_health_status{check="certificates"} < 2
          or on (job, instance) martlet_health_status{check="certificates"} >= 2
        for: 5m
        labels:
          check: certificates
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} is due for renewal{{ with $labels.use }} (use {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martletcertificateexpiring

      - alert: MartletCertificateAboutToExpire
        expr: |
          martlet_certificate_expiry_timestamp_seconds - time() < 7.5 * 86400
          unless on (job, instance) martlet_health_status{check="certificates"} < 3
          or on (job, instance) martlet_health_status{check="certificates"} >= 3
        for: 5m
        labels:
          check: certificates
          severity: critical
        annotations:
          summary: "A certificate of {{ $labels.instance }} is about to expire, or has expired{{ with $labels.use }} (use {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martletcertificateabouttoexpire

      - alert: MartletTenantStorageNearQuota
        expr: |
          max by (job, tenant) (martlet_tenant_stored_bytes)
          / max by (job, tenant) (martlet_tenant_quota{quota="storage"}) > 0.9
          or on (job) max by (job) (martlet_health_status{check="storage-quotas"}) >= 2
        for: 10m
        labels:
          check: storage-quotas
          severity: warning
        annotations:
          summary: "A tenant is near its storage quota, or has reached it{{ with $labels.tenant }} (tenant {{ . }}){{ end }}."
          runbook_url: docs/reference/alerts.md#martlettenantstoragenearquota

      - alert: MartletAuditEventsDropped
        expr: martlet_health_status{check="audit"} >= 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} dropped audit events, or cannot write them."
          runbook_url: docs/reference/alerts.md#martletauditeventsdropped

      # The remaining checks and statuses.
      - alert: MartletHealthCritical
        expr: |
          max by (job, check) (
            martlet_health_status{check!~"quorum|replication|integrity|fsync|disk|certificates|storage-quotas"}
          ) == 3
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "The check {{ $labels.check }} is critical; 'martlet doctor' names the cause and the fix."
          runbook_url: docs/reference/alerts.md#martlethealthcritical

      - alert: MartletHealthWarning
        expr: |
          max by (job, check) (
            martlet_health_status{check!~"replication|overload|replica-limit|descriptors|keyspaces|certificates|storage-quotas|audit"}
          ) == 2
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The check {{ $labels.check }} needs attention; 'martlet doctor' names the cause and the fix."
          runbook_url: docs/reference/alerts.md#martlethealthwarning

      - alert: MartletHealthUnknown
        expr: count by (job, instance) (martlet_health_status == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot run {{ $value }} of its health checks."
          runbook_url: docs/reference/alerts.md#martlethealthunknown

      - alert: MartletMirrorFailing
        expr: sum by (job, instance) (martlet_mirror_problems) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The mirror {{ $labels.instance }} cannot copy everything."
          runbook_url: docs/reference/alerts.md#martletmirrorfailing

  - name: martlet-availability
    rules:
      - alert: MartletNodeDown
        expr: up{job=~"martlet.*"} == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          runbook_url: docs/reference/alerts.md#martletnodedown

      - alert: MartletQuorumLost
        expr: sum by (job) (up{job=~"martlet.*"}) <= count by (job) (up{job=~"martlet.*"}) / 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Half or more of the nodes of {{ $labels.job }} are down."
          runbook_url: docs/reference/alerts.md#martletquorumlost

      - alert: MartletFrequentElections
        expr: increase(etcd_server_leader_changes_seen_total{job=~"martlet.*"}[15m]) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} leader changes in 15 minutes."
          runbook_url: docs/reference/alerts.md#martletfrequentelections

      - alert: MartletFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~"martlet.*"}[15m]) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanize }} proposals per second."
          runbook_url: docs/reference/alerts.md#martletfailedproposals

  - name: martlet-performance
    rules:
      - alert: MartletSlowPeers
        expr: histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~"martlet.*"}[5m])) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Round trips from {{ $labels.instance }} to member {{ $labels.To }} take {{ $value | humanizeDuration }}."
          runbook_url: docs/reference/alerts.md#martletslowpeers

      - alert: MartletEventLoopStalls
        expr: rate(etcd_server_slow_apply_total{job=~"martlet.*"}[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Shards of {{ $labels.instance }} keep stalling for more than 100 ms."
          runbook_url: docs/reference/alerts.md#martleteventloopstalls

  - name: martlet-capacity
    rules:
      - alert: MartletDiskFillingUp
        expr: |
          martlet_disk_available_bytes / martlet_disk_size_bytes < 0.25
          and predict_linear(martlet_disk_available_bytes[1h], 24 * 3600) < 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day."
          runbook_url: docs/reference/alerts.md#martletdiskfillingup

      - alert: MartletMemoryGrowing
        expr: |
          predict_linear(process_resident_memory_bytes{job=~"martlet.*"}[4h], 4 * 3600) > martlet_memory_limit_bytes
          and process_resident_memory_bytes > martlet_memory_limit_bytes / 2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} will reach its memory limit within four hours."
          runbook_url: docs/reference/alerts.md#martletmemorygrowing

  - name: martlet-clients
    rules:
      - record: martlet:consumergroup_lag:max
        # The series moves to another node with the group's coordinator.
        expr: max by (job, tenant, consumergroup, topic) (kafka_consumergroup_lag_sum{job=~"martlet.*"})

      - alert: MartletConsumerLagGrowing
        expr: martlet:consumergroup_lag:max > 1000 and deriv(martlet:consumergroup_lag:max[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} is {{ $value | humanize }} records behind in {{ $labels.topic }}, and falling further."
          runbook_url: docs/reference/alerts.md#martletconsumerlaggrowing

      - alert: MartletTenantThrottled
        expr: |
          sum by (job, tenant) (rate(martlet_tenant_throttled_requests_total[5m]))
          > 0.1 * sum by (job, tenant) (rate(martlet_tenant_requests_total[5m]))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "More than 10% of the requests of tenant {{ $labels.tenant }} are throttled."
          runbook_url: docs/reference/alerts.md#martlettenantthrottled

      - alert: MartletMetricNamesOmitted
        expr: |
          max by (job, kind) (
            martlet_metrics_omitted_names
            and on (job, instance) martlet_metrics_max_names > 0
            and on (job, instance) martlet_metrics_names_hidden == 0
          ) > 0
        for: 15m
        labels:
          severity: info
        annotations:
          summary: "{{ $value }} names of kind {{ $labels.kind }} have no metrics of their own."
          runbook_url: docs/reference/alerts.md#martletmetricnamesomitted
