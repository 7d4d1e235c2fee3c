# What dashboards and alerts ask for again and again. level:metric:operation.
groups:
  - name: sandstore_recording
    rules:
      - record: sandstore:nodes:count
        expr: count(up{job="sandstore"})
      - record: sandstore:nodes_up:count
        expr: count(up{job="sandstore"} == 1) or vector(0)
      - record: sandstore:leaders:count
        expr: count(sandstore_raft_is_leader{job="sandstore"} == 1) or vector(0)
      - record: sandstore:nodes_with_leader:count
        expr: count(sandstore_raft_has_leader{job="sandstore"} == 1) or vector(0)
      - record: sandstore:requests:rate5m
        expr: sum by (job, api, op, code) (rate(sandstore_request_duration_seconds_count{job="sandstore"}[5m]))
      - record: sandstore:request_failures:rate5m
        expr: >-
          sum by (job, api) (rate(sandstore_request_duration_seconds_count{job="sandstore",
          code=~"unavailable|deadline_exceeded|resource_exhausted|corrupted|internal|eio|enospc"}[5m]))
      - record: sandstore:request_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, api, op, le)
          (rate(sandstore_request_duration_seconds_bucket{job="sandstore", code="ok"}[5m])))
      - record: node:sandstore_wal_fsync_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, drive, le)
          (rate(sandstore_wal_fsync_duration_seconds_bucket{job="sandstore"}[5m])))
      - record: node:sandstore_fsm_apply_duration_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, drive, le)
          (rate(sandstore_fsm_apply_duration_seconds_bucket{job="sandstore"}[5m])))
      - record: node:sandstore_loop_lag_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, drive, le)
          (rate(sandstore_loop_lag_seconds_bucket{job="sandstore"}[5m])))
      - record: node:sandstore_raft_peer_rtt_seconds:p99_5m
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, drive, peer, le)
          (rate(sandstore_raft_peer_rtt_seconds_bucket{job="sandstore"}[5m])))
      - record: node:sandstore_store_free:ratio
        expr: sandstore_store_free_bytes{job="sandstore"} / sandstore_store_total_bytes{job="sandstore"}
      # The leader counts them on all nodes; the others say 0.
      - record: sandstore:under_replicated_chunks:max
        expr: max by (job) (sandstore_chunks_too_few_copies{job="sandstore"})
      # 1 while a new leader's gauges are still 0. Alerts on them then use the values of the previous leader.
      - record: sandstore:recounting:max
        expr: max(min_over_time(sandstore_replicas_counted{job="sandstore"}[30s])) == bool 0
