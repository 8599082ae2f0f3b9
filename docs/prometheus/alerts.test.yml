# Timing and edge cases: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s

tests:
  - name: failing traffic
    interval: 30s
    input_series:
      - {series: 'supnode_problems{job="a", instance="n1", kind="port_failing", severity="critical", supervisor="shop"}', values: _x4 1x16}
      - {series: 'supnode_port_errors_total{job="a", instance="n2", listen="0.0.0.0:80"}', values: 0+50x20}
      - {series: 'supnode_port_errors_total{job="a", instance="n2", listen="0.0.0.0:81"}', values: 7x20} # long ago
      - {series: 'supnode_port_errors_total{job="b", instance="n3", listen="0.0.0.0:80"}', values: 0+1x20} # not a problem
    alert_rule_test:
      - {eval_time: 2m, alertname: SupnodePortFailing}
      - {eval_time: 6m, alertname: SupnodeProblem}
      - eval_time: 6m
        alertname: SupnodePortFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: n2, listen: "0.0.0.0:80"}
            exp_annotations:
              summary: "Connections to 0.0.0.0:80 on n2 reach no replica"
              description: "`supnode status` gives the cause. Check that the replicas listen on their port."

  - name: healthy cluster
    interval: 30s
    input_series:
      - {series: 'supnode_has_leader{job="a", instance="n1"}', values: 1x60}
      - {series: 'supnode_has_leader{job="a", instance="n2"}', values: 1x60}
      - {series: 'supnode_leader{job="a", instance="n1"}', values: 1x60}
      - {series: 'supnode_leader{job="a", instance="n2"}', values: 0x60}
      - {series: 'supnode_server_up{job="a", instance="n1", server="n2"}', values: 1x60}
      - {series: 'supnode_server_up{job="a", instance="n2", server="n1"}', values: 0x60} # a follower's view is ignored
      - {series: 'supnode_nodes{job="a", instance="n1", status="down"}', values: 0x60}
      - {series: 'supnode_children{job="a", instance="n1", status="pending"}', values: 0x60}
      - {series: 'supnode_children{job="a", instance="n1", status="backoff"}', values: 0 1x4 0x50} # brief backoff
      - {series: 'supnode_events_total{job="a", instance="n1", type="restart_intensity_exceeded"}', values: 0x60}
      - {series: 'supnode_lease_lapses_total{job="a", instance="n1"}', values: 2x60}
      - {series: 'supnode_certificate_expiry_timestamp_seconds{job="a", instance="n1", certificate="rpc.tls"}', values: 2000000x60}
    alert_rule_test:
      - {eval_time: 20m, alertname: SupnodeNoLeader}
      - {eval_time: 20m, alertname: SupnodeIsSilent}
      - {eval_time: 20m, alertname: SupnodeNodeCutOff}
      - {eval_time: 20m, alertname: SupnodeNodeLost}
      - {eval_time: 20m, alertname: SupnodeServerBehind}
      - {eval_time: 20m, alertname: SupnodeChildrenWaitForANode}
      - {eval_time: 20m, alertname: SupnodeCrashLoop}
      - {eval_time: 20m, alertname: SupnodeTooManyRestarts}
      - {eval_time: 20m, alertname: SupnodeLeaseLapsed}
      - {eval_time: 20m, alertname: SupnodeCertificateExpires}

  - name: a majority is lost
    interval: 30s
    input_series:
      - {series: 'supnode_has_leader{job="a", instance="n1"}', values: 1x4 0x20}
      - {series: 'supnode_has_leader{job="b", instance="m1"}', values: 1x24}
    alert_rule_test:
      - eval_time: 5m
        alertname: SupnodeNoLeader
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: "Cluster a has no leader"
              description: "Changes are rejected, and children stop when their leases expire unless they use on_disconnect: keep. Start enough servers for a quorum; /readyz on any server lists the unreachable ones."
      - {eval_time: 5m, alertname: SupnodeNodeCutOff}

  - name: all nodes are down, or their network is
    interval: 30s
    input_series:
      - {series: 'supnode_has_leader{job="a", instance="n1"}', values: 1x4 stale _x40}
      - {series: 'supnode_has_leader{job="b", instance="m1"}', values: 1x4 stale _x40}
      - {series: 'supnode_has_leader{job="b", instance="m2"}', values: 1x50}
    alert_rule_test:
      - eval_time: 20m
        alertname: SupnodeIsSilent
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: "No node of a can be scraped"
              description: "All nodes are down or unreachable, so no other alert can fire. Run `supnode status` on one of the hosts."

  - name: one node is cut off, and the leader misses it
    interval: 30s
    input_series:
      - {series: 'supnode_has_leader{job="a", instance="n1"}', values: 1x24}
      - {series: 'supnode_has_leader{job="a", instance="n2"}', values: 0x24}
      - {series: 'supnode_leader{job="a", instance="n1"}', values: 1x24}
      - {series: 'supnode_server_up{job="a", instance="n1", server="n2"}', values: 0x24}
    alert_rule_test:
      - eval_time: 5m
        alertname: SupnodeNodeCutOff
        exp_alerts:
          - exp_labels: {job: a, instance: n2, severity: warning}
            exp_annotations:
              summary: "n2 cannot reach the leader"
              description: "The node's children are moved to other nodes where possible. Check its network; its /readyz lists the unreachable servers."
      - eval_time: 5m
        alertname: SupnodeServerBehind
        exp_alerts:
          - exp_labels: {job: a, server: n2, severity: critical}
            exp_annotations:
              summary: "Server n2 is down or lagging"
              description: "Another server failure may cost the quorum. `supnode servers list` gives the reason."

  - name: restart intensity exceeded, without per-supervisor metrics
    interval: 30s
    input_series:
      - {series: 'supnode_events_total{job="a", instance="n1", type="restart_intensity_exceeded"}', values: 0x4 1x20}
      - {series: 'supnode_events_total{job="a", instance="n2", type="restart_intensity_exceeded"}', values: 0x4 1x20}
    alert_rule_test:
      - eval_time: 5m
        alertname: SupnodeTooManyRestarts
        exp_alerts:
          - exp_labels: {job: a, severity: critical}
            exp_annotations:
              summary: "a exceeded its restart intensity"
              description: "The supervisor and all its children have stopped. See `supnode show `, fix the cause and run `supnode restart`."

  - name: a crash every four minutes is a loop; one crash or a long rollout is not
    interval: 1m
    input_series:
      - {series: 'supnode_leader{job="a", instance="n1"}', values: 1x20}
      - {series: 'supnode_supervisor_failed{job="a", instance="n1", supervisor="loop"}', values: 0x20}
      - {series: 'supnode_events_total{job="a", instance="n1", type="child_restarted"}', values: 0+5x20}
      - {series: 'supnode_supervisor_children{job="a", instance="n1", supervisor="once", state="crashing"}', values: 0x5 1 1 0x15}
      - {series: 'supnode_supervisor_children{job="a", instance="n1", supervisor="loop", state="crashing"}', values: 0x2 1 0x2 1 0x2 1 0x2 1 0x2 1}
    alert_rule_test:
      - eval_time: 19m
        alertname: SupnodeCrashLoop
        exp_alerts:
          - exp_labels: {job: a, supervisor: loop, severity: warning}
            exp_annotations:
              summary: Children of loop are crashing repeatedly
              description: "`supnode ps loop` shows the exits and `supnode logs` the output."

  - name: data integrity
    interval: 30s
    input_series:
      - {series: 'supnode_raft_diverged_peers{job="a", instance="n1"}', values: 0x10 1x20}
      - {series: 'supnode_raft_snapshot_invalid{job="a", instance="n1"}', values: 0x10 1x20}
      - {series: 'supnode_raft_write_pending_seconds{job="a", instance="n1"}', values: 0.01x10 60x20}
      - {series: 'supnode_raft_corruptions_total{job="a", instance="n1"}', values: 0x10 1x20}
    alert_rule_test:
      - {eval_time: 4m, alertname: SupnodeReplicasDiverged}
      - eval_time: 7m
        alertname: SupnodeReplicasDiverged
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: n1}
            exp_annotations:
              summary: "The state on n1 differs from another server's"
              description: "Replace the server that differs from the majority; its /readyz fails. See Repair damaged data in docs/operating/recovery.md."
      - {eval_time: 4m, alertname: SupnodeSnapshotInvalid}
      - eval_time: 7m
        alertname: SupnodeSnapshotInvalid
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: n1}
            exp_annotations:
              summary: "n1 cannot take a valid snapshot"
              description: "The Raft log is growing and backups fail. See Repair damaged data in docs/operating/recovery.md."
      - {eval_time: 4m, alertname: SupnodeDiskStalled}
      - eval_time: 12m
        alertname: SupnodeDiskStalled
        exp_alerts:
          - exp_labels: {severity: critical, job: a, instance: n1}
            exp_annotations:
              summary: "The disk of n1 has stopped completing writes"
              description: "Running children are unaffected. Without a majority of working disks, nothing starts or restarts and no leader can be elected."
      - {eval_time: 4m, alertname: SupnodeDiskCorruption}
      - eval_time: 7m
        alertname: SupnodeDiskCorruption
        exp_alerts:
          - exp_labels: {severity: warning, job: a, instance: n1}
            exp_annotations:
              summary: "n1 found damaged Raft data on its disk"
              description: "The server replaces the data with a snapshot. Check or replace the disk."

  - name: schedules
    interval: 30s
    input_series:
      - {series: 'supnode_schedule_overdue_seconds{job="a", instance="n1", supervisor="shop", child="backup"}', values: 0x10 30+30x20}
      - {series: 'supnode_schedules{job="a", instance="n1", state="blocked"}', values: 0x10 3x20}
      - {series: 'supnode_schedule_failed{job="a", instance="n1", supervisor="shop", child="backup"}', values: 0x10 1x20}
      - {series: 'supnode_schedule_waiting{job="a", instance="n1", supervisor="shop", child="backup"}', values: 0x10 1x20}
    alert_rule_test:
      - {eval_time: 5m, alertname: SupnodeJobFailed}
      - eval_time: 6m
        alertname: SupnodeJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: a, supervisor: shop, child: backup}
            exp_annotations:
              summary: "The last run of shop/backup did not succeed"
              description: "`supnode schedules history` gives the cause, and `supnode logs --run` the output."
      - {eval_time: 6m, alertname: SupnodeJobWaiting}
      - eval_time: 9m
        alertname: SupnodeJobWaiting
        exp_alerts:
          - exp_labels: {severity: warning, job: a, supervisor: shop, child: backup}
            exp_annotations:
              summary: "No node can run shop/backup"
              description: "`supnode status` gives the reason."
      - {eval_time: 6m, alertname: SupnodeJobOverdue}
      - eval_time: 9m
        alertname: SupnodeJobOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: a, supervisor: shop, child: backup}
            exp_annotations:
              summary: "Scheduled job shop/backup has not succeeded in time"
              description: "See `supnode schedules history shop/backup`. A successful `supnode schedules run` clears the alert."
      - {eval_time: 6m, alertname: SupnodeSchedulesBlocked}
      - eval_time: 9m
        alertname: SupnodeSchedulesBlocked
        exp_alerts:
          - exp_labels: {severity: critical, job: a}
            exp_annotations:
              summary: "3 schedules cannot fire"
              description: "A clock is or was wrong, or the leader lacks a time zone. `supnode schedules list` gives the reason."

  - name: a critical problem fires after 30 seconds, and a brief one or a new warning does not
    interval: 30s
    input_series:
      - {series: 'supnode_problems{instance="n1", kind="service_down", severity="critical", supervisor="shop"}', values: _ _ 1x10}
      - {series: 'supnode_problems{instance="n1", kind="service_down", severity="critical", supervisor="blog"}', values: _ _ 1 stale}
      - {series: 'supnode_problems{instance="n2", kind="disk_low", severity="warning"}', values: 0 0 1x10}
    alert_rule_test:
      - eval_time: 90s
        alertname: SupnodeProblem
        exp_alerts:
          - exp_labels: {severity: critical, kind: service_down, supervisor: shop}
            exp_annotations:
              summary: "shop has the problem service_down"
              description: "`supnode status` gives the cause and the remedy."

  - name: the alert of an outage spans a change of the leader, while that of a node's problem names the node
    interval: 10s
    input_series:
      - {series: 'supnode_problems{job="a", instance="n1", kind="service_down", severity="critical", supervisor="shop"}', values: 1x11 stale}
      - {series: 'supnode_problems{job="a", instance="n2", kind="service_down", severity="critical", supervisor="shop"}', values: _x15 1x8 stale}
      - {series: 'supnode_problems{job="a", instance="n3", kind="disk_full", severity="critical"}', values: 1x40}
    promql_expr_test:
      - {eval_time: 140s, expr: &outage 'count(ALERTS{alertstate="firing", kind="service_down"})', exp_samples: [{value: 1}]}
      - {eval_time: 160s, expr: *outage, exp_samples: [{value: 1}]}
      - {eval_time: 6m, expr: *outage, exp_samples: []}
      - {eval_time: 6m, expr: 'count(ALERTS{alertstate="firing", kind="disk_full", instance="n3"})', exp_samples: [{value: 1}]}

  - name: a failing route has an alert of its own
    interval: 30s
    input_series:
      - {series: 'supnode_problems{job="c", instance="n1", kind="route_failing", severity="critical", supervisor="shop"}', values: 1x10}
    alert_rule_test:
      - {eval_time: 1m, alertname: SupnodeProblem}
      - eval_time: 1m
        alertname: SupnodeRouteFailing
        exp_alerts:
          - exp_labels: {severity: critical, job: c, supervisor: shop}
            exp_annotations:
              summary: "Many requests for a route of shop fail"
              description: "`supnode status` gives the cause, and `supnode logs shop --access` the requests."
