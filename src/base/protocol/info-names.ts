// The INFO fields that Helios's own tools read. A missing field reads as "healthy", so a misspelt
// name must not compile. To read another field, list it here; a test checks that nodes report it.

export const INFO_NAMES = [
  // Server
  'helios_version',
  'helios_deployed',
  'server_time_usec',
  'config_read_time_ms',
  'config_reload_error',
  'config_needs_restart',
  'config_needs_reload',
  'config_overridden',
  'tls_certificate_days_left',

  // Clients
  'connected_clients',
  'maxclients',
  'client_descriptors',
  'client_descriptors_max',

  // Memory
  'used_memory',
  'used_memory_rss',
  'used_memory_dataset',
  'used_memory_kept',
  'total_system_memory',
  'maxmemory',
  'maxmemory_policy',
  'memory_capacity',
  'memory_hard_limit',
  'memory_full',
  'external_bytes',
  'disk_capacity',
  'disk_hard_limit',
  'value_file_bytes',
  'value_buffer_bytes',
  'value_file_failing',
  'value_file_missing',
  'number_of_legacy_scripts',
  'used_memory_legacy_scripts',
  'loaded_scripts_limit_perc',

  // Persistence
  'loading',
  'rdb_last_bgsave_status',
  'rdb_last_save_time',
  'aof_current_size',
  'log_history_size',
  'helios_flushed_at',
  'helios_flushed_lists',
  'helios_disk_full',
  'helios_disk_low',
  'helios_disk_own_low',
  'helios_disk_stalled',
  'helios_disk_slow_flush_ms',
  'helios_disk_free_bytes',
  'helios_directory_deleted',
  'backup_recipients',
  'backup_clear_text',
  'backup_last_status',
  'backup_last_error',
  'backup_restore_problem',
  'backup_age_seconds',
  'backup_log_age_seconds',
  'backup_overdue',
  'backup_unrestored',

  // Stats and CPU
  'total_commands_processed',
  'total_net_input_bytes',
  'total_net_output_bytes',
  'used_cpu_sys',
  'used_cpu_user',

  // Raft
  'raft_node_id',
  'raft_node_uuid',
  'raft_cluster_id',
  'raft_timeline',
  'raft_state',
  'raft_standing',
  'raft_configured_role',
  'raft_leader',
  'raft_term',
  'raft_commit_index',
  'raft_last_log_index',
  'raft_voters',
  'raft_pending_change',
  'raft_replication_factor',
  'raft_feature_level',
  'raft_feature_level_offered',
  'raft_feature_level_supported',
  'raft_conditions',
  'raft_quarantine_reason',
  'raft_checkpoint_verdict',
  'raft_fenced',
  'raft_fence_cause',
  'raft_claimed_by',
  'raft_set_aside_log',
  'raft_split_from',
  'raft_unreachable_peers',
  'raft_unavailable_members',
  'raft_clocks_ahead_ms',
  'raft_certificate_days_left',
  'raft_ca_days_left',
  'raft_fsync_usec_count',
  'raft_fsync_usec_p50',
] as const;

export type InfoName = (typeof INFO_NAMES)[number];

/** Fields that repeat with a number appended, such as `raft_peer0` and `raft_peer1`. */
export const INFO_LISTS = [
  'db',
  'raft_applicant',
  'raft_fault',
  'raft_peer',
  'raft_refusal',
  'suspended_script',
  'tls_client_certificate',
] as const;

export type InfoListName = (typeof INFO_LISTS)[number];
