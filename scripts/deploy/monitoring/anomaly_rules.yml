# Anomaly detection: alerts that compare the cluster with its own history, and each drive with its peers.
# docs/operations/anomalies.md explains them. tests/monitoring/anomaly_test.py runs them on two generated weeks.
groups:
  - name: sandstore_anomalies
    interval: 1m
    rules:
      # The mean latency of each operation that is frequent enough to have one, in seconds.
      - record: sandstore:anomaly_signal:value
        expr: >-
          sum by (job, op) (rate(sandstore_s3_request_duration_seconds_sum{job="sandstore",
          code=~"2..", op!="ListenBucketNotification"}[5m]))
          / (sum by (job, op) (rate(sandstore_s3_request_duration_seconds_count{job="sandstore",
          code=~"2..", op!="ListenBucketNotification"}[5m])) > 0.2)
        labels: {signal: latency, service: s3}
      - record: sandstore:anomaly_signal:value
        expr: >-
          sum by (job, op) (rate(sandstore_search_request_duration_seconds_sum{job="sandstore",
          code=~"2.."}[5m]))
          / (sum by (job, op) (rate(sandstore_search_request_duration_seconds_count{job="sandstore",
          code=~"2.."}[5m])) > 0.2)
        labels: {signal: latency, service: search}
      - record: sandstore:anomaly_signal:value
        expr: >-
          sum by (job, op) (rate(sandstore_etcd_api_request_duration_seconds_sum{job="sandstore",
          code=~"2.."}[5m]))
          / (sum by (job, op) (rate(sandstore_etcd_api_request_duration_seconds_count{job="sandstore",
          code=~"2.."}[5m])) > 0.2)
        labels: {signal: latency, service: etcd}
      - record: sandstore:anomaly_signal:value
        expr: >-
          sum by (job, op) (rate(sandstore_request_duration_seconds_sum{job="sandstore",
          code="ok", op!~"watch.*|read_keyspace|read_journal"}[5m]))
          / (sum by (job, op) (rate(sandstore_request_duration_seconds_count{job="sandstore",
          code="ok", op!~"watch.*|read_keyspace|read_journal"}[5m])) > 0.2)
        labels: {signal: latency, service: native}
      # The share of requests that fail or are denied. It is absent while there are hardly any such requests.
      - record: sandstore:anomaly_signal:value
        expr: >-
          (sum by (job) (rate(sandstore_s3_request_duration_seconds_count{job="sandstore",
          code=~"401|403|429|5.."}[5m])) > 0.1)
          / sum by (job) (rate(sandstore_s3_request_duration_seconds_count{job="sandstore"}[5m]))
        labels: {signal: errors, service: s3}
      - record: sandstore:anomaly_signal:value
        expr: >-
          (sum by (job) (rate(sandstore_search_request_duration_seconds_count{job="sandstore",
          code=~"401|403|429|5.."}[5m])) > 0.1)
          / sum by (job) (rate(sandstore_search_request_duration_seconds_count{job="sandstore"}[5m]))
        labels: {signal: errors, service: search}
      - record: sandstore:anomaly_signal:value
        expr: >-
          (sum by (job) (rate(sandstore_etcd_api_request_duration_seconds_count{job="sandstore",
          code=~"401|403|429|5.."}[5m])) > 0.1)
          / sum by (job) (rate(sandstore_etcd_api_request_duration_seconds_count{job="sandstore"}[5m]))
        labels: {signal: errors, service: etcd}
      - record: sandstore:anomaly_signal:value
        expr: >-
          (sum by (job) (rate(sandstore_request_duration_seconds_count{job="sandstore",
          code=~"unavailable|deadline_exceeded|resource_exhausted|corrupted|internal|eio|enospc|edquot|eacces"}[5m])) > 0.1)
          / sum by (job) (rate(sandstore_request_duration_seconds_count{job="sandstore"}[5m]))
        labels: {signal: errors, service: native}
      # The keys of each bucket that were deleted, and those that were overwritten, within ten minutes. A node exports a
      # bucket only after its first request, and increase() misses what a series starts with, so a new series counts in
      # full. It is new only if the node was scraped before, which the permanent bucket "other" shows.
      - record: sandstore:anomaly_signal:value
        expr: >-
          sum by (job, bucket, change) (
          (sandstore_s3_bucket_object_changes_total{job="sandstore"}
          unless sandstore_s3_bucket_object_changes_total{job="sandstore"} offset 10m
          and ignoring (bucket) sandstore_s3_bucket_object_changes_total{job="sandstore", bucket="other"} offset 10m)
          or increase(sandstore_s3_bucket_object_changes_total{job="sandstore"}[10m])) > 0
        labels: {signal: changes}
      # How many times slower a drive is than the median of at least three.
      - record: node:sandstore_drive_seconds:mean5m
        expr: >-
          sum by (job, instance, drive) (rate(sandstore_wal_fsync_duration_seconds_sum{job="sandstore"}[5m]))
          / (sum by (job, instance, drive) (rate(sandstore_wal_fsync_duration_seconds_count{job="sandstore"}[5m]))
          > 0.05)
        labels: {op: fsync}
      - record: node:sandstore_drive_seconds:mean5m
        expr: >-
          sum by (job, instance, drive) (rate(sandstore_request_duration_seconds_sum{job="sandstore",
          api="chunks", op="get", code="ok"}[5m]))
          / (sum by (job, instance, drive) (rate(sandstore_request_duration_seconds_count{job="sandstore",
          api="chunks", op="get", code="ok"}[5m]))
          > 0.05)
        labels: {op: chunk_read}
      - record: node:sandstore_drive_slowness:ratio
        expr: >-
          node:sandstore_drive_seconds:mean5m / on (job, op) group_left ()
          (quantile by (job, op) (0.5, node:sandstore_drive_seconds:mean5m)
          and count by (job, op) (node:sandstore_drive_seconds:mean5m) >= 3)

      # What is usual: the highest value within an hour of this time of day, yesterday or a week ago.
      - record: sandstore:anomaly_signal:usual
        expr: >-
          max_over_time(sandstore:anomaly_signal:value[2h] offset 23h)
          > max_over_time(sandstore:anomaly_signal:value[2h] offset 167h)
          or max_over_time(sandstore:anomaly_signal:value[2h] offset 167h)
          or max_over_time(sandstore:anomaly_signal:value[2h] offset 23h)
      # Present if these rules ran at that time. No errors or changes then mean that none are usual.
      - record: sandstore:anomaly_rules:running
        expr: max by (job) (up{job="sandstore"})
      - record: sandstore:anomaly_history:present
        expr: sandstore:anomaly_rules:running offset 1d or sandstore:anomaly_rules:running offset 1w

      - alert: SandstoreUnusualLatency
        expr: >-
          sandstore:anomaly_signal:value{signal="latency"} > 3 * sandstore:anomaly_signal:usual + 0.02
        for: 7m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.service }} {{ $labels.op }} is much slower than usual"
          description: >-
            It takes {{ $value | humanizeDuration }} on average, over three times as long as at this time of day
            yesterday and a week ago.
          runbook: docs/operations/anomalies.md#unusual-latency
      - alert: SandstoreUnusualErrors
        expr: >-
          (sandstore:anomaly_signal:value{signal="errors"} > 0.02
          unless sandstore:anomaly_signal:value <= 5 * sandstore:anomaly_signal:usual)
          and on (job) sandstore:anomaly_history:present
        for: 7m
        labels:
          severity: warning
        annotations:
          summary: "Unusually many {{ $labels.service }} requests fail or are denied"
          description: >-
            They are {{ $value | humanizePercentage }} of all, over five times the share at this time of day yesterday
            and a week ago.
          runbook: docs/operations/anomalies.md#unusual-errors
      # In a small bucket, a fifth of the objects is a mass.
      - alert: SandstoreUnusualObjectChanges
        expr: >-
          ((sandstore:anomaly_signal:value{signal="changes"} > 1000
          or sandstore:anomaly_signal:value{signal="changes"} > 100 > on (job, bucket) group_left ()
          max by (job, bucket) (sandstore_s3_bucket_objects{job="sandstore"}) / 5)
          unless sandstore:anomaly_signal:value <= 5 * sandstore:anomaly_signal:usual)
          and on (job) sandstore:anomaly_history:present
        labels:
          severity: warning
        annotations:
          summary: "Mass {{ $labels.change }} in the bucket {{ $labels.bucket }}"
          description: >-
            It has concerned {{ $value | humanize }} keys in ten minutes, over five times as many as at this time of
            day yesterday and a week ago. A faulty script and ransomware both look like this.
          runbook: docs/operations/anomalies.md#mass-deletes-and-overwrites
      # A hard disk among SSDs has always been slower. The lower of the two earlier values counts, so that a drive's own
      # fault does not become usual within a day.
      - alert: SandstoreDriveSlowerThanPeers
        expr: >-
          node:sandstore_drive_slowness:ratio > 4 and node:sandstore_drive_seconds:mean5m > 0.02
          unless node:sandstore_drive_slowness:ratio <= 3 * (
          max_over_time(node:sandstore_drive_slowness:ratio[2h] offset 23h)
          < max_over_time(node:sandstore_drive_slowness:ratio[2h] offset 167h)
          or max_over_time(node:sandstore_drive_slowness:ratio[2h] offset 167h)
          or max_over_time(node:sandstore_drive_slowness:ratio[2h] offset 23h))
        for: 7m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} {{ $labels.drive }} is much slower than its peers"
          description: >-
            Its {{ $labels.op }} takes {{ $value | humanize }} times as long as that of the median drive, which is not
            usual for it.
          runbook: docs/operations/anomalies.md#a-drive-is-slower-than-its-peers
