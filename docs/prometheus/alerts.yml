# Prometheus alerts for supnode; prometheus.yml loads them. Page on critical alerts; warnings can wait
# for working hours.
# Workload alerts use only the leader's series, because a partitioned server's state is stale.
groups:
  - name: supnode
    interval: 5s
    rules:
      - alert: SupnodeNoLeader
        expr: max by (job) (supnode_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.job }} has no leader"
          description: "Changes are rejected, and children stop when their leases expire unless they use on_disconnect: keep. Start enough servers for a quorum; /readyz on any server lists the unreachable ones."

      - alert: SupnodeIsSilent
        expr: max by (job) (last_over_time(supnode_has_leader[1d])) unless max by (job) (supnode_has_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped"
          description: "All nodes are down or unreachable, so no other alert can fire. Run `supnode status` on one of the hosts."

      - alert: SupnodeNodeCutOff
        expr: supnode_has_leader == 0 unless on (job) (max by (job) (supnode_has_leader) == 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the leader"
          description: "The node's children are moved to other nodes where possible. Check its network; its /readyz lists the unreachable servers."

      # The cluster decides that a port is failing. The counter adds the labels instance and listen.
      - alert: SupnodePortFailing
        expr: increase(supnode_port_errors_total[6m]) > 0 and on (job) supnode_problems{kind="port_failing"} > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Connections to {{ $labels.listen }} on {{ $labels.instance }} reach no replica"
          description: "`supnode status` gives the cause. Check that the replicas listen on their port."

      - alert: SupnodeRouteFailing
        expr: max by (job, supervisor) (supnode_problems{kind="route_failing"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Many requests for a route of {{ $labels.supervisor }} fail"
          description: "`supnode status` gives the cause, and `supnode logs {{ $labels.supervisor }} --access` the requests."

      - alert: SupnodeNodeLost
        expr: max by (job) (supnode_nodes{status="down"} and on (job, instance) supnode_leader == 1) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} node(s) of {{ $labels.job }} are down"
          description: "See `supnode nodes list`. Restart them. For a node that will not return, `supnode status` gives the steps."

      - alert: SupnodeServerBehind
        expr: min by (job, server) (supnode_server_up and on (job, instance) supnode_leader == 1) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Server {{ $labels.server }} is down or lagging"
          description: "Another server failure may cost the quorum. `supnode servers list` gives the reason."

      # Here and below, the second line covers versions without per-supervisor metrics.
      - alert: SupnodeChildrenWaitForANode
        expr: |
          max by (job, supervisor) (supnode_supervisor_children{state="pending"} and on (job, instance) supnode_leader == 1) > 0
          or (max by (job) (supnode_children{status="pending"}) > 0 unless on (job) supnode_supervisor_failed)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} child(ren) of {{ or $labels.supervisor $labels.job }} cannot be placed"
          description: "`supnode ps --status pending` gives the reason, such as a pinned node that is down or a missing tag."

      # Crashes in 4 of the last 20 minutes. A `for` clause would reset whenever the child runs briefly.
      - alert: SupnodeCrashLoop
        expr: |
          count_over_time((max by (job, supervisor) (supnode_supervisor_children{state="crashing"} and on (job, instance) supnode_leader == 1) > 0)[20m:1m]) >= 4
          or (count_over_time((max by (job) (supnode_children{status="backoff"} > 0
            or increase(supnode_events_total{type="child_restarted"}[2m]) > 0))[20m:1m]) >= 15 unless on (job) supnode_supervisor_failed)
        labels: {severity: warning}
        annotations:
          summary: "Children of {{ or $labels.supervisor $labels.job }} are crashing repeatedly"
          description: "`supnode ps {{ $labels.supervisor }}` shows the exits and `supnode logs` the output."

      - alert: SupnodeSupervisorDegraded
        expr: |
          max by (job, supervisor) (supnode_supervisor_children{state="desired"} and on (job, instance) supnode_leader == 1)
          - max by (job, supervisor) (supnode_supervisor_children{state="ready"} and on (job, instance) supnode_leader == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} child(ren) of {{ $labels.supervisor }} are not ready"
          description: "Fewer children than desired have been ready for 15 minutes. See `supnode ps {{ $labels.supervisor }}`."

      # These two cover every kind of problem that `supnode status` lists, unless it has an alert of its own.
      # Only the leader reports service_down. So that a change of the leader does not resolve an outage, its
      # alert has no instance, and once it fires, it stays for a minute after the last report.
      - alert: SupnodeProblem
        expr: |
          (supnode_problems{severity="critical", kind!~"disk_stalled|no_leader|replicas_diverged|snapshot_invalid|disconnected|port_failing|route_failing|job_blocked"} > 0
            unless supnode_problems{kind="service_down"})
          or max without (instance) (supnode_problems{kind="service_down"}) > 0
          or (max without (instance) (max_over_time(supnode_problems{kind="service_down"}[1m])) > 0
            and on (job, kind, supervisor) ALERTS{alertname="SupnodeProblem", alertstate="firing"})
        for: 30s
        labels: {severity: critical}
        annotations: &problem
          summary: "{{ or $labels.supervisor $labels.instance }} has the problem {{ $labels.kind }}"
          description: "`supnode status` gives the cause and the remedy."

      - alert: SupnodeProblem
        expr: supnode_problems{severity="warning", kind!~"node_down|server_down|disk_corrupt|logs_lost|certificate|child_hanging|crash_loop|degraded|job_waiting|job_failed|job_overdue"} > 0
        for: 3m
        labels: {severity: warning}
        annotations: *problem

      - alert: SupnodeTooManyRestarts
        expr: |
          max by (job, supervisor) (supnode_supervisor_failed and on (job, instance) supnode_leader == 1) > 0
          or (max by (job) (increase(supnode_events_total{type="restart_intensity_exceeded"}[10m])) > 0 unless on (job) supnode_supervisor_failed)
        labels: {severity: critical}
        annotations:
          summary: "{{ or $labels.supervisor $labels.job }} exceeded its restart intensity"
          description: "The supervisor and all its children have stopped. See `supnode show {{ $labels.supervisor }}`, fix the cause and run `supnode restart`."

      - alert: SupnodeChildrenDisconnected
        expr: max by (job, supervisor) (supnode_supervisor_children{state="disconnected"} and on (job, instance) supnode_leader == 1) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} child(ren) of {{ $labels.supervisor }} are on an unreachable node"
          description: "They may or may not be running, and are not being replaced. Restore the node, or run `supnode nodes release` once you know that its commands are dead."

      - alert: SupnodeLeaseLapsed
        expr: increase(supnode_lease_lapses_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The lease of {{ $labels.instance }} expired and its children were stopped"
          description: "Check the load of the host and the servers, and the network. Watch supnode_lease_margin_seconds, and consider a longer lease_ttl."

      - alert: SupnodeSlowCommits
        expr: histogram_quantile(0.99, sum by (job, le) (rate(supnode_commit_seconds_bucket[5m]))) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "99th percentile commit latency of {{ $labels.job }} is {{ $value | humanizeDuration }}"
          description: "Slow commits delay requests, restarts and failovers. Check the servers' disks and the network between them."

      - alert: SupnodeChildHangs
        expr: supnode_actors_hanging > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} Go behavior(s) on {{ $labels.instance }} did not return after being stopped"
          description: "They cannot be replaced until they return. The node's /readyz lists them; restart the node if necessary."

      - alert: SupnodeLogsAreLost
        expr: supnode_exec_logs_blocked > 0 or increase(supnode_exec_log_lost_bytes_total[10m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Command output on {{ $labels.instance }} cannot be written"
          description: "The disk is full or a log path is unusable. See exec_logs in the node's /readyz."

      - alert: SupnodeCertificateExpires
        expr: supnode_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "Certificate {{ $labels.certificate }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Run `supnode init --ssh`, or renew it with the tool that issued it. See docs/operating/certificates.md."

      - alert: SupnodeReplicasDiverged
        expr: supnode_raft_diverged_peers > 0
        labels: {severity: critical}
        annotations:
          summary: "The state on {{ $labels.instance }} differs from another server's"
          description: "Replace the server that differs from the majority; its /readyz fails. See Repair damaged data in docs/operating/recovery.md."

      - alert: SupnodeSnapshotInvalid
        expr: supnode_raft_snapshot_invalid > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot take a valid snapshot"
          description: "The Raft log is growing and backups fail. See Repair damaged data in docs/operating/recovery.md."

      - alert: SupnodeDiskStalled
        expr: supnode_raft_write_pending_seconds > 5
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} has stopped completing writes"
          description: "Running children are unaffected. Without a majority of working disks, nothing starts or restarts and no leader can be elected."

      - alert: SupnodeDiskCorruption
        expr: increase(supnode_raft_corruptions_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found damaged Raft data on its disk"
          description: "The server replaces the data with a snapshot. Check or replace the disk."

      - alert: SupnodeJobFailed
        expr: max by (job, supervisor, child) (supnode_schedule_failed) > 0
        labels: {severity: warning}
        annotations:
          summary: "The last run of {{ $labels.supervisor }}/{{ $labels.child }} did not succeed"
          description: "`supnode schedules history` gives the cause, and `supnode logs --run` the output."

      - alert: SupnodeJobWaiting
        expr: max by (job, supervisor, child) (supnode_schedule_waiting) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "No node can run {{ $labels.supervisor }}/{{ $labels.child }}"
          description: "`supnode status` gives the reason."

      - alert: SupnodeJobOverdue
        expr: max by (job, supervisor, child) (supnode_schedule_overdue_seconds) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled job {{ $labels.supervisor }}/{{ $labels.child }} has not succeeded in time"
          description: "See `supnode schedules history {{ $labels.supervisor }}/{{ $labels.child }}`. A successful `supnode schedules run` clears the alert."

      - alert: SupnodeSchedulesBlocked
        expr: max by (job) (supnode_schedules{state="blocked"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} schedules cannot fire"
          description: "A clock is or was wrong, or the leader lacks a time zone. `supnode schedules list` gives the reason."
