# Alerts. Each leads to its symptom in docs/operations/troubleshooting.md; alert_tests.yml shows each one fire, and keep
# quiet. The nodes of a host with a supervisor share one instance, and differ in the label `drive`. Rules about one node
# match on both. Other nodes have no such label.
groups:
  - name: sandstore_alerts
    rules:
      # It ends five minutes after the node is back, so it covers the catching up and a node that keeps failing.
      - alert: SandstoreNodeDown
        expr: >-
          up{job="sandstore"} == 0 or min_over_time(up{job="sandstore"}[5m]) == 0
          and on (job, instance) ALERTS{alertname="SandstoreNodeDown", alertstate="firing"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: >-
            Prometheus has not reached this node or host for a minute. The cluster stays available while a majority
            of the voters is up, but the next failure may stop it.
          runbook: docs/operations/troubleshooting.md#a-node-is-down
      - alert: SandstoreDriveDown
        expr: >-
          sandstore_drive_up{job="sandstore"} == 0 or min_over_time(sandstore_drive_up{job="sandstore"}[5m]) == 0
          and on (job, instance, drive, directory) ALERTS{alertname="SandstoreDriveDown", alertstate="firing"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The drive {{ $labels.drive }}{{ with $labels.directory }} ({{ . }}){{ end }} of {{ $labels.instance }} is down"
          description: >-
            Its host responds, but the node of this drive does not. The console and `sandstore status` give the reason.
            Mount the drive, or replace it.
          runbook: docs/operations/troubleshooting.md#a-drive-of-a-server-is-offline
      - alert: SandstoreMetricsAbsent
        expr: absent(up{job="sandstore"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No Sandstore node is being scraped"
          description: "The job sandstore has no targets, so no other alert can fire."
          runbook: docs/operations/troubleshooting.md#a-node-is-down
      - alert: SandstoreNoLeader
        expr: sandstore:nodes_with_leader:count == 0 and on () sandstore:nodes:count > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no leader"
          description: "No node has a leader: writes and metadata reads are unavailable."
          runbook: docs/operations/troubleshooting.md#no-leader
      - alert: SandstoreNodeWithoutLeader
        expr: sandstore_raft_has_leader{job="sandstore"} == 0 and on () sandstore:nodes_with_leader:count > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} has no leader"
          description: "Other nodes have one: this node is partitioned from them, or is not a member."
          runbook: docs/operations/troubleshooting.md#no-leader
      - alert: SandstoreGroupWithoutLeader
        expr: >-
          sandstore_groups_leaderless{job="sandstore"} > 0 and on (instance, drive)
          sandstore_raft_has_leader{job="sandstore"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} reports {{ $value }} table Raft groups without a leader"
          description: "Their rows cannot be read or written. Files and other tables are still available."
          runbook: docs/operations/troubleshooting.md#a-table-has-no-leader
      - alert: SandstoreRangeUnavailable
        expr: max by (job) (sandstore_ranges_unavailable{job="sandstore"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} table or bucket ranges have no majority"
          description: "Their keys cannot be read or written. `sandstore status` names them."
          runbook: docs/operations/troubleshooting.md#a-table-has-no-leader
      - alert: SandstoreRangeRefusesWrites
        expr: max by (job) (sandstore_ranges_refusing_writes{job="sandstore"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} table or bucket ranges refuse writes"
          description: "Their disks are full. Reads and deletes continue."
          runbook: docs/operations/troubleshooting.md#a-full-disk
      - alert: SandstoreUnderReplicatedRanges
        expr: >-
          max by (job) (sandstore_ranges_under_replicated{job="sandstore"}) > 0 or
          max by (job) (max_over_time(sandstore_ranges_under_replicated{job="sandstore"}[4m])) > 0
          and on () sandstore:recounting:max == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} table or bucket ranges are under-replicated"
          description: "Do not stop another node. `sandstore status` names the replicas that are not in sync."
          runbook: docs/operations/troubleshooting.md#under-replicated-tables
      - alert: SandstoreTooFewNodes
        expr: >-
          max by (job) (sandstore_nodes_missing{job="sandstore"}) > 0 or
          max by (job) (max_over_time(sandstore_nodes_missing{job="sandstore"}[4m])) > 0
          and on () sandstore:recounting:max == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The cluster needs {{ $value }} more nodes for its configured redundancy"
          description: "Add a node or undo a drain. If the smaller size is intended, run `sandstore cluster shrink`."
          runbook: docs/operations/troubleshooting.md#too-few-nodes
      - alert: SandstoreFailureDomainExposed
        expr: >-
          max by (job) (sandstore_ranges_exposed{job="sandstore"} + sandstore_stripes_exposed{job="sandstore"} +
          sandstore_chunks_exposed{job="sandstore"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Some data depends on one node, rack or zone"
          description: "`sandstore status` shows an example and the remedy."
          runbook: docs/operations/troubleshooting.md#under-replicated-tables
      - alert: SandstoreBackgroundJobFailing
        expr: sandstore_background_job_failing{job="sandstore"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The background job {{ $labels.name }} is failing on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: "`sandstore status` shows the reason."
          runbook: docs/operations/troubleshooting.md#a-background-job-is-failing
      - alert: SandstoreMemoryFull
        expr: sandstore_state_memory_full{job="sandstore"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is at its memory limit"
          description: "Writes that add data are refused. Reads and deletes continue."
          runbook: docs/operations/troubleshooting.md#the-memory-limit
      - alert: SandstoreTwoLeaders
        expr: sandstore:leaders:count > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} nodes claim to be the leader"
          description: >-
            This is normal briefly after an election. If it lasts a minute, two clusters are being scraped as
            one, or the network has a one-way partition.
          runbook: docs/operations/troubleshooting.md#no-leader
      - alert: SandstoreLeaderChanges
        expr: max by (job) (increase(sandstore_raft_leader_changes_total{job="sandstore"}[15m])) >= 4
        labels:
          severity: warning
        annotations:
          summary: "Frequent leader changes"
          description: >-
            {{ $value | printf "%.0f" }} leader changes in 15 minutes. Each one pauses all writes.
          runbook: docs/operations/troubleshooting.md#frequent-leader-changes
      - alert: SandstoreElectionsLost
        expr: increase(sandstore_raft_elections_total{job="sandstore", result="lost"}[15m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} keeps losing elections"
          description: "The node cannot reach the current leader, or the vote is split repeatedly."
          runbook: docs/operations/troubleshooting.md#frequent-leader-changes
      - alert: SandstoreMembersMissing
        expr: >-
          sandstore_raft_voters{job="sandstore"} + sandstore_raft_learners{job="sandstore"} +
          sandstore_raft_hosts{job="sandstore"} - 1 > sandstore_peers_connected{job="sandstore"}
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is disconnected from some members"
          description: "The node is not connected to every other member of the cluster."
          runbook: docs/operations/troubleshooting.md#a-node-is-down
      - alert: SandstoreNoFailureTolerated
        expr: >-
          min by (job) (sandstore_raft_voters{job="sandstore"}) > 2 and on (job) (sum by (job)
          (sandstore_raft_votes{job="sandstore"} and on (instance) up{job="sandstore"} == 1) * 2 - 2 <
          max by (job) (sandstore_raft_voters{job="sandstore"}))
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "One more node failure will stop the cluster"
          description: "Only a bare majority of the voters is up."
          runbook: docs/operations/troubleshooting.md#a-node-is-down
      - alert: SandstoreFsyncSlow
        expr: node:sandstore_wal_fsync_duration_seconds:p99_5m > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Slow log fsync on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: >-
            p99 fsync latency is {{ $value | humanizeDuration }}. Writes wait for it when this node is the
            leader.
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstoreFsyncVerySlow
        expr: node:sandstore_wal_fsync_duration_seconds:p99_5m > 0.5
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Very slow log fsync on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: "p99 fsync latency is {{ $value | humanizeDuration }}, as long as an election timeout."
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstoreDiskSlow
        expr: sandstore_raft_disk_slow{job="sandstore"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is stalled"
          description: >-
            A log write is taking longer than an election timeout. The node cannot be the leader until it
            completes.
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstorePeerRttHigh
        expr: node:sandstore_raft_peer_rtt_seconds:p99_5m > 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "High round-trip time from {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} to {{ $labels.peer }}"
          description: "p99 heartbeat round-trip time is {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstoreSlowApply
        expr: node:sandstore_fsm_apply_duration_seconds:p99_5m > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is slow to apply log entries"
          description: "p99 apply latency per batch is {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstoreLoopLag
        expr: node:sandstore_loop_lag_seconds:p99_5m > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "High event loop lag on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: >-
            Timers fire up to {{ $value | humanizeDuration }} late: the machine is pausing, or the event loop is
            overloaded.
          runbook: docs/operations/troubleshooting.md#frequent-leader-changes
      - alert: SandstoreProposalsFailing
        expr: sum by (job) (rate(sandstore_raft_proposals_failed_total{job="sandstore"}[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Raft proposals are failing"
          description: "{{ $value | humanize }} proposals per second are rejected or have an unknown outcome."
          runbook: docs/operations/troubleshooting.md#failing-requests
      - alert: SandstoreRequestsFailing
        expr: >-
          sum by (job, api) (sandstore:request_failures:rate5m) > 0.01 * sum by (job, api)
          (sandstore:requests:rate5m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More than 1% of {{ $labels.api }} requests are failing"
          description: "{{ $value | humanize }} requests per second end with an error."
          runbook: docs/operations/troubleshooting.md#failing-requests
      - alert: SandstoreApplyLag
        expr: sandstore_raft_commit_index{job="sandstore"} - sandstore_raft_applied_index{job="sandstore"} > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is behind in applying committed entries"
          description: "{{ $value }} entries are committed and not applied."
          runbook: docs/operations/troubleshooting.md#a-node-lags
      - alert: SandstorePeerLag
        expr: >-
          sandstore_raft_peer_lag_entries{job="sandstore"} > 10000 and on (job, instance, drive)
          sandstore_raft_is_leader{job="sandstore"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is lagging behind the leader"
          description: "The follower has not acknowledged {{ $value }} of the leader's entries."
          runbook: docs/operations/troubleshooting.md#a-node-lags
      - alert: SandstoreSnapshotsFailing
        expr: increase(sandstore_snapshot_failures_total{job="sandstore"}[30m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} cannot save snapshots"
          description: "Without snapshots the log grows until the disk is full."
          runbook: docs/operations/troubleshooting.md#a-full-disk
      - alert: SandstoreUnderReplicatedChunks
        expr: >-
          sandstore:under_replicated_chunks:max > 0 or
          max by (job) (max_over_time(sandstore_chunks_too_few_copies{job="sandstore"}[4m])) > 0
          and on () sandstore:recounting:max == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Chunks are under-replicated"
          description: >-
            {{ $value }} chunks have been under-replicated for 15 minutes. `sandstore repair status` shows what
            blocks the repair, or how long it will take.
          runbook: docs/operations/troubleshooting.md#under-replicated-chunks
      - alert: SandstoreChunksWithoutCopy
        expr: >-
          max by (job) (sandstore_chunks_without_copy{job="sandstore"}) > 0 or
          max by (job) (max_over_time(sandstore_chunks_without_copy{job="sandstore"}[4m])) > 0
          and on () sandstore:recounting:max == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Files cannot be read"
          description: "{{ $value }} chunks have no intact replica on any reachable node."
          runbook: docs/operations/troubleshooting.md#under-replicated-chunks
      - alert: SandstoreRepairStalled
        expr: >-
          increase(sandstore_repair_rounds_total{job="sandstore"}[1h]) == 0 and on (job, instance, drive) (time() -
          process_start_time_seconds{job="sandstore"}) > 7200
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Chunk repair is stalled on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: "No repair round has completed in the last hour."
          runbook: docs/operations/troubleshooting.md#under-replicated-chunks
      - alert: SandstoreCorruptChunks
        expr: >-
          increase(sandstore_chunk_corrupt_total{job="sandstore"}[1h]) > 0 or
          sandstore_chunk_corrupt{job="sandstore"} > 0
        labels:
          severity: critical
        annotations:
          summary: "Corrupt chunks on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: >-
            Chunks failed checksum verification during a read or a scrub. Other replicas are used instead. Check
            the disk.
          runbook: docs/operations/troubleshooting.md#corrupt-chunks
      # The default rate goes around four terabytes in six weeks. A node that was never through counts from its start.
      - alert: SandstoreScrubOverdue
        expr: >-
          time() - (sandstore_scrub_last_pass_time_seconds{job="sandstore"} != 0 or
          process_start_time_seconds{job="sandstore"} and on (job, instance, drive)
          sandstore_scrub_last_pass_time_seconds{job="sandstore"} == 0) > 45 * 86400 and on (job, instance, drive)
          sandstore_store_objects{job="sandstore"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The scrub is overdue on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }}"
          description: >-
            No full scrub for {{ $value | humanizeDuration }}, so corruption is detected late. Raise
            --scrub-rate.
          runbook: docs/operations/troubleshooting.md#corrupt-chunks
      - alert: SandstoreDiskNearlyFull
        expr: node:sandstore_store_free:ratio < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is nearly full"
          description: "{{ $value | humanizePercentage }} of the disk is free."
          runbook: docs/operations/troubleshooting.md#a-full-disk
      - alert: SandstoreDiskFillsUp
        expr: >-
          predict_linear(sandstore_store_free_bytes{job="sandstore"}[6h], 24 * 3600) < 0 and
          node:sandstore_store_free:ratio < 0.4
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} will be full within a day"
          description: "Projected from the last six hours."
          runbook: docs/operations/troubleshooting.md#a-full-disk
      - alert: SandstoreDiskFull
        expr: sandstore_raft_disk_full{job="sandstore"} == 1
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is full"
          description: "There is no free space for the log. No data is lost, but this node cannot accept writes."
          runbook: docs/operations/troubleshooting.md#a-full-disk
      # A node without a leader has an alert of its own, and may only be cut off.
      - alert: SandstoreProblem
        expr: >-
          max by (kind, level, member) (sandstore_problems{job="sandstore"} unless on (instance, drive) sandstore_raft_has_leader{job="sandstore"} == 0) > 0 or
          max by (kind, level, member) (max_over_time(sandstore_problems{job="sandstore"}[4m]) unless on (instance, drive) sandstore_raft_has_leader{job="sandstore"} == 0) > 0
          and on () sandstore:recounting:max == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The cluster reports {{ $labels.kind }} {{ $labels.member }}"
          description: "`sandstore status` shows this {{ $labels.level }} problem and its remedy."
          runbook: docs/operations/troubleshooting.md#a-problem-is-listed
      - alert: SandstoreClockOff
        expr: >-
          min by (job, instance)
          (abs(sandstore_time_seconds{job="sandstore"} - timestamp(sandstore_time_seconds{job="sandstore"}))) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Clock skew on {{ $labels.instance }}"
          description: "The clock differs from that of Prometheus by {{ $value | humanizeDuration }}."
          runbook: docs/operations/troubleshooting.md#clock-skew
      - alert: SandstoreChunkDiskOut
        expr: sandstore_chunk_disks_out{job="sandstore"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} has taken {{ $value }} of its disks out of service"
          description: "The affected chunks are being restored from other nodes onto the remaining disks."
          runbook: docs/operations/troubleshooting.md#a-chunk-disk-is-offline
      - alert: SandstoreRestartLoop
        expr: changes(process_start_time_seconds{job="sandstore"}[15m]) >= 3
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is restarting repeatedly"
          description: "{{ $value }} starts in 15 minutes. See the node's log for the reason."
          runbook: docs/operations/troubleshooting.md#a-node-does-not-start
      - alert: SandstoreActorRestarts
        expr: increase(sandstore_actor_restarts_total{job="sandstore"}[15m]) > 2
        labels:
          severity: warning
        annotations:
          summary: "An actor on {{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is failing repeatedly"
          description: "{{ $labels.actor }} was restarted {{ $value | printf \"%.0f\" }} times."
          runbook: docs/operations/troubleshooting.md#a-node-does-not-start
      - alert: SandstoreOverloaded
        expr: rate(sandstore_messages_dropped_total{job="sandstore", reason="mailbox_full"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is overloaded"
          description: "Messages are rejected because a mailbox is full."
          runbook: docs/operations/troubleshooting.md#slow-writes
      - alert: SandstoreTooManyFiles
        expr: process_open_fds{job="sandstore"} > 0.9 * process_max_fds{job="sandstore"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} is about to run out of file descriptors"
          description: "{{ $value }} file descriptors are open."
          runbook: docs/operations/troubleshooting.md#failing-requests
      - alert: SandstoreEtcdAway
        expr: sandstore_etcd_connected{job="sandstore"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }}{{ with $labels.drive }} ({{ . }}){{ end }} cannot reach etcd"
          description: "The cluster stays available, but nodes cannot join or discover changed addresses."
          runbook: docs/operations/troubleshooting.md#etcd-is-unreachable
      - alert: SandstoreEtcdQuotaNearlyFull
        expr: max by (job) (sandstore_etcd_api_size_bytes{job="sandstore"} / sandstore_etcd_api_quota_bytes{job="sandstore"}) > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The etcd keyspace uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, puts fail with NOSPACE. Delete keys and compact, or raise --etcd-api-quota."
          runbook: docs/operations/troubleshooting.md#the-etcd-keyspace-is-nearly-full
      - alert: SandstoreBucketQuotaNearlyFull
        # The windows span an election, after which sizes are unknown for a moment.
        expr: >-
          max by (job, bucket) (max_over_time(sandstore_s3_bucket_bytes{job="sandstore"}[2m])) /
          max by (job, bucket) (max_over_time(sandstore_s3_bucket_quota_bytes{job="sandstore"}[2m])) >= 0.9 or
          max by (job, bucket) (max_over_time(sandstore_s3_bucket_objects{job="sandstore"}[2m])) /
          max by (job, bucket) (max_over_time(sandstore_s3_bucket_quota_objects{job="sandstore"}[2m])) >= 0.9
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "The bucket {{ $labels.bucket }} uses {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, writes fail with 507. Delete objects, or raise it with `sandstore s3 quota`."
          runbook: docs/operations/troubleshooting.md#a-bucket-is-near-its-quota
      - alert: SandstoreDeletesHeld
        expr: max by (job, name) (sandstore_feed_held_deletes{job="sandstore"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The replication rule {{ $labels.name }} holds a mass deletion"
          description: "`sandstore s3 replicate diff` lists the objects. Then run `confirm` or `keep`."
          runbook: docs/operations/troubleshooting.md#a-webhook-or-a-second-site-is-behind
      - alert: SandstoreFeedBehind
        expr: max by (job, kind, name) (sandstore_feed_lag_seconds{job="sandstore"}) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.kind }} target {{ $labels.name }} is more than 15 minutes behind"
          description: "`sandstore status` shows its state and the last error."
          runbook: docs/operations/troubleshooting.md#a-webhook-or-a-second-site-is-behind
      - alert: SandstoreBackupOld
        expr: time() - max by (job) (sandstore_backup_last_success_timestamp_seconds{job="sandstore"}) > 36 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The last good backup is more than 36 hours old"
          description: "Later backups have not run, have failed, lack data or are damaged. Read the backup log."
          runbook: docs/operations/troubleshooting.md#the-last-backup-is-old
      - alert: SandstoreCertificateEnds
        expr: min by (job, instance) (0 < sandstore_tls_certificate_expires_seconds{job="sandstore"}) < time() + 14 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within two weeks"
          description: "Connections to the node fail once it expires. Replace the file; no restart is needed."
          runbook: docs/operations/troubleshooting.md#tls-and-certificates
      - alert: SandstoreVersionsMixed
        expr: count by (job) (count by (job, version, commit) (sandstore_build_info{job="sandstore"})) > 1
        for: 6h
        labels:
          severity: warning
        annotations:
          summary: "Nodes run different versions"
          description: "Versions have differed for longer than a rolling upgrade should take."
          runbook: docs/operations/troubleshooting.md#a-node-is-down
