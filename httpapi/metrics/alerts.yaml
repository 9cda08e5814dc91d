# Alert rules for holt. The job names follow prometheus.yaml: "holt" for permanent members, and other names that start
# with "holt" for the rest. Each job is one cluster. Severity `page` needs attention immediately, and `ticket` within a day.
groups:
  - name: holt
    rules:
      - alert: HoltNoLeader
        expr: max by (job) (holt_raft_has_leader) == 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} has no leader: writes fail and sessions do not expire"
          description: "A quorum of voters must be able to reach each other. Check which members are down, and check the logs of the running members for election errors. Reads with consistency=local still work."

      - alert: HoltMemberDown
        expr: up{job="holt"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Restart the member. If its disk is lost, start it with an empty data directory and HOLT_REPLACE=true."

      - alert: HoltNoSpareMember
        expr: count by (job) (holt_raft_has_leader{job="holt"} == 1) <= floor(max by (job) (holt_voters) / 2) + 1 and max by (job) (holt_voters) >= 2
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} will lose quorum if one more member fails"
          description: "Restart or replace the members that are down. If the cluster has only two voters, add a third."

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

      - alert: HoltMemberLags
        expr: max by (job) (holt_raft_commit_index) - on (job) group_right () holt_raft_applied_index > 1000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} log entries behind"
          description: "Local reads on this member are stale. Check its CPU, disk and network."

      - alert: HoltLeaderSilent
        expr: holt_raft_last_contact_seconds > 10
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not heard from the leader for {{ $value | humanizeDuration }}"
          description: "The member is disconnected from the leader or has been removed from the cluster."

      - alert: HoltPeersMissing
        expr: holt_peers_connected < holt_members - 1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not connected to all other members"
          description: "Another member is down, or the network is partially partitioned."

      - alert: HoltLeaderChanges
        expr: max by (job) (increase(holt_raft_leader_changes_total[10m])) > 4
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} is changing leaders frequently"
          description: "Each leader change delays writes by a few hundred milliseconds. The usual causes are CPU starvation, slow disks and packet loss. Raising HOLT_HEARTBEAT makes the cluster more tolerant of them."

      - alert: HoltStateFull
        expr: sum by (job) (increase(holt_quota_rejections_total{limit=~"size|reserve"}[5m])) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.job }} rejects writes because its state has reached the size limit"
          description: "Find the writer with holt top and stop it, then delete znodes or raise HOLT_QUOTA_BYTES. Writes resume automatically."

      - alert: HoltStateFilling
        expr: max by (job) (holt_state_bytes / (holt_quota_bytes > 0)) > 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The state of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its size limit"
          description: "Delete znodes that are no longer needed, or give every member more memory. At the limit, writes that grow the state are rejected."

      - alert: HoltQuotaExceeded
        expr: max by (job) (holt_quotas_exceeded) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "A subtree of {{ $labels.job }} exceeds its quota"
          description: "holt quota ls shows the subtree and its usage. Delete znodes there or raise the quota."

      - alert: HoltDiskFull
        expr: holt_disk_full == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} accepts only deletes because its disk is nearly full"
          description: "Free up space or enlarge the disk. Writes then resume automatically within a second."

      - alert: HoltDiskFilling
        expr: predict_linear(holt_disk_free_bytes[1h], 6 * 3600) < 0 and holt_disk_free_bytes > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within six hours at the current rate"
          description: "The predicted free space in six hours is {{ $value | humanize1024 }}B."

      - alert: HoltSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(holt_log_append_duration_seconds_bucket[5m]))) > 0.1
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
          description: "Stop all writes. Before you do anything else, save a snapshot from every member and compare the snapshots."

      - alert: HoltStatesNotCompared
        expr: changes(holt_digest_index[30m]) == 0 and changes(holt_zxid[30m]) > 0 and holt_digest_index > 0
        # An idle cluster compares nothing, so the first write after a pause must be given time to be compared.
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "The state of {{ $labels.instance }} has not been compared with the other members for 30 minutes"
          description: "A member that runs an older version or does not respond is blocking the comparison."

      - alert: HoltSessionsExpire
        expr: |
          max by (job) (increase(holt_sessions_ended_total{reason="expired"}[5m])) > 10
          and max by (job) (increase(holt_sessions_ended_total{reason="expired"}[5m])) > 0.2 * max by (job) (max_over_time(holt_sessions[10m]))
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
        expr: sum by (job) (increase(holt_event_stream_resets_total{reason!="restored"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} event streams of {{ $labels.job }} were reset and may have missed events"
          description: "The streams fell behind the retained history or reconnected too late. Their clients are slow, or changes arrive faster than the clients can process them."

      - alert: HoltStreamsCutOff
        expr: sum by (job, instance) (increase(holt_event_streams_ended_total{why="cut_off"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} disconnected {{ $value | humanize }} clients that did not read their event streams"
          description: "Clients that are still running reconnect automatically. Check them for slow event processing."

      - alert: HoltWritesUnknown
        expr: sum by (job) (increase(holt_writes_total{outcome="unknown"}[5m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} writes to {{ $labels.job }} ended with an unknown outcome"
          description: "A leader failed, or HOLT_WRITE_WAIT is too short for the disks. Clients that use idempotency keys can safely retry these writes."

      - alert: HoltThrottles
        expr: sum by (job, instance) (rate(holt_http_requests_total{status="429"}[5m])) > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} rejects {{ $value | humanize }} requests per second with status 429"
          description: "Add members to spread streams and reads, or raise the limits HOLT_MAX_REQUESTS and HOLT_MAX_STREAMS."

      - alert: HoltErrors
        expr: |
          sum by (job, instance) (rate(holt_http_requests_total{status=~"5.."}[5m]))
          / sum by (job, instance) (rate(holt_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the responses from {{ $labels.instance }} are server errors"
          description: "Check the status codes. 503 means that there is no leader or the member has not caught up, 504 an unknown outcome, 507 a full disk, and 500 an internal error, which the member logs."

      - alert: HoltBackupOld
        expr: time() - holt_backup_last_success_timestamp_seconds > 129600 and holt_backup_last_success_timestamp_seconds > 0
        labels: {severity: ticket}
        annotations:
          summary: "The newest backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          description: "Check the member's log output for the reason that backups are not being written."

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

      - alert: HoltCertificateExpiresSoon
        expr: holt_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.of }} of {{ $labels.instance }} for {{ $labels.use }} expires in {{ $value | humanizeDuration }}"
          description: "Replace the certificate files. The member reloads them automatically."

      - alert: HoltCertificateExpires
        expr: holt_certificate_expiry_timestamp_seconds - time() < 86400
        labels: {severity: page}
        annotations:
          summary: "The {{ $labels.of }} of {{ $labels.instance }} for {{ $labels.use }} expires within a day, or has expired"
          description: "After it expires, new connections fail, so clients or other members lose access to this member when their current connections close. Replace the certificate files."

      - alert: HoltFewFileDescriptors
        expr: process_open_fds{job=~"holt.*"} / process_max_fds{job=~"holt.*"} > 0.8
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: "Each connection uses one file descriptor. Raise the limit of the process (LimitNOFILE) or add members."

      - alert: HoltVersionsDiffer
        expr: count by (job) (count by (job, version) (holt_build_info)) > 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "Members of {{ $labels.job }} run different versions"
          description: "Finish the rolling upgrade. Until then, the cluster does not write new kinds of entries to the Raft log."
