# A sample configuration for a secured cluster; see docs/operations/monitoring.md.
# The rules and dashboards expect one job per cluster, with a name that starts with "martlet".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml
  - slos.yml

scrape_configs:
  - job_name: martlet
    # For a cluster without TLS and logins, remove `scheme`, `tls_config` and `basic_auth`.
    scheme: https
    tls_config:
      ca_file: /etc/prometheus/martlet/ca.pem
      # If the nodes have client-ca-file, use these instead of `basic_auth`.
      # cert_file: /etc/prometheus/martlet/prometheus.pem
      # key_file: /etc/prometheus/martlet/prometheus.key
    basic_auth: {username: prometheus, password_file: /etc/prometheus/martlet/prometheus.txt}
    # The etcd port of every node.
    static_configs:
      - targets: ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]
