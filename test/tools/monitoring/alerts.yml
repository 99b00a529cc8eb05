# For promtool test rules: each alert of examples/monitoring fires, and not too early.

rule_files: [../../../examples/monitoring/alerts.yml]
evaluation_interval: 1m

tests:
  - name: one of three nodes is down, and one behind
    interval: 1m
    input_series:
      - {series: 'up{job="helios", instance="a"}', values: "1x20"}
      - {series: 'up{job="helios", instance="b"}', values: "1x20"}
      - {series: 'up{job="helios", instance="c"}', values: "1x4 0x16"}
      - {series: 'helios_raft_voters{job="helios", instance="a"}', values: "3x20"}
      - {series: 'helios_raft_voters_connected{job="helios", instance="a"}', values: "3x4 2x16"}
      - {series: 'helios_raft_info{job="helios", instance="a", cluster_id="A"}', values: "1x20"}
      - {series: 'helios_raft_is_leader{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_behind{job="helios", instance="b"}', values: "1x20"}
      # The follower b still reaches c, but the leader does not.
      - {series: 'helios_raft_voters{job="helios", instance="b"}', values: "3x20"}
      - {series: 'helios_raft_voters_connected{job="helios", instance="b"}', values: "3x20"}
      - {series: 'helios_raft_info{job="helios", instance="b", cluster_id="A"}', values: "1x20"}
    alert_rule_test:
      - {eval_time: 4m, alertname: HeliosNodeDown}
      - eval_time: 7m
        alertname: HeliosNodeDown
        exp_alerts:
          - exp_labels: {job: helios, instance: c, severity: warning}
            exp_annotations: {summary: c does not answer}
      - {eval_time: 7m, alertname: HeliosMajorityAtRisk}
      - eval_time: 12m
        alertname: HeliosMajorityAtRisk
        exp_alerts:
          - exp_labels: {job: helios, cluster_id: A, severity: critical}
            exp_annotations: {summary: A shard cannot tolerate the failure of another voter}
      - {eval_time: 4m, alertname: HeliosMemberBehind}
      - eval_time: 6m
        alertname: HeliosMemberBehind
        exp_alerts:
          - exp_labels: {job: helios, instance: b, severity: warning}
            exp_annotations: {summary: b is behind the others and refuses its clients}
      - {eval_time: 12m, alertname: HeliosNoLeader}

  - name: a node alone, which leads, is no majority at risk
    interval: 1m
    input_series:
      - {series: 'up{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_raft_voters{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_raft_voters_connected{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_raft_info{job="helios", instance="a", cluster_id="A"}', values: "1x20"}
    alert_rule_test:
      - {eval_time: 12m, alertname: HeliosMajorityAtRisk}

  - name: nobody leads
    interval: 1m
    input_series:
      - {series: 'helios_raft_is_leader{job="helios", instance="a"}', values: "1 1 0x10"}
      - {series: 'helios_raft_is_leader{job="helios", instance="b"}', values: "0x12"}
    alert_rule_test:
      - {eval_time: 1m, alertname: HeliosNoLeader}
      - eval_time: 5m
        alertname: HeliosNoLeader
        exp_alerts:
          - exp_labels: {job: helios, severity: critical}
            exp_annotations: {summary: A shard has no leader and accepts no writes}

  - name: a healthy shard does not hide the problems of another
    interval: 1m
    input_series:
      - {series: 'helios_raft_info{job="helios", instance="a", cluster_id="A"}', values: "1x20"}
      - {series: 'helios_raft_info{job="helios", instance="b", cluster_id="B"}', values: "1x20"}
      - {series: 'helios_raft_info{job="helios", instance="joining"}', values: "1x20"}
      - {series: 'helios_raft_is_leader{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_raft_is_leader{job="helios", instance="b"}', values: "0x20"}
      - {series: 'helios_raft_is_leader{job="helios", instance="joining"}', values: "0x20"}
      - {series: 'helios_raft_voters{job="helios", instance="a"}', values: "3x20"}
      - {series: 'helios_raft_voters{job="helios", instance="b"}', values: "3x20"}
      - {series: 'helios_raft_voters_connected{job="helios", instance="a"}', values: "3x20"}
      - {series: 'helios_raft_voters_connected{job="helios", instance="b"}', values: "1x20"}
      - {series: 'redis_cluster_slots_fail{job="helios", instance="a"}', values: "8000x20"}
      - {series: 'redis_cluster_slots_assigned{job="helios", instance="a"}', values: "16000x20"}
      - {series: 'helios_slot_migration_blocked{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_backup_overdue{job="helios", instance="a"}', values: "0x20"}
      - {series: 'helios_backup_overdue{job="helios", instance="b"}', values: "1x20"}
      - {series: 'helios_backup_last_ok{job="helios", instance="a"}', values: "1x20"}
      - {series: 'helios_backup_last_ok{job="helios", instance="b"}', values: "0x20"}
    alert_rule_test:
      - {eval_time: 0m, alertname: HeliosNoLeader}
      - eval_time: 18m
        alertname: HeliosNoLeader
        exp_alerts:
          - exp_labels: {job: helios, cluster_id: B, severity: critical}
            exp_annotations: {summary: A shard has no leader and accepts no writes}
      - {eval_time: 0m, alertname: HeliosMajorityAtRisk}
      - eval_time: 18m
        alertname: HeliosMajorityAtRisk
        exp_alerts:
          - exp_labels: {job: helios, cluster_id: B, severity: critical}
            exp_annotations: {summary: A shard cannot tolerate the failure of another voter}
      - {eval_time: 0m, alertname: HeliosSlotsUnavailable}
      - eval_time: 18m
        alertname: HeliosSlotsUnavailable
        exp_alerts:
          - exp_labels: {job: helios, severity: critical}
            exp_annotations: {summary: 8000 slots belong to an unreachable shard}
      - {eval_time: 0m, alertname: HeliosSlotsUnowned}
      - eval_time: 18m
        alertname: HeliosSlotsUnowned
        exp_alerts:
          - exp_labels: {job: helios, severity: critical}
            exp_annotations: {summary: 384 slots have no owner}
      - {eval_time: 0m, alertname: HeliosMigrationStuck}
      - eval_time: 18m
        alertname: HeliosMigrationStuck
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: A slot migration at a is stuck}
      - {eval_time: 0m, alertname: HeliosBackupFails}
      - eval_time: 18m
        alertname: HeliosBackupFails
        exp_alerts:
          - exp_labels: {job: helios, instance: b, severity: warning}
            exp_annotations: {summary: Scheduled backups fail on b}
      - {eval_time: 0m, alertname: HeliosBackupOverdue}
      - eval_time: 18m
        alertname: HeliosBackupOverdue
        exp_alerts:
          - exp_labels: {job: helios, instance: b, severity: critical}
            exp_annotations: {summary: The shard of b has no recent backup}

  - name: memory, data and disks
    interval: 1m
    input_series:
      - {series: 'helios_kept_bytes{job="helios", instance="a"}', values: "95x90"}
      - {series: 'helios_dataset_bytes{job="helios", instance="cache"}', values: "100x90"}
      - {series: 'helios_kept_bytes{job="helios", instance="cache"}', values: "10x90"}
      - {series: 'redis_memory_max_bytes{job="helios", instance="cache"}', values: "100x90"}
      - {series: 'helios_memory_capacity_bytes{job="helios", instance="cache"}', values: "100x90"}
      - {series: 'redis_memory_max_bytes{job="helios", instance="a"}', values: "100x90"}
      - {series: 'helios_kept_bytes{job="helios", instance="no-limit"}', values: "95x90"}
      - {series: 'redis_memory_max_bytes{job="helios", instance="no-limit"}', values: "0x90"}
      - {series: 'helios_quarantined{job="helios", instance="a"}', values: "1x90"}
      - {series: 'helios_memory_capacity_bytes{job="helios", instance="a"}', values: "100x90"}
      - {series: 'helios_memory_full{job="helios", instance="a"}', values: "1x90"}
      - {series: 'helios_disk_low{job="helios", instance="a"}', values: "1x90"}
      - {series: 'helios_disk_full{job="helios", instance="a"}', values: "1x90"}
      - {series: 'helios_external_bytes{job="helios", instance="a"}', values: "85x90"}
      - {series: 'helios_disk_hard_limit_bytes{job="helios", instance="a"}', values: "100x90"}
      - {series: 'helios_external_bytes{job="helios", instance="no-limit"}', values: "85x90"}
      - {series: 'helios_disk_hard_limit_bytes{job="helios", instance="no-limit"}', values: "0x90"}
      - {series: 'helios_value_file_failing{job="helios", instance="a"}', values: "1x90"}
      - {series: 'helios_value_file_missing{job="helios", instance="a"}', values: "0x90"}
      - {series: 'helios_disk_free_bytes{job="helios", instance="a"}', values: "10000-100x90"}
      - {series: 'helios_disk_free_bytes{job="helios", instance="steady"}', values: "10000x90"}
      - {series: 'helios_disk_stalls_total{job="helios", instance="a"}', values: "0x60 1x30"}
      - {series: 'helios_snapshot_last_ok{job="helios", instance="a"}', values: "0x90"}
      - {series: 'helios_certificate_expiry_timestamp_seconds{job="helios", instance="a"}', values: "90000x90"}
    alert_rule_test:
      - eval_time: 10m
        alertname: HeliosMemoryNearLimit
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: a uses 95% of maxmemory for keys that it cannot evict}
      - eval_time: 10m
        alertname: HeliosMemoryNearCapacity
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: a uses 95% of its memory capacity for keys that it cannot evict}
      - eval_time: 10m
        alertname: HeliosDiskLow
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: A voter in the shard of a is low on disk space}
      - eval_time: 10m
        alertname: HeliosMailNearDiskLimit
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: Queued mail on a uses 85% of the disk limit}
      - eval_time: 10m
        alertname: HeliosValueFileFails
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: a cannot write queued mail to its disk}
      - eval_time: 10m
        alertname: HeliosMemoryFull
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: critical}
            exp_annotations: {summary: a refuses writes because its memory is full}
      - eval_time: 0m
        alertname: HeliosDataDiffers
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: critical}
            exp_annotations: {summary: The data of a differs from that of other members}
      - eval_time: 0m
        alertname: HeliosDiskFull
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: critical}
            exp_annotations: {summary: The data disk of a is full}
      - eval_time: 30m
        alertname: HeliosDiskFillsUp
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: The data disk of a will be full within 4 hours}
      - {eval_time: 50m, alertname: HeliosDiskStalls}
      - eval_time: 63m
        alertname: HeliosDiskStalls
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: The data disk of a stalls}
      - eval_time: 10m
        alertname: HeliosSnapshotFails
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: "a cannot write its snapshot, and its log grows"}
      - eval_time: 60m
        alertname: HeliosCertificateExpires
        exp_alerts:
          - exp_labels: {job: helios, instance: a, severity: warning}
            exp_annotations: {summary: The TLS certificate of a expires in 1d 0h 0m 0s}

  - name: mail
    interval: 1m
    input_series:
      - {series: 'up{job="helios-mail", instance="m"}', values: "0x60"}
      - {series: 'valkey_up{job="helios-mail", instance="n"}', values: "0x60"}
      - {series: 'queue_unreported_messages{job="helios-mail", instance="n"}', values: "5x9 6x60"}
      - {series: 'queue_resendable_messages{job="helios-mail", instance="n"}', values: "0x9 1x60"}
      - {series: 'mail_data_erased{job="helios-mail", instance="n"}', values: "0x9 1x60"}
      - {series: 'queue_kept_dropped_total{job="helios-mail", instance="n"}', values: "0x9 1x60"}
      - {series: 'queue_stalled_messages{job="helios-mail", instance="n"}', values: "50x60"}
      - {series: 'queue_stalled_messages{job="helios-mail", instance="o"}', values: "5x29 20x30"}
      - {series: 'valkey_up{job="helios-mail", instance="o"}', values: "1x60"}
      - {series: 'queue_full{job="helios-mail", instance="n"}', values: "0x9 1x60"}
      - {series: 'queue_depth{job="helios-mail", instance="n", state="pending"}', values: "0x9 200x60"}
    alert_rule_test:
      - eval_time: 2m
        alertname: HeliosMailNodeDown
        exp_alerts:
          - exp_labels: {job: helios-mail, instance: m, severity: warning}
            exp_annotations: {summary: m does not answer}
      - eval_time: 2m
        alertname: HeliosMailWithoutStore
        exp_alerts:
          - exp_labels: {job: helios-mail, instance: n, severity: critical}
            exp_annotations: {summary: n has no connection to the store}
      - {eval_time: 5m, alertname: HeliosMailQueueFull}
      - eval_time: 15m
        alertname: HeliosMailQueueFull
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: critical}
            exp_annotations: {summary: New mail gets 452 because the queue or the store is full}
      - {eval_time: 5m, alertname: HeliosBounceUndeliverable}
      - eval_time: 15m
        alertname: HeliosBounceUndeliverable
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: warning}
            exp_annotations: {summary: "Mail has failed, and so has its bounce"}
      - {eval_time: 5m, alertname: HeliosMailDataErased}
      - eval_time: 15m
        alertname: HeliosMailDataErased
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: critical}
            exp_annotations: {summary: "A flush of the store has erased queued mail, mail lists or overrides"}
      - {eval_time: 5m, alertname: HeliosKeptMailDropped}
      - eval_time: 15m
        alertname: HeliosKeptMailDropped
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: critical}
            exp_annotations: {summary: "Failed mail was dropped before its bounce was delivered"}
      - {eval_time: 30m, alertname: HeliosMailStalled}
      - eval_time: 40m
        alertname: HeliosMailStalled
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: critical}
            exp_annotations: {summary: 20 messages wait for a destination that has accepted no mail for an hour}
      - {eval_time: 30m, alertname: HeliosMailWaits}
      - eval_time: 45m
        alertname: HeliosMailWaits
        exp_alerts:
          - exp_labels: {job: helios-mail, severity: warning}
            exp_annotations: {summary: 200 messages have been waiting for half an hour}
  - interval: 1m
    input_series:
      - {series: 'webhook_lag_seconds{job="helios-mail", instance="m", webhook="w"}', values: 0+60x30}
      - {series: 'webhook_events_dropped_total{job="helios-mail", instance="m", webhook="w"}', values: 3x20 9x10}
    alert_rule_test:
      - {eval_time: 10m, alertname: HeliosWebhookLags}
      - eval_time: 20m
        alertname: HeliosWebhookLags
        exp_alerts:
          - exp_labels: {job: helios-mail, webhook: w, severity: warning}
            exp_annotations: {summary: Webhook w is more than 15 minutes behind}
      - {eval_time: 20m, alertname: HeliosWebhookDropsEvents}
      - eval_time: 25m
        alertname: HeliosWebhookDropsEvents
        exp_alerts:
          - exp_labels: {job: helios-mail, webhook: w, severity: critical}
            exp_annotations: {summary: Webhook w has lost events}

  - name: configuration
    interval: 1m
    input_series:
      - {series: 'helios_config_last_reload_successful{instance="a"}', values: "0x60"}
      - {series: 'helios_config_unapplied_settings{instance="b"}', values: "2x60"}
    alert_rule_test:
      - eval_time: 20m
        alertname: HeliosConfigNotApplied
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: a does not run the configuration in its files}
          - exp_labels: {instance: b, severity: warning}
            exp_annotations: {summary: b does not run the configuration in its files}
