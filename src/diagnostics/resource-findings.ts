// `doctor` checks of the members' disks, memory and connections.

import type { InfoName } from '../base/protocol/info-names.js';
import { bytesText, countText } from '../base/text/quantities.js';
import { type InfoFields, type MemberView, numberIn, type StoreView } from './cluster-view.js';
import { type CheckResult, type Finding, type HealthCheck, perMember } from './findings.js';

/** Every write waits for an fsync on a quorum. */
const FSYNC_MS_MAX = 20;
/** Minimum sample size, because the first fsyncs are slow on any disk. */
const SYNC_SAMPLES_MIN = 100;
const NEARLY_FULL_RATIO = 0.9;
const HARD_LIMIT_WARNING_RATIO = 0.8;
const LEGACY_SCRIPT_BYTES_MAX = 16 * 2 ** 20;
const LEGACY_SCRIPTS_MAX = 10_000;
const DRAIN_ADVICE =
  'In a full store, the jobs of other libraries, such as BullMQ, wait. If the handlers of a queue ' +
  'write nothing (no progress, logs or follow-up jobs), it has no job scheduler, and its finished ' +
  'jobs are removed, let it drain with: redis-cli KEYRULES DECLARE QUEUE bull:NAME:';

export const RESOURCE_CHECKS: readonly HealthCheck[] = [
  perMember(checkDiskSpace),
  perMember(checkDiskLatency),
  perMember(checkValueFile),
  checkDiskLimit,
  checkDiskLow,
  checkMaxmemory,
  checkHardMemoryLimit,
  checkKeptMemory,
  perMember(checkMemoryUsage),
  checkScriptCache,
  perMember(checkClientCount),
  perMember(checkDescriptors),
  perMember(checkLastSnapshot),
];

function checkDiskSpace(info: InfoFields): CheckResult {
  const free = numberIn(info, 'helios_disk_free_bytes');
  const needed = numberIn(info, 'aof_current_size');
  if (info.get('helios_disk_full') === '1') {
    const what = `its disk is full: ${bytesText(free)} are free`;
    return ['problem', what, 'Free up disk space. The node then resumes automatically.'];
  }
  if (info.get('helios_disk_own_low') === '1') {
    const what = `its disk is low on space: ${bytesText(free)} are free`;
    return ['warning', what, 'Free up disk space, or the next snapshot may not fit.'];
  }
  if (free <= 0 || free >= needed) return null;
  return [
    'warning',
    `its disk has ${bytesText(free)} free, and its log and snapshot use ${bytesText(needed)}`,
    'Free up disk space: the next snapshot may need as much as the last one.',
  ];
}

function checkDiskLatency(info: InfoFields): CheckResult {
  if (info.get('helios_directory_deleted') === '1') return null;
  // A full disk holds up syncs, too.
  const stalled = info.get('helios_disk_stalled') === '1' && info.get('helios_disk_full') !== '1';
  const ms = numberIn(info, 'raft_fsync_usec_p50') / 1_000;
  const isSlow = ms > FSYNC_MS_MAX && numberIn(info, 'raft_fsync_usec_count') >= SYNC_SAMPLES_MIN;
  const advice =
    'Look for other programs that write to it (iostat -x 1), and for errors in the kernel log.';
  const flushMs = numberIn(info, 'helios_disk_slow_flush_ms');
  if (!stalled && !isSlow && flushMs > 0) {
    return [
      'warning',
      `its disk is slow: a flush takes ${flushMs} ms, far longer than on the other voters`,
      advice,
    ];
  }
  if (!stalled && !isSlow) return null;
  return [
    stalled ? 'problem' : 'warning',
    stalled
      ? 'its disk is stalled'
      : `its disk is slow: median fsync latency is ${Math.round(ms)} ms`,
    advice,
  ];
}

function checkValueFile(info: InfoFields): CheckResult {
  const advice =
    'Free up disk space, and look for errors in the kernel log. The node then recovers.';
  if (numberIn(info, 'value_file_missing') > 0) {
    return [
      'problem',
      'it refuses clients: queued mail fits neither its disk nor its memory',
      advice,
    ];
  }
  if (info.get('value_file_failing') !== '1') return null;
  const buffered = bytesText(numberIn(info, 'value_buffer_bytes'));
  return ['warning', `it cannot write mail to its disk, and keeps ${buffered} in memory`, advice];
}

function checkDiskLimit({ members }: StoreView): Finding[] {
  const info = members.find((member) => numberIn(member.info, 'disk_hard_limit') > 0)?.info ?? null;
  const limit = numberIn(info, 'disk_hard_limit');
  const used = numberIn(info, 'external_bytes');
  if (used <= HARD_LIMIT_WARNING_RATIO * limit) return [];
  const smallest = members.filter((member) => numberIn(member.info, 'disk_capacity') === limit);
  const names = smallest.map(({ id }) => id).join(', ') || 'the smallest voter';
  const what = `queued mail takes ${bytesText(used)} of the disk limit, ${bytesText(limit)}`;
  const advice = `Mail beyond the limit counts as memory. Drain the queue, or give ${names} a larger disk.`;
  return [{ level: 'warning', member: '', what, advice }];
}

/** Every member reports the same flag, whichever voter is low on space. */
function checkDiskLow({ members }: StoreView): Finding[] {
  if (!members.some(({ info }) => info?.get('helios_disk_low') === '1')) return [];
  const what = 'a voter is low on disk space, so new mail may be refused';
  const advice = 'Free up space on the fullest disk, or drain the queue.';
  return [{ level: 'warning', member: '', what, advice }];
}

export function isMemoryFull(members: readonly MemberView[]): boolean {
  return members.some(({ info }) => info?.get('memory_full') === '1');
}

/** Reports one finding for the cluster, because all members share the data and the limit. */
function checkMaxmemory({ members }: StoreView): Finding[] {
  const info = members.find((member) => member.info?.has('maxmemory'))?.info ?? null;
  const limit = numberIn(info, 'maxmemory');
  const data = Math.max(...members.map((member) => numberIn(member.info, 'used_memory_dataset')));
  if (limit === 0 || data <= limit * NEARLY_FULL_RATIO) return [];
  const policy = info?.get('maxmemory_policy') ?? 'noeviction';
  const evicts = policy !== 'noeviction';
  // A warm cache stays at its limit.
  if (evicts && !isMemoryFull(members)) return [];
  const cause = evicts ? `, because ${policy} finds no key that it may evict` : '';
  const what = `the data uses ${bytesText(data)}; above maxmemory (${bytesText(limit)}), writes are refused${cause}`;
  const remedy =
    'Delete keys, or raise the limit on any member: redis-cli CONFIG SET maxmemory BYTES';
  const advice = isMemoryFull(members) ? `${remedy}. ${DRAIN_ADVICE}` : remedy;
  return [{ level: 'problem', member: '', what, advice }];
}

/** The hard limit matters unless maxmemory keeps the data below it. */
function checkHardMemoryLimit({ members }: StoreView): Finding[] {
  const info = members.find((member) => numberIn(member.info, 'memory_hard_limit') > 0)?.info;
  if (!info) return [];
  const limit = numberIn(info, 'memory_hard_limit');
  const maxmemory = numberIn(info, 'maxmemory');
  if (maxmemory > 0 && maxmemory <= limit) return [];
  const data = numberIn(info, 'used_memory_dataset');
  const smallest = members.filter((member) => numberIn(member.info, 'memory_capacity') === limit);
  const names = smallest.map(({ id }) => id).join(', ') || 'the smallest voter';
  const usage = `the data takes ${bytesText(data)} of the hard memory limit, ${bytesText(limit)}`;
  const advice = `Delete keys, or give ${names} more memory.`;
  if (info.get('memory_full') === '1') {
    const what = `${usage}; writes are refused`;
    return [{ level: 'problem', member: '', what, advice: `${advice} ${DRAIN_ADVICE}` }];
  }
  const evicts = maxmemory > 0 && info.get('maxmemory_policy') !== 'noeviction';
  if (!evicts && data > HARD_LIMIT_WARNING_RATIO * limit) {
    return [{ level: 'warning', member: '', what: usage, advice }];
  }
  if (maxmemory === 0) return [];
  const what = `maxmemory is ${bytesText(maxmemory)}, but only ${bytesText(limit)} fit`;
  return [
    { level: 'warning', member: '', what, advice: `Lower it, or give ${names} more memory.` },
  ];
}

/** A warm cache stays at its limit, so only the kept keys show how much room is left. */
function checkKeptMemory({ members }: StoreView): Finding[] {
  const info = members.find((member) => member.info?.has('used_memory_kept'))?.info;
  if (!info || info.get('maxmemory_policy') === 'noeviction' || isMemoryFull(members)) return [];
  const limit = Math.min(numberIn(info, 'maxmemory'), numberIn(info, 'memory_hard_limit'));
  const kept = numberIn(info, 'used_memory_kept');
  if (limit === 0 || kept <= limit * NEARLY_FULL_RATIO) return [];
  const what = `keys that ${info.get('maxmemory_policy')} cannot evict take ${bytesText(kept)}; above ${bytesText(limit)}, writes are refused`;
  const advice =
    'Drain the queues, delete keys, or raise maxmemory. To see which keys are kept, run: helios-cli key-rules';
  return [{ level: 'problem', member: '', what, advice }];
}

function checkMemoryUsage(info: InfoFields): CheckResult {
  const capacity = numberIn(info, 'memory_capacity');
  const isSmall = capacity > 0 && capacity < numberIn(info, 'memory_hard_limit');
  if (isSmall && numberIn(info, 'used_memory_dataset') > capacity) {
    const what = `the data exceeds its capacity of ${bytesText(capacity)}`;
    return ['problem', what, 'Restart it with more memory.'];
  }
  const total = numberIn(info, 'total_system_memory');
  const used = numberIn(info, 'used_memory_rss');
  if (total === 0 || used <= total * NEARLY_FULL_RATIO) return null;
  return [
    'problem',
    `it uses ${bytesText(used)} of its machine's ${bytesText(total)} of memory`,
    'Set maxmemory, or add memory, before the OOM killer stops the node.',
  ];
}

function checkScriptCache({ members }: StoreView): Finding[] {
  const largest = (field: InfoName): number =>
    Math.max(...members.map(({ info }) => numberIn(info, field)));
  const count = largest('number_of_legacy_scripts');
  const bytes = largest('used_memory_legacy_scripts');
  const percent = largest('loaded_scripts_limit_perc');
  const warnings: string[] = [];
  if (bytes > LEGACY_SCRIPT_BYTES_MAX || count > LEGACY_SCRIPTS_MAX) {
    warnings.push(
      `${countText(count)} scripts from before 0.5.0 take ${bytesText(bytes)} and are never evicted`,
    );
  }
  if (percent >= 100 * NEARLY_FULL_RATIO)
    warnings.push(`SCRIPT LOAD has used ${percent}% of its limit`);
  const advice = 'Run redis-cli SCRIPT FLUSH. Clients must then load their scripts again.';
  return warnings.map((what) => ({ level: 'warning', member: '', what, advice }));
}

function checkClientCount(info: InfoFields): CheckResult {
  const clients = numberIn(info, 'connected_clients');
  const maxClients = numberIn(info, 'maxclients');
  if (maxClients === 0 || clients <= maxClients * NEARLY_FULL_RATIO) return null;
  const what = `has ${countText(clients)} of at most ${countText(maxClients)} clients`;
  return ['warning', what, 'Check CLIENT LIST for a connection leak, or raise maxclients.'];
}

function checkDescriptors(info: InfoFields): CheckResult {
  const used = numberIn(info, 'client_descriptors');
  const budget = numberIn(info, 'client_descriptors_max');
  if (budget === 0 || used <= budget * NEARLY_FULL_RATIO) return null;
  return [
    used >= budget ? 'problem' : 'warning',
    `its clients hold ${countText(used)} of at most ${countText(budget)} file descriptors`,
    'Look for a connection leak on any of its ports (ss -tn), or raise ulimit -n.',
  ];
}

function checkLastSnapshot(info: InfoFields): CheckResult {
  if (info.get('rdb_last_bgsave_status') !== 'err') return null;
  const what = 'its last snapshot failed, so its log grows';
  return [
    'warning',
    what,
    'The node retries automatically. Its log shows the cause, usually a full disk.',
  ];
}
