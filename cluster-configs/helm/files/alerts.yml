# Alerts for nodes of the store (job helios) and mail nodes (job helios-mail).

groups:
  - name: helios
    rules:
      - alert: HeliosNodeDown
        expr: up{job="helios"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      # Each shard has its own cluster_id. A node that has not joined a shard yet has none.
      - alert: HeliosNoLeader
        expr: |
          sum by (job, cluster_id) (
            helios_raft_info{job="helios", cluster_id!=""} * on (job, instance) group_left helios_raft_is_leader
          ) == 0
            or on (job) sum by (job) (helios_raft_is_leader{job="helios"}) == 0
            or absent(helios_raft_is_leader{job="helios"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: A shard has no leader and accepts no writes
      # The leader's count takes precedence: a follower may reach a voter that does not replicate.
      - alert: HeliosMajorityAtRisk
        expr: |
          max by (job, cluster_id) (
            helios_raft_info{job="helios"} * on (job, instance) group_left ()
            (helios_raft_voters_connected{job="helios"} - floor((helios_raft_voters{job="helios"} > 2) / 2))
          ) <= 1
            or max by (job, cluster_id) (
              helios_raft_info{job="helios"} * on (job, instance) group_left ()
              (helios_raft_voters_connected{job="helios"} - floor((helios_raft_voters{job="helios"} > 2) / 2))
              and on (job, instance) helios_raft_is_leader == 1
            ) <= 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A shard cannot tolerate the failure of another voter
      - alert: HeliosSlotsUnavailable
        expr: max by (job) (redis_cluster_slots_fail{job="helios"} and helios_raft_is_leader == 1) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots belong to an unreachable shard"
      - alert: HeliosSlotsUnowned
        expr: 16384 - min by (job) (redis_cluster_slots_assigned{job="helios"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} slots have no owner"
      - alert: HeliosMigrationStuck
        expr: avg_over_time(helios_slot_migration_blocked{job="helios"}[2m]) > 0.5 and helios_raft_is_leader == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A slot migration at {{ $labels.instance }} is stuck"
      - alert: HeliosBackupFails
        expr: helios_backup_last_ok{job="helios"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups fail on {{ $labels.instance }}"
      - alert: HeliosBackupOverdue
        expr: helios_backup_overdue{job="helios"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The shard of {{ $labels.instance }} has no recent backup"
      - alert: HeliosMemberBehind
        expr: helios_behind{job="helios"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind the others and refuses its clients"
      - alert: HeliosDataDiffers
        expr: helios_quarantined{job="helios"} == 1 or increase(helios_digest_splits_total{job="helios"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The data of {{ $labels.instance }} differs from that of other members"
      - alert: HeliosMemoryNearLimit
        expr: helios_kept_bytes{job="helios"} / (redis_memory_max_bytes{job="helios"} > 0) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of maxmemory for keys that it cannot evict"
      - alert: HeliosMemoryNearCapacity
        expr: helios_kept_bytes{job="helios"} / helios_memory_capacity_bytes{job="helios"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory capacity for keys that it cannot evict"
      - alert: HeliosMemoryFull
        expr: helios_memory_full{job="helios"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes because its memory is full"
      - alert: HeliosDiskFull
        expr: helios_disk_full{job="helios"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The data disk of {{ $labels.instance }} is full"
      - alert: HeliosDiskFillsUp
        expr: predict_linear(helios_disk_free_bytes{job="helios"}[1h], 4 * 3600) < 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} will be full within 4 hours"
      - alert: HeliosDiskLow
        expr: helios_disk_low{job="helios"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A voter in the shard of {{ $labels.instance }} is low on disk space"
      - alert: HeliosMailNearDiskLimit
        expr: helios_external_bytes{job="helios"} / (helios_disk_hard_limit_bytes{job="helios"} > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queued mail on {{ $labels.instance }} uses {{ $value | humanizePercentage }} of the disk limit"
      - alert: HeliosValueFileFails
        expr: helios_value_file_failing{job="helios"} + helios_value_file_missing{job="helios"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write queued mail to its disk"
      - alert: HeliosDiskStalls
        expr: increase(helios_disk_stalls_total{job="helios"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The data disk of {{ $labels.instance }} stalls"
      - alert: HeliosSnapshotFails
        expr: helios_snapshot_last_ok{job="helios"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its snapshot, and its log grows"
      - alert: HeliosCertificateExpires
        expr: helios_certificate_expiry_timestamp_seconds{job="helios"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      - alert: HeliosConfigNotApplied
        expr: helios_config_last_reload_successful == 0 or helios_config_unapplied_settings > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not run the configuration in its files"

  - name: helios-mail
    rules:
      - alert: HeliosMailNodeDown
        expr: up{job="helios-mail"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
      - alert: HeliosMailWithoutStore
        expr: valkey_up{job="helios-mail"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no connection to the store"
      - alert: HeliosMailQueueFull
        expr: max by (job) (queue_full{job="helios-mail"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "New mail gets 452 because the queue or the store is full"
      - alert: HeliosMailWaits
        expr: min_over_time(max by (job) (queue_depth{job="helios-mail", state="pending"})[30m:1m]) > 100
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages have been waiting for half an hour"
      # Fewer messages may be typos on a quiet night.
      - alert: HeliosMailStalled
        expr: max by (job) (queue_stalled_messages{job="helios-mail"} and on (job, instance) valkey_up == 1) >= 10
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} messages wait for a destination that has accepted no mail for an hour"
      - alert: HeliosBounceUndeliverable
        expr: max by (job) (queue_resendable_messages{job="helios-mail"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Mail has failed, and so has its bounce"
      - alert: HeliosKeptMailDropped
        expr: max by (job) (increase(queue_kept_dropped_total{job="helios-mail"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Failed mail was dropped before its bounce was delivered"
      - alert: HeliosMailDataErased
        expr: max by (job) (mail_data_erased{job="helios-mail"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "A flush of the store has erased queued mail, mail lists or overrides"
      - alert: HeliosWebhookLags
        expr: max by (job, webhook) (webhook_lag_seconds{job="helios-mail"}) > 900
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Webhook {{ $labels.webhook }} is more than 15 minutes behind"
      - alert: HeliosWebhookDropsEvents
        expr: max by (job, webhook) (increase(webhook_events_dropped_total{job="helios-mail"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Webhook {{ $labels.webhook }} has lost events"
