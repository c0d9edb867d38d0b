# Service level objectives over 30 days, with multi-window burn rate alerts.
# An objective is three rules with the same `slo` label: its target, its requests and its bad requests.
groups:
  - name: martlet-slos
    rules:
      - record: martlet:slo_objective:ratio
        labels: {slo: etcd-availability}
        expr: vector(0.999)
      - record: martlet:slo_requests:rate5m
        labels: {slo: etcd-availability}
        expr: sum by (job) (rate(grpc_server_handled_total{job=~"martlet.*",grpc_type="unary",grpc_service=~"etcdserverpb.(KV|Lease)"}[5m]))
      - record: martlet:slo_bad_requests:rate5m
        labels: {slo: etcd-availability}
        expr: |
          sum by (job) (rate(grpc_server_handled_total{
            job=~"martlet.*",grpc_type="unary",grpc_service=~"etcdserverpb.(KV|Lease)",
            grpc_code=~"Unavailable|DeadlineExceeded|Internal|DataLoss"
          }[5m]))

      - record: martlet:slo_objective:ratio
        labels: {slo: etcd-latency}
        expr: vector(0.99)
      - record: martlet:slo_requests:rate5m
        labels: {slo: etcd-latency}
        expr: sum by (job) (rate(grpc_server_handling_seconds_count{job=~"martlet.*",grpc_method=~"Range|Put|DeleteRange|Txn"}[5m]))
      - record: martlet:slo_bad_requests:rate5m
        labels: {slo: etcd-latency}
        expr: |
          sum by (job) (rate(grpc_server_handling_seconds_count{job=~"martlet.*",grpc_method=~"Range|Put|DeleteRange|Txn"}[5m]))
          - sum by (job) (rate(grpc_server_handling_seconds_bucket{job=~"martlet.*",grpc_method=~"Range|Put|DeleteRange|Txn",le="0.25"}[5m]))

      - record: martlet:slo_objective:ratio
        labels: {slo: kafka-availability}
        expr: vector(0.999)
      - record: martlet:slo_requests:rate5m
        labels: {slo: kafka-availability}
        expr: sum by (job) (rate(martlet_kafka_request_duration_seconds_count{api=~"Produce|Fetch|OffsetCommit"}[5m]))
      - record: martlet:slo_bad_requests:rate5m
        labels: {slo: kafka-availability}
        expr: sum by (job) (rate(martlet_kafka_request_failures_total{api=~"Produce|Fetch|OffsetCommit"}[5m]))

      - record: martlet:slo_objective:ratio
        labels: {slo: kafka-latency}
        expr: vector(0.99)
      - record: martlet:slo_requests:rate5m
        labels: {slo: kafka-latency}
        expr: sum by (job) (rate(martlet_kafka_request_duration_seconds_count{api="Produce"}[5m]))
      - record: martlet:slo_bad_requests:rate5m
        labels: {slo: kafka-latency}
        expr: |
          sum by (job) (rate(martlet_kafka_request_duration_seconds_count{api="Produce"}[5m]))
          - sum by (job) (rate(martlet_kafka_request_duration_seconds_bucket{api="Produce",le="0.25"}[5m]))

      # A burn rate of 1 uses up the error budget in exactly 30 days.
      - record: martlet:slo_burn_rate:5m
        expr: |
          martlet:slo_bad_requests:rate5m / (martlet:slo_requests:rate5m > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:30m
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[30m]) / (sum_over_time(martlet:slo_requests:rate5m[30m]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:1h
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[1h]) / (sum_over_time(martlet:slo_requests:rate5m[1h]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:2h
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[2h]) / (sum_over_time(martlet:slo_requests:rate5m[2h]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:6h
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[6h]) / (sum_over_time(martlet:slo_requests:rate5m[6h]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:1d
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[1d]) / (sum_over_time(martlet:slo_requests:rate5m[1d]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)
      - record: martlet:slo_burn_rate:3d
        expr: |
          sum_over_time(martlet:slo_bad_requests:rate5m[3d]) / (sum_over_time(martlet:slo_requests:rate5m[3d]) > 0)
          / on (slo) group_left () (1 - martlet:slo_objective:ratio)

      # The long window shows that the burn matters, and the short one that it continues.
      - alert: MartletErrorBudgetBurnFast
        expr: |
          (martlet:slo_burn_rate:1h > 14.4 and martlet:slo_burn_rate:5m > 14.4)
          or (martlet:slo_burn_rate:6h > 6 and martlet:slo_burn_rate:30m > 6)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.slo }} burns its error budget {{ $value | humanize }} times too fast."
          runbook_url: docs/reference/alerts.md#martleterrorbudgetburnfast

      - alert: MartletErrorBudgetBurnSlow
        expr: |
          (martlet:slo_burn_rate:1d > 3 and martlet:slo_burn_rate:2h > 3)
          or (martlet:slo_burn_rate:3d > 1 and martlet:slo_burn_rate:6h > 1)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.slo }} burns its error budget {{ $value | humanize }} times too fast."
          runbook_url: docs/reference/alerts.md#martleterrorbudgetburnslow
