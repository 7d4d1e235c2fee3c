# One test an alert: quiet while all is well, firing when it is not, and quiet again where it must forget.
rule_files:
  - recording_rules.yml
  - alert_rules.yml

evaluation_interval: 1m

tests:
  - name: SandstoreNodeDown
    interval: 1m
    input_series:
      - series: 'up{job="sandstore", instance="node-1"}'
        values: '1x10 0x20 1x20'
      - series: 'up{job="sandstore", instance="node-2"}'
        values: '1x5 0 1x60'
      - series: 'up{job="sandstore", instance="node-3"}'
        values: '1x60'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreNodeDown", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreNodeDown", alertstate="firing"}) or vector(0)
        eval_time: 38m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreNodeDown", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreNodeDown", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreDriveDown
    interval: 1m
    input_series:
      - series: 'sandstore_drive_up{job="sandstore", instance="a", drive="a-1", directory="/data1"}'
        values: '1x5 0 1x50'
      - series: 'sandstore_drive_up{job="sandstore", instance="a", drive="a-2", directory="/data2"}'
        values: '1x10 0x20 1x20'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDriveDown", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDriveDown", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreDriveDown", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreDriveDown", alertstate="firing"}) or vector(0)
        eval_time: 38m
        exp_samples: [{labels: '{}', value: 0}]
  - name: The drives of a host are judged one by one
    interval: 1m
    input_series:
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="a", drive="a-1"}'
        values: '1x30'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="a", drive="a-2"}'
        values: '0x30'
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="a", drive="a-1"}'
        values: '1x30'
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="a", drive="a-2"}'
        values: '0x30'
      - series: 'sandstore_groups_leaderless{job="sandstore", instance="a", drive="a-2"}'
        values: '2x30'
      - series: 'sandstore_raft_peer_lag_entries{job="sandstore", instance="a", drive="a-2", peer="b-1"}'
        values: '20000x30'
      - series: 'sandstore_problems{job="sandstore", instance="a", drive="a-1", kind="low_space", level="warning", member="b-1"}'
        values: '1x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-1", le="0.01"}'
        values: '0+60000x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-1", le="0.4"}'
        values: '0+60000x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-1", le="+Inf"}'
        values: '0+60000x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-2", le="0.01"}'
        values: '0x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-2", le="0.4"}'
        values: '0+60x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="a", drive="a-2", le="+Inf"}'
        values: '0+60x30'
      - series: 'sandstore_time_seconds{job="sandstore", instance="a", drive="a-1"}'
        values: '5+60x30'
      - series: 'sandstore_time_seconds{job="sandstore", instance="a", drive="a-2"}'
        values: '5+60x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreGroupWithoutLeader", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstorePeerLag", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreProblem", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreFsyncSlow", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreClockOff", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreMetricsAbsent
    interval: 1m
    input_series:
      - series: 'up{job="sandstore", instance="node-1"}'
        values: '1x10'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreMetricsAbsent", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreMetricsAbsent", alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreNoLeader
    interval: 1m
    input_series:
      - series: 'up{job="sandstore", instance="node-1"}'
        values: '1x60'
      - series: 'up{job="sandstore", instance="node-2"}'
        values: '1x60'
      - series: 'up{job="sandstore", instance="node-3"}'
        values: '1x60'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-1"}'
        values: '1x10 0x20'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-2"}'
        values: '1x10 0x20'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-3"}'
        values: '1x10 0x20'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreNoLeader", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreNoLeader", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreNodeWithoutLeader
    interval: 1m
    input_series:
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-1"}'
        values: '1x10 0x20'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-2"}'
        values: '1x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreNodeWithoutLeader", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreNodeWithoutLeader", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreGroupWithoutLeader
    interval: 1m
    input_series:
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-1"}'
        values: '1x60'
      - series: 'sandstore_raft_has_leader{job="sandstore", instance="node-2"}'
        values: '0x60'
      - series: 'sandstore_groups_leaderless{job="sandstore", instance="node-1"}'
        values: '0x10 3x20'
      - series: 'sandstore_groups_leaderless{job="sandstore", instance="node-2"}'
        values: '3x60'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreGroupWithoutLeader", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreGroupWithoutLeader", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreRangeUnavailable
    interval: 1m
    input_series:
      - series: 'sandstore_ranges_unavailable{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreRangeUnavailable", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreRangeUnavailable", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreRangeRefusesWrites
    interval: 1m
    input_series:
      - series: 'sandstore_ranges_refusing_writes{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreRangeRefusesWrites", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreRangeRefusesWrites", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreUnderReplicatedRanges
    interval: 1m
    input_series:
      - series: 'sandstore_ranges_under_replicated{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreUnderReplicatedRanges", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreUnderReplicatedRanges", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreTooFewNodes
    interval: 1m
    input_series:
      - series: 'sandstore_nodes_missing{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreTooFewNodes", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreTooFewNodes", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreFailureDomainExposed
    interval: 1m
    input_series:
      - series: 'sandstore_ranges_exposed{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
      - series: 'sandstore_stripes_exposed{job="sandstore", instance="node-1"}'
        values: '0x61'
      - series: 'sandstore_chunks_exposed{job="sandstore", instance="node-1"}'
        values: '0x61'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreFailureDomainExposed", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreFailureDomainExposed", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreBackgroundJobFailing
    interval: 1m
    input_series:
      - series: 'sandstore_background_job_failing{job="sandstore", instance="node-1", name="search_lifecycle"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreBackgroundJobFailing", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreBackgroundJobFailing", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreMemoryFull
    interval: 1m
    input_series:
      - series: 'sandstore_state_memory_full{job="sandstore", instance="node-1"}'
        values: '0x10 1x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreMemoryFull", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreMemoryFull", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreTwoLeaders
    interval: 1m
    input_series:
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="node-1"}'
        values: '1x40'
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="node-2"}'
        values: '0x10 1x20'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreTwoLeaders", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreTwoLeaders", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreLeaderChanges
    interval: 1m
    input_series:
      - series: 'sandstore_raft_leader_changes_total{job="sandstore", instance="node-1"}'
        values: '1x20 2 3 4 5 6 6x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreLeaderChanges", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreLeaderChanges", alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreLeaderChanges", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreElectionsLost
    interval: 1m
    input_series:
      - series: 'sandstore_raft_elections_total{job="sandstore", instance="node-1", result="lost"}'
        values: '0x20 1 2 3 4 4x40'
      - series: 'sandstore_raft_elections_total{job="sandstore", instance="node-1", result="won"}'
        values: '0+1x60'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreElectionsLost", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreElectionsLost", alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreMembersMissing
    interval: 1m
    input_series:
      - series: 'sandstore_raft_voters{job="sandstore", instance="node-1"}'
        values: '3x40'
      - series: 'sandstore_raft_learners{job="sandstore", instance="node-1"}'
        values: '0x40'
      - series: 'sandstore_raft_hosts{job="sandstore", instance="node-1"}'
        values: '4x40'
      - series: 'sandstore_peers_connected{job="sandstore", instance="node-1"}'
        values: '6x10 5x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreMembersMissing", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreMembersMissing", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreNoFailureTolerated
    interval: 1m
    input_series:
      - series: 'up{job="sandstore", instance="node-1"}'
        values: '1x10 0x30'
      - series: 'up{job="sandstore", instance="node-2"}'
        values: '1x60'
      - series: 'up{job="sandstore", instance="node-3"}'
        values: '1x60'
      - series: 'up{job="sandstore", instance="node-4"}'
        values: '1x60'
      - series: 'sandstore_raft_votes{job="sandstore", instance="node-1"}'
        values: '1x60'
      - series: 'sandstore_raft_votes{job="sandstore", instance="node-2"}'
        values: '1x60'
      - series: 'sandstore_raft_votes{job="sandstore", instance="node-3"}'
        values: '1x60'
      - series: 'sandstore_raft_votes{job="sandstore", instance="node-4"}'
        values: '0x60'
      - series: 'sandstore_raft_voters{job="sandstore", instance="node-1"}'
        values: '3x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreNoFailureTolerated", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreNoFailureTolerated", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreFsyncSlow
    interval: 1m
    input_series:
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="0.0128"}'
        values: '0+10x20 200x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="0.2048"}'
        values: '0+10x20 210+10x29'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="+Inf"}'
        values: '0+10x20 210+10x29'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreFsyncSlow", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreFsyncSlow", alertstate="firing"}) or vector(0)
        eval_time: 32m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreFsyncVerySlow
    interval: 1m
    input_series:
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="0.2048"}'
        values: '0+10x20 200x30'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="1.6384"}'
        values: '0+10x20 210+10x29'
      - series: 'sandstore_wal_fsync_duration_seconds_bucket{job="sandstore", instance="node-1", le="+Inf"}'
        values: '0+10x20 210+10x29'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreFsyncVerySlow", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreFsyncVerySlow", alertstate="firing"}) or vector(0)
        eval_time: 32m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreDiskSlow
    interval: 1m
    input_series:
      - series: 'sandstore_raft_disk_slow{job="sandstore", instance="node-1"}'
        values: '0x10 1x20'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDiskSlow", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDiskSlow", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstorePeerRttHigh
    interval: 1m
    input_series:
      - series: 'sandstore_raft_peer_rtt_seconds_bucket{job="sandstore", instance="node-1", le="0.0512", peer="node-2"}'
        values: '0+10x20 200x30'
      - series: 'sandstore_raft_peer_rtt_seconds_bucket{job="sandstore", instance="node-1", le="0.4096", peer="node-2"}'
        values: '0+10x20 210+10x29'
      - series: 'sandstore_raft_peer_rtt_seconds_bucket{job="sandstore", instance="node-1", le="+Inf", peer="node-2"}'
        values: '0+10x20 210+10x29'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstorePeerRttHigh", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstorePeerRttHigh", alertstate="firing"}) or vector(0)
        eval_time: 32m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreSlowApply
    interval: 1m
    input_series:
      - series: 'sandstore_fsm_apply_duration_seconds_bucket{job="sandstore", instance="node-1", le="0.0512"}'
        values: '0+10x20 200x40'
      - series: 'sandstore_fsm_apply_duration_seconds_bucket{job="sandstore", instance="node-1", le="0.8192"}'
        values: '0+10x20 210+10x39'
      - series: 'sandstore_fsm_apply_duration_seconds_bucket{job="sandstore", instance="node-1", le="+Inf"}'
        values: '0+10x20 210+10x39'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreSlowApply", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreSlowApply", alertstate="firing"}) or vector(0)
        eval_time: 40m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreLoopLag
    interval: 1m
    input_series:
      - series: 'sandstore_loop_lag_seconds_bucket{job="sandstore", instance="node-1", le="0.0128"}'
        values: '0+10x20 200x30'
      - series: 'sandstore_loop_lag_seconds_bucket{job="sandstore", instance="node-1", le="0.4096"}'
        values: '0+10x20 210+10x29'
      - series: 'sandstore_loop_lag_seconds_bucket{job="sandstore", instance="node-1", le="+Inf"}'
        values: '0+10x20 210+10x29'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreLoopLag", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreLoopLag", alertstate="firing"}) or vector(0)
        eval_time: 32m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreProposalsFailing
    interval: 1m
    input_series:
      - series: 'sandstore_raft_proposals_failed_total{job="sandstore", instance="node-1", reason="unavailable"}'
        values: '0x20 60+60x30'
      - series: 'sandstore_raft_proposals_failed_total{job="sandstore", instance="node-1", reason="not_leader"}'
        values: '0x50'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreProposalsFailing", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreProposalsFailing", alertstate="firing"}) or vector(0)
        eval_time: 40m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreRequestsFailing
    interval: 1m
    input_series:
      - series: 'sandstore_request_duration_seconds_count{job="sandstore", instance="node-1", api="files", op="stat", code="ok"}'
        values: '0+600x60'
      - series: 'sandstore_request_duration_seconds_count{job="sandstore", instance="node-1", api="files", op="stat", code="enoent"}'
        values: '0+600x60'
      - series: 'sandstore_request_duration_seconds_count{job="sandstore", instance="node-1", api="files", op="stat", code="unavailable"}'
        values: '0x20 60+60x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreRequestsFailing", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreRequestsFailing", alertstate="firing"}) or vector(0)
        eval_time: 32m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreApplyLag
    interval: 1m
    input_series:
      - series: 'sandstore_raft_commit_index{job="sandstore", instance="node-1"}'
        values: '100+10x10 50000x30'
      - series: 'sandstore_raft_applied_index{job="sandstore", instance="node-1"}'
        values: '100+10x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreApplyLag", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreApplyLag", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstorePeerLag
    interval: 1m
    input_series:
      - series: 'sandstore_raft_peer_lag_entries{job="sandstore", instance="node-1", peer="node-2"}'
        values: '10x10 20000x30'
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="node-1"}'
        values: '1x40'
      - series: 'sandstore_raft_peer_lag_entries{job="sandstore", instance="node-3", peer="node-2"}'
        values: '20000x40'
      - series: 'sandstore_raft_is_leader{job="sandstore", instance="node-3"}'
        values: '0x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstorePeerLag", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstorePeerLag", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreSnapshotsFailing
    interval: 1m
    input_series:
      - series: 'sandstore_snapshot_failures_total{job="sandstore", instance="node-1"}'
        values: '0x20 1+1x10 11x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreSnapshotsFailing", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreSnapshotsFailing", alertstate="firing"}) or vector(0)
        eval_time: 26m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreUnderReplicatedChunks
    interval: 1m
    input_series:
      - series: 'sandstore_chunks_too_few_copies{job="sandstore", instance="node-1"}'
        values: '0x10 5x10 0x10 5x6 0x30'
      # It is elected at 40m, and has counted two minutes later.
      - series: 'sandstore_chunks_too_few_copies{job="sandstore", instance="node-2"}'
        values: '0x41 5x28'
      - series: 'sandstore_replicas_counted{job="sandstore", instance="node-1"}'
        values: '1x39 0x30'
      - series: 'sandstore_replicas_counted{job="sandstore", instance="node-2"}'
        values: '0x41 1x28'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreUnderReplicatedChunks", alertstate="firing"}) or vector(0)
        eval_time: 29m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreUnderReplicatedChunks", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreChunksWithoutCopy
    interval: 1m
    input_series:
      - series: 'sandstore_chunks_without_copy{job="sandstore", instance="node-1"}'
        values: '0x10 2x3 0x7 2x20'
      - series: 'sandstore_chunks_without_copy{job="sandstore", instance="node-2"}'
        values: '0x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreChunksWithoutCopy", alertstate="firing"}) or vector(0)
        eval_time: 18m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreChunksWithoutCopy", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreRepairStalled
    interval: 4m
    input_series:
      - series: 'sandstore_repair_rounds_total{job="sandstore", instance="node-1"}'
        values: '0+1x40 40x60'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-1"}'
        values: '0x100'
      - series: 'sandstore_repair_rounds_total{job="sandstore", instance="node-2"}'
        values: '0+1x100'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-2"}'
        values: '0x100'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreRepairStalled", alertstate="firing"}) or vector(0)
        eval_time: 160m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreRepairStalled", alertstate="firing"}) or vector(0)
        eval_time: 300m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreCorruptChunks
    interval: 1m
    input_series:
      - series: 'sandstore_chunk_corrupt_total{job="sandstore", instance="node-1"}'
        values: '0x10 1x200'
      - series: 'sandstore_chunk_corrupt{job="sandstore", instance="node-1"}'
        values: '0x210'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreCorruptChunks", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreCorruptChunks", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreCorruptChunks", alertstate="firing"}) or vector(0)
        eval_time: 90m
        exp_samples: [{labels: '{}', value: 0}]
  # 45 days before the second minute: of the last pass, and of the start of a node that was never through. One that was
  # through since it started long ago is not meant, nor is one that does not scrub, or has no chunks.
  - name: SandstoreScrubOverdue
    interval: 1m
    input_series:
      - series: 'sandstore_scrub_last_pass_time_seconds{job="sandstore", instance="node-1"}'
        values: '-3887880x40'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-1"}'
        values: '-100x40'
      - series: 'sandstore_scrub_last_pass_time_seconds{job="sandstore", instance="node-2"}'
        values: '0x40'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-2"}'
        values: '-3887880x40'
      - series: 'sandstore_scrub_last_pass_time_seconds{job="sandstore", instance="node-3"}'
        values: '-100x40'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-3"}'
        values: '-9000000x40'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-4"}'
        values: '-9000000x40'
      - series: 'sandstore_scrub_last_pass_time_seconds{job="sandstore", instance="node-5"}'
        values: '0x40'
      - series: 'process_start_time_seconds{job="sandstore", instance="node-5"}'
        values: '-9000000x40'
      - series: 'sandstore_store_objects{job="sandstore", instance="node-1"}'
        values: '7x40'
      - series: 'sandstore_store_objects{job="sandstore", instance="node-2"}'
        values: '7x40'
      - series: 'sandstore_store_objects{job="sandstore", instance="node-3"}'
        values: '7x40'
      - series: 'sandstore_store_objects{job="sandstore", instance="node-4"}'
        values: '7x40'
      - series: 'sandstore_store_objects{job="sandstore", instance="node-5"}'
        values: '0x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreScrubOverdue", alertstate="firing"}) or vector(0)
        eval_time: 11m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreScrubOverdue", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 2}]
  - name: SandstoreDiskNearlyFull
    interval: 1m
    input_series:
      - series: 'sandstore_store_free_bytes{job="sandstore", instance="node-1"}'
        values: '500x10 50x30'
      - series: 'sandstore_store_total_bytes{job="sandstore", instance="node-1"}'
        values: '1000x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDiskNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDiskNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreDiskFillsUp
    interval: 4m
    input_series:
      - series: 'sandstore_store_free_bytes{job="sandstore", instance="node-1"}'
        values: '300x150 300-2x100'
      - series: 'sandstore_store_total_bytes{job="sandstore", instance="node-1"}'
        values: '1000x250'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDiskFillsUp", alertstate="firing"}) or vector(0)
        eval_time: 600m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDiskFillsUp", alertstate="firing"}) or vector(0)
        eval_time: 800m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreDiskFull
    interval: 1m
    input_series:
      - series: 'sandstore_raft_disk_full{job="sandstore", instance="node-1"}'
        values: '0x10 1x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDiskFull", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDiskFull", alertstate="firing"}) or vector(0)
        eval_time: 12m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreProblem
    interval: 1m
    input_series:
      - series: 'sandstore_problems{job="sandstore", instance="node-1", kind="slow_disk", level="warning", member="node-2"}'
        values: '0x10 1x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreProblem", alertstate="firing"}) or vector(0)
        eval_time: 13m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreProblem", alertstate="firing"}) or vector(0)
        eval_time: 18m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreClockOff
    interval: 1m
    input_series:
      - series: 'sandstore_time_seconds{job="sandstore", instance="node-1"}'
        values: '0+60x10 605+60x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreClockOff", alertstate="firing"}) or vector(0)
        eval_time: 9m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreClockOff", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreRestartLoop
    interval: 1m
    input_series:
      - series: 'process_start_time_seconds{job="sandstore", instance="node-1"}'
        values: '100x20 200 300 400 400x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreRestartLoop", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreRestartLoop", alertstate="firing"}) or vector(0)
        eval_time: 24m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreRestartLoop", alertstate="firing"}) or vector(0)
        eval_time: 45m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreActorRestarts
    interval: 1m
    input_series:
      - series: 'sandstore_actor_restarts_total{job="sandstore", instance="node-1", actor="etcd_poller"}'
        values: '1x20 2 3 4 5 5x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreActorRestarts", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreActorRestarts", alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreActorRestarts", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreOverloaded
    interval: 1m
    input_series:
      - series: 'sandstore_messages_dropped_total{job="sandstore", instance="node-1", reason="mailbox_full", message="mutation"}'
        values: '5x20 6+60x30'
      - series: 'sandstore_messages_dropped_total{job="sandstore", instance="node-1", reason="late_reply", message="disk_reply"}'
        values: '0+9x60'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreOverloaded", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreOverloaded", alertstate="firing"}) or vector(0)
        eval_time: 30m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreChunkDiskOut
    interval: 1m
    input_series:
      - series: 'sandstore_chunk_disks_out{job="sandstore", instance="node-1"}'
        values: '0x10 1x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreChunkDiskOut", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreChunkDiskOut", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreTooManyFiles
    interval: 1m
    input_series:
      - series: 'process_open_fds{job="sandstore", instance="node-1"}'
        values: '100x10 950x30'
      - series: 'process_max_fds{job="sandstore", instance="node-1"}'
        values: '1000x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreTooManyFiles", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreTooManyFiles", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreEtcdQuotaNearlyFull
    interval: 1m
    input_series:
      - series: 'sandstore_etcd_api_size_bytes{job="sandstore", instance="node-1"}'
        values: '700x10 850x30'
      - series: 'sandstore_etcd_api_quota_bytes{job="sandstore", instance="node-1"}'
        values: '1000x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreEtcdQuotaNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreEtcdQuotaNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreBucketQuotaNearlyFull, across an election
    interval: 1m
    input_series:
      - series: 'sandstore_s3_bucket_bytes{job="sandstore", instance="node-1", bucket="large"}'
        values: '899x10 900x9 stale'
      - series: 'sandstore_s3_bucket_quota_bytes{job="sandstore", instance="node-1", bucket="large"}'
        values: '1000x20 stale'
      - series: 'sandstore_s3_bucket_bytes{job="sandstore", instance="node-2", bucket="large"}'
        values: '_x21 NaN 900x9'
      - series: 'sandstore_s3_bucket_quota_bytes{job="sandstore", instance="node-2", bucket="large"}'
        values: '_x21 1000x10'
      - series: 'sandstore_s3_bucket_objects{job="sandstore", instance="node-1", bucket="many"}'
        values: '8x10 9x30'
      - series: 'sandstore_s3_bucket_quota_objects{job="sandstore", instance="node-1", bucket="many"}'
        values: '10x40'
      - series: 'sandstore_s3_bucket_bytes{job="sandstore", instance="node-1", bucket="unlimited"}'
        values: '5000x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreBucketQuotaNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreBucketQuotaNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 2}]
      - expr: count(ALERTS{alertname="SandstoreBucketQuotaNearlyFull", alertstate="firing"}) or vector(0)
        eval_time: 23m
        exp_samples: [{labels: '{}', value: 2}]
  - name: SandstoreEtcdAway
    interval: 1m
    input_series:
      - series: 'sandstore_etcd_connected{job="sandstore", instance="node-1"}'
        values: '1x10 0x30'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreEtcdAway", alertstate="firing"}) or vector(0)
        eval_time: 10m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreEtcdAway", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreVersionsMixed
    interval: 4m
    input_series:
      - series: 'sandstore_build_info{job="sandstore", instance="node-1", version="1.0.0", commit="a", profile="static"}'
        values: '1x200'
      - series: 'sandstore_build_info{job="sandstore", instance="node-2", version="1.1.0", commit="b", profile="static"}'
        values: '_x30 1x150'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreVersionsMixed", alertstate="firing"}) or vector(0)
        eval_time: 400m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreVersionsMixed", alertstate="firing"}) or vector(0)
        eval_time: 520m
        exp_samples: [{labels: '{}', value: 1}]
  - name: SandstoreDeletesHeld
    interval: 1m
    input_series:
      - series: 'sandstore_feed_held_deletes{job="sandstore", instance="node-1", kind="replication", name="b"}'
        values: '0x9 300x9 0x9'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreDeletesHeld", alertstate="firing"}) or vector(0)
        eval_time: 5m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreDeletesHeld", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreDeletesHeld", alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreFeedBehind
    interval: 1m
    input_series:
      - series: 'sandstore_feed_lag_seconds{job="sandstore", instance="node-1", kind="replication", name="b"}'
        values: '0+60x40 0x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreFeedBehind", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreFeedBehind", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreFeedBehind", alertstate="firing"}) or vector(0)
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreBackupOld
    interval: 1m
    input_series:
      - series: 'sandstore_backup_last_success_timestamp_seconds{job="sandstore", instance="node-1"}'
        values: '-128400x40 2400x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreBackupOld", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreBackupOld", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreBackupOld", alertstate="firing"}) or vector(0)
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 0}]
  - name: SandstoreCertificateEnds
    interval: 1m
    input_series:
      - series: 'sandstore_tls_certificate_expires_seconds{job="sandstore", instance="node-1"}'
        values: '1210800x40 9999999x40'
    promql_expr_test:
      - expr: count(ALERTS{alertname="SandstoreCertificateEnds", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertname="SandstoreCertificateEnds", alertstate="firing"}) or vector(0)
        eval_time: 35m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: count(ALERTS{alertname="SandstoreCertificateEnds", alertstate="firing"}) or vector(0)
        eval_time: 60m
        exp_samples: [{labels: '{}', value: 0}]
