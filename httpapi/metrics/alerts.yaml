# Alert rules for holt. Severity `page` needs attention immediately, and `ticket` within a day.
#
# Each job is one cluster, or one in each namespace if the targets have the label `namespace`. A job whose name ends in
# "-observers" holds optional members. No alert fires when they are gone, and their own faults raise only tickets.
groups:
  - name: holt
    rules:
      - alert: HoltNoLeader
        expr: max by (namespace, job) (holt_raft_has_leader{job!~".*-observers"}) == 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has no leader: writes fail and sessions do not expire"
          description: "A quorum of voters must be able to reach each other. Check which members are down, and check the logs of the running members for election errors. Reads with consistency=local still work."

      - alert: HoltSecondCluster
        # The last sample of a former leader can stay visible for five minutes, so only those of the last minute count.
        # The second condition also holds if the members that kept their data are too few to elect a leader.
        expr: |
          count by (namespace, job) (holt_raft_is_leader == 1 and time() - timestamp(holt_raft_is_leader) < 60) > 1
          or max by (namespace, job) (holt_diagnosis_level{check="second_cluster",job!~".*-observers"}) >= 2
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The members of {{ $labels.job }} may have split into clusters that grant the same locks"
          description: "A member may have restarted with an empty data directory and founded a second cluster. Run holt doctor with the endpoints of all members, and follow its advice. Delete no data directory. If the job scrapes several clusters, give each its own job."

      - alert: HoltLostData
        # A new cluster may await a migration for days, so it raises only the ticket of HoltDoctorWarns.
        expr: |
          max by (namespace, job) (holt_diagnosis_level{check="awaiting_data",job!~".*-observers"}) >= 2
          and max by (namespace, job) (max_over_time(holt_znodes[1d])) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} had data, but now awaits it and serves no client"
          description: "Members have started with empty data directories. Delete no data directory. Run holt doctor with the endpoints of all members, and follow docs/runbooks/lost-cluster.md. This alert ends a day after the loss, even if the cluster is still waiting."

      - alert: HoltMemberDown
        expr: |
          up{job="holt"} == 0
          or (up{job!~".*-observers"} == 0 and on (namespace, job) last_over_time(holt_voters[1d]))
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Restart the member with its existing data directory. Only if its disk is lost and the other members have a leader, start it with an empty directory, HOLT_REPLACE=true and the URL of a running member in HOLT_JOIN. With the Helm chart, delete its volume claim and its pod only if that volume is lost and the other members have a leader. If they have none, keep every data directory and volume, and run holt doctor."

      - alert: HoltClusterGone
        # Service discovery drops the targets of deleted pods, so HoltMemberDown does not fire for them.
        expr: |
          count by (namespace, job) (last_over_time(holt_voters{job!~".*-observers"}[1h]))
          unless count by (namespace, job) (holt_voters)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "No member of {{ $labels.job }} reports metrics"
          description: "Check whether the members are running and whether Prometheus can reach them. This alert ends an hour after the last scrape, even if the cluster is still gone."

      - alert: HoltNoSpareMember
        # The second condition also knows which members are observers or sick.
        expr: |
          (
            count by (namespace, job) (holt_raft_has_leader{job!~".*-observers"} == 1) <= floor(max by (namespace, job) (holt_voters) / 2) + 1
            and max by (namespace, job) (holt_voters) >= 2
          )
          or max by (namespace, job) (holt_diagnosis_level{check="fault_tolerance",job!~".*-observers"}) >= 2
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} will lose quorum if one more member fails"
          description: "Restart the members that are down, and replace a member only if its disk is lost and the others have a leader. If the cluster has only two voters, add a third."

      - alert: HoltMemberWithoutLeader
        expr: holt_raft_has_leader == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no known leader"
          description: "If the other members have a leader, this member is disconnected from them. Check its Raft port and the peer secret."

      - alert: HoltMemberNotReady
        expr: holt_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not caught up since it started"
          description: "Request /readyz?verbose=true from this member to see which check is failing."

      - alert: HoltMemberSick
        expr: holt_unhealthy == 1 and on (namespace, job, instance) holt_health_level >= 2
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has sent its clients to the other members, with the cause {{ $labels.cause }}"
          description: "Run holt doctor, which has the next step for each cause. The member returns to service by itself when it has recovered."

      - alert: HoltMemberStalled
        expr: holt_unhealthy == 1 and on (namespace, job, instance) holt_health_level{job!~".*-observers"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} makes no progress, with the cause {{ $labels.cause }}, and no other member does better"
          description: "Writes hang. Run holt doctor, and check the disks of all members."

      - alert: HoltMemberLags
        # Members are scraped at different moments, so only an index from before the last scrape proves that another member lags.
        # The offset must be at least the scrape interval. The last condition excludes a rebuilt cluster, whose indexes start again.
        expr: |
          holt_raft_commit_index - holt_raft_applied_index > 1000
          or (
            max by (namespace, job) (holt_raft_commit_index offset 1m) - on (namespace, job) group_right () holt_raft_applied_index > 1000
            and max by (namespace, job) (holt_raft_commit_index) - on (namespace, job) group_right () holt_raft_applied_index > 1000
          )
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is at least {{ $value }} log entries behind"
          description: "Local reads on this member are stale. Check its CPU, disk and network."

      - alert: HoltLeaderSilent
        expr: holt_raft_last_contact_seconds > 10
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not heard from the leader for {{ $value | humanizeDuration }}"
          description: "The member is disconnected from the leader or has been removed from the cluster."

      - alert: HoltPeersMissing
        expr: holt_voters_disconnected > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not connected to all voters"
          description: "A voter is down, or the network is partially partitioned."

      - alert: HoltLeaderChanges
        # A rolling restart may change the leader once for each member, and a restart may be scraped later than its election.
        expr: |
          max by (namespace, job) (increase(holt_raft_leader_changes_total[10m])) > 4
          unless max by (namespace, job) (increase(holt_raft_leader_changes_total[10m]))
            <= 4 + count by (namespace, job) (changes(process_start_time_seconds[10m]) > 0)
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} is changing leaders frequently"
          description: "Each leader change delays writes by a few hundred milliseconds. The usual causes are CPU starvation, slow disks and packet loss. Raising HOLT_HEARTBEAT makes the cluster more tolerant of them."

      - alert: HoltStateFull
        expr: sum by (namespace, job) (increase(holt_quota_rejections_total{limit=~"size|reserve"}[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} rejects writes because its state has reached the size limit"
          description: "Find the writer with holt top and stop it. Then delete its znodes if they are not needed, or raise HOLT_QUOTA_BYTES. Writes resume automatically."

      - alert: HoltStateFilling
        expr: max by (namespace, job) (holt_state_bytes / (holt_quota_bytes > 0)) > 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The state of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its size limit"
          description: "Delete znodes that are no longer needed, or give every member more memory. At the limit, writes that grow the state are rejected."

      - alert: HoltQuotaExceeded
        expr: max by (namespace, job) (holt_quotas_exceeded) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A subtree of {{ $labels.job }} exceeds its quota"
          description: "holt quota ls shows the subtree and its usage. Delete znodes there if they are no longer needed, or raise the quota."

      - alert: HoltDiskFull
        expr: holt_disk_full{job!~".*-observers"} == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} accepts only deletes because its disk is nearly full"
          description: "Enlarge the disk, or remove files that are outside the data directory. Writes then resume automatically within a second."

      - alert: HoltDiskFilling
        expr: predict_linear(holt_disk_free_bytes[1h], 6 * 3600) < 0 and holt_disk_free_bytes > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within six hours at the current rate"
          description: "The predicted free space in six hours is {{ $value | humanize1024 }}B."

      - alert: HoltSlowDisk
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(holt_log_append_duration_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Raft log appends on {{ $labels.instance }} take {{ $value | humanizeDuration }} at the 99th percentile"
          description: "Every write waits for the disks of a quorum. Put the data directory on a dedicated disk."

      - alert: HoltSnapshotsFail
        expr: increase(holt_snapshot_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} could not write a snapshot"
          description: "The Raft log keeps growing until a snapshot succeeds. Check the member's log output for the cause."

      - alert: HoltStatesDiffer
        expr: holt_digest_disputed == 1
        labels: {severity: page}
        annotations:
          summary: "The members of {{ $labels.job }} have different states, and no majority agrees"
          description: "Stop all writes. Before you do anything else, save a snapshot from every member and compare the snapshots. Then run holt doctor, which has the next step."

      - alert: HoltStatesNotCompared
        expr: changes(holt_digest_index[30m]) == 0 and changes(holt_zxid[30m]) > 0 and holt_digest_index > 0
        # An idle cluster compares nothing, so the first write after a pause must be given time to be compared.
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The state of {{ $labels.instance }} has not been compared with the other members for 30 minutes"
          description: "A member that does not respond is blocking the comparison."

      - alert: HoltSessionsExpire
        expr: |
          max by (namespace, job) (increase(holt_sessions_ended_total{reason="expired"}[5m])) > 10
          and max by (namespace, job) (increase(holt_sessions_ended_total{reason="expired"}[5m])) > 0.2 * max by (namespace, job) (max_over_time(holt_sessions[10m]))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} sessions of {{ $labels.job }} expired within five minutes"
          description: "Their ephemeral znodes were deleted, so the locks and leader roles that they held have moved to other clients. Many clients were disconnected or stalled at the same time."

      - alert: HoltLeaderStalls
        expr: increase(holt_session_stalls_total[10m]) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} stalls repeatedly while it is the leader"
          description: "The leader postpones session expiry after a stall, so dead clients keep their ephemeral znodes for longer. The leader is short of CPU, or the quorum is slow."

      - alert: HoltStreamsReset
        expr: sum by (namespace, job) (increase(holt_event_stream_resets_total{reason!~"restored|access"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} event streams of {{ $labels.job }} were reset and may have missed events"
          description: "The streams fell behind the retained history or reconnected too late. Their clients are slow, or changes arrive faster than the clients can process them."

      - alert: HoltStreamsCutOff
        expr: sum by (namespace, job, instance) (increase(holt_event_streams_ended_total{why="cut_off"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} disconnected {{ $value | humanize }} clients that did not read their event streams"
          description: "Clients that are still running reconnect automatically. Check them for slow event processing."

      - alert: HoltWritesUnknown
        expr: sum by (namespace, job) (increase(holt_writes_total{outcome="unknown"}[5m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} writes to {{ $labels.job }} ended with an unknown outcome"
          description: "A leader failed, or HOLT_WRITE_WAIT is too short for the disks. Clients that use idempotency keys can safely retry these writes."

      - alert: HoltThrottles
        expr: |
          sum by (namespace, job, instance) (
            rate(holt_http_requests_total{status="429"}[5m]) or rate(holt_zookeeper_disconnects_total{reason="overload"}[5m])
          ) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejects {{ $value | humanize }} HTTP requests or ZooKeeper connections per second for overload"
          description: "Find the client with holt top --discover. If none stands out, add members to spread streams and reads, or raise the limits HOLT_MAX_REQUESTS and HOLT_MAX_STREAMS."

      - alert: HoltPoolFilling
        # Clients hold the units of these pools for long. The other pools may be full for a while under a heavy load.
        expr: holt_pool_in_use{pool=~"connections|connection_watches|streams|stream_paths|pipelines|sessions|watches"} / holt_pool_limit > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The pool {{ $labels.pool }} of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "When it is full, the heaviest clients are rejected. Find them with holt top --discover. A steady rise means that a client leaks connections, streams, sessions or watches."

      - alert: HoltPoolRejects
        expr: increase(holt_pool_rejections_total{pool=~"connections|connection_watches|sessions|watches"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejects clients because its pool {{ $labels.pool }} is full"
          description: "The rejected clients cannot connect, open a session or set a watch. Run holt top --discover to find the client that holds the most."

      - alert: HoltPoolQueues
        expr: holt_pool_waiting > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Requests have been waiting for the pool {{ $labels.pool }} of {{ $labels.instance }} for 15 minutes"
          description: "ZooKeeper clients get no error for overload and only see slow responses. Find the heaviest client with holt top --discover."

      - alert: HoltErrors
        expr: |
          sum by (namespace, job, instance) (rate(holt_http_requests_total{status=~"5.."}[5m]))
          / sum by (namespace, job, instance) (rate(holt_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the responses from {{ $labels.instance }} are server errors"
          description: "Check the status codes. 503 means that there is no leader or the member has not caught up, 504 an unknown outcome, 507 a full disk, and 500 an internal error, which the member logs."

      - alert: HoltZooKeeperErrors
        expr: |
          sum by (namespace, job, instance) (rate(holt_zookeeper_errors_total{class="server"}[5m]))
          / sum by (namespace, job, instance) (rate(holt_zookeeper_requests_total{op!="ping"}[5m])) > 0.05
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the ZooKeeper requests to {{ $labels.instance }} fail because of the server"
          description: "Run holt doctor. The code ConnectionLoss means that the member had no leader, was sick or was overloaded. SystemError means a full disk or a state at its size limit."

      - alert: HoltZooKeeperDisconnects
        # A single election closes connections once, which does not keep the rate up for ten minutes.
        expr: sum by (namespace, job, instance) (rate(holt_zookeeper_disconnects_total{reason=~"unavailable|internal"}[5m])) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} keeps closing or refusing ZooKeeper connections"
          description: "Its clients lose their sessions unless they reach another member in time. Run holt doctor, and check the member's log output for the cause."

      - alert: HoltZooKeeperClientsCutOff
        expr: sum by (namespace, job, instance) (increase(holt_zookeeper_disconnects_total{reason="slow_client"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} disconnected {{ $value | humanize }} ZooKeeper clients that were silent or did not read their responses and events"
          description: "Check the clients for long garbage collection pauses and slow watchers, and check the network between them and the member."

      - alert: HoltSlowRequests
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, le) (rate(holt_http_request_duration_seconds_bucket{route="/v1/znodes/*"}[5m]))) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "HTTP requests for znodes on {{ $labels.instance }} take {{ $value | humanizeDuration }} at the 99th percentile"
          description: "Run holt doctor and holt top --discover. The usual causes are a slow disk, a starved CPU and a client that overloads the member."

      - alert: HoltZooKeeperSlowRequests
        expr: histogram_quantile(0.99, sum by (namespace, job, instance, kind, le) (rate(holt_zookeeper_request_duration_seconds_bucket{kind!="other"}[5m]))) > 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "ZooKeeper {{ $labels.kind }} requests on {{ $labels.instance }} take {{ $value | humanizeDuration }} at the 99th percentile"
          description: "Run holt doctor and holt top --discover. The usual causes are a slow disk, a starved CPU and a client that overloads the member."

      - alert: HoltBackupOld
        # Members that share a store take turns, so the newest backup of any member counts. The time is 0 before the first one.
        expr: |
          time() - max by (namespace, job) (holt_backup_last_success_timestamp_seconds)
          > 2 * min by (namespace, job) (holt_backup_interval_seconds > 0) + 600
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} has no backup from the last two periods of HOLT_BACKUP_EVERY"
          description: "Run holt doctor, and check the members' log output for the reason that backups are not being written. Meanwhile, run holt snapshot save."

      - alert: HoltBackupsFail
        expr: increase(holt_backup_failures_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} could not write a backup"
          description: "The member's log output has the cause. Check the free space in HOLT_BACKUP_DIR, or the bucket and its credentials."

      - alert: HoltAuditLinesDropped
        expr: increase(holt_audit_lines_dropped_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Lines are missing from the audit log of {{ $labels.instance }}"
          description: "The destination in HOLT_AUDIT_LOG is full, too slow or closed. Check the member's log output for the cause."

      # The limits shrink for short-lived certificates, as in holt doctor. They are fixed for a member that reports no lifetime.
      - alert: HoltCertificateExpiresSoon
        expr: |
          holt_certificate_expiry_timestamp_seconds - time() < 14 * 86400
          unless holt_certificate_expiry_timestamp_seconds - time() > holt_certificate_lifetime_seconds / 4
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.of }} of {{ $labels.instance }} for {{ $labels.use }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the certificate files. The member reloads them automatically. If a CA in the chain expires first, holt doctor names it. To replace a trusted CA, first add the new one beside it on every member and client."

      - alert: HoltCertificateExpires
        expr: |
          holt_certificate_expiry_timestamp_seconds{job!~".*-observers"} - time() < 86400
          unless holt_certificate_expiry_timestamp_seconds - time() > holt_certificate_lifetime_seconds / 10
        labels: {severity: page}
        annotations:
          summary: "The {{ $labels.of }} of {{ $labels.instance }} for {{ $labels.use }} expires within a day, or has expired"
          description: "After it expires, new connections fail, so clients or other members lose access to this member when their current connections close. Replace the certificate files. To replace a trusted CA, first add the new one beside it on every member and client."

      - alert: HoltFewFileDescriptors
        expr: process_open_fds / process_max_fds > 0.8 and on (namespace, job, instance) holt_build_info
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: "Each connection uses one file descriptor. Raise the limit of the process (LimitNOFILE) or add members."

      - alert: HoltVersionsDiffer
        expr: count by (namespace, job) (count by (namespace, job, version) (holt_build_info)) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Members of {{ $labels.job }} run different versions"
          description: "Finish the rolling upgrade. Until then, the cluster does not write new kinds of entries to the Raft log."

      - alert: HoltTaskFails
        # The diagnosis leaves out the failures that follow from a member being down, and those that are accepted.
        expr: holt_task_failing == 1 and on (namespace, job) holt_diagnosis_level{check="task_failing"} >= 2
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The background task {{ $labels.task }} of {{ $labels.instance }} keeps failing"
          description: "Run holt doctor, which has the error and the next step."

      - alert: HoltDoctorWarns
        # The rules above cover the other checks.
        expr: max by (namespace, job, check) (holt_diagnosis_level{check=~"awaiting_data|member_lagging|token_expiry|disk_space|quota|backups|open_cluster|clock_skew|upgrade_held|settings|skipped_checks"}) >= 2
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "holt doctor reports {{ $labels.check }} for {{ $labels.job }}"
          description: "Run holt doctor, which has the details and the next step."
