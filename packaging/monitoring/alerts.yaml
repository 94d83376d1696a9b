# Prometheus alerts for Coxswain. They assume the snapshot schedule and the certificate lifetime of coxctl init.
groups:
  - name: coxswain
    rules:
      - alert: CoxswainNodeDown
        expr: up == 0 and on (job, instance) last_over_time(coxswain_build_info[7d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node down.
          description: "If it is permanently lost, follow coxctl runbook lost-NAME."
      - alert: CoxswainNoLeader
        expr: etcd_server_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No leader.
          description: "Check the quorum (docs/troubleshooting.md#the-api-is-unavailable)."
      - alert: CoxswainFrequentLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[1h]) > 5
        labels: {severity: warning}
        annotations:
          summary: Frequent leader changes.
          description: "Check disk latency, CPU and the network."
      - alert: CoxswainSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Slow disk.
          description: "Give /var/lib/coxswain a dedicated disk."
      - alert: CoxswainLateHeartbeats
        expr: rate(etcd_server_heartbeat_send_failures_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Late heartbeats.
          description: "Give the leader's host more CPU."
      - alert: CoxswainFailingWrites
        expr: rate(etcd_server_proposals_failed_total[5m]) > 0.1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Failing writes.
          description: "Read the leader's log."
      - alert: CoxswainMemberLagging
        expr: etcd_server_proposals_committed_total - etcd_server_proposals_applied_total > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member lagging.
          description: "Check its disk and CPU."
      - alert: CoxswainDatabaseAlmostFull
        expr: etcd_mvcc_db_total_size_in_bytes > 0.8 * etcd_server_quota_backend_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Database almost full.
          description: "Free space (docs/troubleshooting.md#the-disk-is-full)."
      - alert: CoxswainDatastoreAlarm
        expr: coxswain_alarm_active == 1
        labels: {severity: critical}
        annotations:
          summary: Datastore alarm.
          description: "Run coxctl alarm list. See full disk (docs/troubleshooting.md#the-disk-is-full) and diverged data (docs/troubleshooting.md#the-diverged-alarm-is-raised)."
      - alert: CoxswainFileDescriptorsLow
        expr: process_open_fds > 0.8 * process_max_fds and on (job, instance) coxswain_build_info
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: File descriptors low.
          description: "Raise LimitNOFILE of the service."
      - alert: CoxswainCertificateNotRenewed
        expr: coxswain_certificate_end_timestamp_seconds - time() < 30 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Certificate not renewed.
          description: "Search the log for keys:, then run coxctl certs renew. If a CA from kubeadm is expiring, add --rotate-ca."
      - alert: CoxswainNoRecentBackup
        expr: time() - coxswain_snapshot_timestamp_seconds > 25 * 3600
        labels: {severity: warning}
        annotations:
          summary: No recent backup.
          description: "Search the log for snapshot."
      - alert: CoxswainSnapshotUploadFailing
        expr: coxswain_snapshot_upload_failing == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Snapshot upload failing.
          description: "Run coxctl doctor, which prints the error."
      - alert: CoxswainStandbyLagging
        expr: max(etcd_debugging_mvcc_current_revision) - min(etcd_debugging_mvcc_current_revision) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Standby lagging.
          description: "Run coxctl standby status on it."
      - alert: CoxswainAPIErrors
        expr: sum(rate(apiserver_request_total{code=~"5.."}[5m])) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: API errors.
          description: "Run kubectl get --raw '/readyz?verbose'."
      - alert: CoxswainHighAPILatency
        expr: histogram_quantile(0.99, sum by (le) (rate(apiserver_request_sli_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: High API latency.
          description: "Debug the slow requests (docs/troubleshooting.md#debug-a-slow-request)."
      - alert: CoxswainSchedulerOrControllersCrashing
        expr: increase(coxswain_role_restarts_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Scheduler or controllers crashing.
          description: "Find the object (docs/troubleshooting.md#the-scheduler-or-the-controllers-keep-crashing)."
      - alert: CoxswainAuditEventsLost
        expr: increase(apiserver_audit_error_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Audit events lost.
          description: "Search the log for audit."
      - alert: CoxswainObjectQuarantined
        expr: max by (role) (coxswain_quarantined_objects) > 0
        labels: {severity: warning}
        annotations:
          summary: The scheduler or a controller skips an object that has crashed it.
          description: "Run coxctl doctor, which names the object."
