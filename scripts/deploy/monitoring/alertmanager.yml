# Alertmanager's configuration. Nobody is notified until the receiver has a webhook, an e-mail address or the like.
receivers:
  - name: operator
    # webhook_configs: [{url: "https://alerts.example.com/sandstore"}]

route:
  receiver: operator
  group_by: [cluster, alertname]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 12h

# A node or drive that is down is reported once, without the redundancy that is missing as a result. So send those two
# to the receiver of critical alerts. Alerts about unavailable data are never inhibited, and neither are those of
# another cluster, which the external label in prometheus.yml tells apart.
inhibit_rules:
  - source_matchers: ['alertname =~ "Sandstore(Node|Drive)Down"']
    equal: [cluster]
    target_matchers:
      - alertname =~ "Sandstore(MembersMissing|NoFailureTolerated|PeerLag|UnderReplicatedRanges|UnderReplicatedChunks)"
  - source_matchers: ['alertname =~ "Sandstore(Node|Drive)Down"']
    equal: [cluster]
    target_matchers: [alertname = SandstoreProblem, kind = node_down]
  - source_matchers: ['alertname =~ "Sandstore(Node|Drive)Down"']
    equal: [cluster]
    target_matchers: [alertname = SandstoreProblem, kind = under_replicated, level = warning, member = ""]
  - source_matchers: [alertname = SandstoreDriveDown]
    equal: [cluster]
    target_matchers: [alertname = SandstoreProblem, kind = drive_offline]
