# Prometheus beside a cluster in containers: scripts/deploy/monitoring.yaml. Elsewhere, write your nodes' HTTP addresses
# into `targets`; everything else, rules and dashboards, goes by the label job="sandstore" only. A host that runs
# `sandstore server` or `--drives` is one target.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
  # Every alert carries this label. Give each cluster its own name if several share an Alertmanager.
  external_labels:
    cluster: sandstore

rule_files:
  - recording_rules.yml
  - alert_rules.yml
  - anomaly_rules.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["alertmanager:9093"]

scrape_configs:
  - job_name: sandstore
    static_configs:
      - targets: ["node-1:9400", "node-2:9400", "node-3:9400"]
    relabel_configs:
      # Dashboards and alerts say node-1, not node-1:9400. A node on another port keeps it: several may share a host.
      - source_labels: [__address__]
        regex: "([^:]+):9400"
        target_label: instance
