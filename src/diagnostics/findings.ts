// Cluster health checks with suggested fixes. To add a check, list its function in CHECKS.

import { FLOOR_LEVEL, FLOOR_VERSION, featureLevelOf } from '../base/feature-levels.js';
import {
  CONDITION,
  conditionNames,
  conditionSet,
  EFFECTS,
  hasAny,
  REFUSES_WRITES,
} from '../base/protocol/conditions.js';
import { isOutOfConnections } from '../base/protocol/error-replies.js';
import type { InfoName } from '../base/protocol/info-names.js';
import { bytesText, countText, formatDuration } from '../base/text/quantities.js';
import { compareVersions } from '../base/text/versions.js';
import {
  type InfoFields,
  type MemberView,
  numberedFields,
  numberIn,
  type StoreView,
} from './cluster-view.js';
import {
  ADD_STORE_HOST,
  type Advised,
  DEPLOY,
  editAndDeploy,
  FINALIZE,
  restartOrReplace,
} from './deployed-advice.js';
import {
  brokenLinks,
  type Detachment,
  detachmentOf,
  failureTolerance,
  hasCondition,
  isEmptyVoter,
  isFenced,
  isForming,
  isReplicating,
  isUp,
  memberStanding,
  reportedConditions,
  votersWithData,
} from './failures.js';
import { diagnoseSetAside, lostDataAdvice } from './set-aside-advice.js';

export interface Finding extends Advised {
  /** A `problem` affects clients now, or will after the next failure. */
  readonly level: 'problem' | 'warning';
  /** Empty for a cluster-wide finding. */
  readonly member: string;
  readonly what: string;
}

type Check = (view: StoreView) => readonly Finding[];

const CLOCK_SKEW_MS_MAX = 500;
const EXPIRY_DRIFT_MS_MAX = 1_000;
/** Every write waits for an fsync on a quorum. */
const FSYNC_MS_MAX = 20;
/** Minimum sample size, because the first fsyncs are slow on any disk. */
const SYNC_SAMPLES_MIN = 100;
const NEARLY_FULL_RATIO = 0.9;
const HARD_LIMIT_WARNING_RATIO = 0.8;
const LEGACY_SCRIPT_BYTES_MAX = 16 * 2 ** 20;
const LEGACY_SCRIPTS_MAX = 10_000;

const CHECKS: readonly Check[] = [
  checkJoinRequests,
  checkQuorum,
  checkUnreachableMembers,
  checkDetachedMembers,
  checkReportedFaults,
  checkLinks,
  checkDataDirectories,
  checkDigestAgreement,
  perMember(checkLoading),
  perMember(checkQuarantine),
  perMember(checkReplicationLag),
  checkClockSkew,
  perMember(checkExpiryClock),
  perMember(checkDiskSpace),
  perMember(checkDiskLatency),
  perMember(checkValueFile),
  checkDiskLimit,
  checkDiskLow,
  checkMaxmemory,
  checkHardMemoryLimit,
  perMember(checkMemoryUsage),
  checkScriptCache,
  perMember(checkClientCount),
  perMember(checkDescriptors),
  perMember(checkLastSnapshot),
  checkMixedVersions,
  checkLevelCap,
];

export const CHECK_COUNT = CHECKS.length;

export function findingsIn(view: StoreView): Finding[] {
  const all = CHECKS.flatMap((check) => check(view));
  if (!isForming(view)) all.push(...view.members.flatMap((member) => unexplained(member, all)));
  return all.sort((a, b) => Number(b.level === 'problem') - Number(a.level === 'problem'));
}

/** The checks of the quorum and the links report these, whatever their level. */
const EXPLAINED_CONDITIONS = conditionSet(['unreachable', 'unresponsive', 'leaderless']);

/** Reports a member's serious conditions if no check has a more specific diagnosis. */
function unexplained(member: MemberView, found: readonly Finding[]): Finding[] {
  const hasProblem = found.some((each) => each.member === member.id && each.level === 'problem');
  if (hasProblem || isFenced(member)) return [];
  const advice = 'If this persists, check its log. docs/reference/conditions.md lists the effects.';
  return conditionNames(reportedConditions(member) & ~EXPLAINED_CONDITIONS)
    .filter((name) => EFFECTS[name].quorum !== 'counts' || hasAny(CONDITION[name], REFUSES_WRITES))
    .map((name) => ({ level: 'problem', member: member.id, what: EFFECTS[name].meaning, advice }));
}

/** A finding's level, description and advice, or null if the check passed. */
type CheckResult = readonly [Finding['level'], string, string] | null;

/** Applies a check to each reachable member. */
function perMember(check: (info: InfoFields, member: MemberView) => CheckResult): Check {
  return ({ members }) =>
    members.flatMap((member) => {
      const found = member.info === null ? null : check(member.info, member);
      if (found === null) return [];
      const [level, what, advice] = found;
      return [{ level, member: member.id, what, advice }];
    });
}

function checkJoinRequests(view: StoreView): Finding[] {
  return [...numberedFields(view, 'raft_applicant')].map(([id, at]) => joinRequest(id, at));
}

/** Null unless this node waits to be added to the cluster. */
export function checkJoinRequest(view: StoreView, id: string): Finding | null {
  const address = numberedFields(view, 'raft_applicant').get(id);
  return address === undefined ? null : joinRequest(id, address);
}

function joinRequest(id: string, address: string): Finding {
  return {
    level: 'problem',
    member: '',
    what: `${id} asks to join. To add it: helios-cli addpeer ${id} ${address}`,
    advice: 'The node lists members of this cluster as its peers, and waits until it is added.',
    deployedAdvice: `If hosts.yaml lists the node, ${DEPLOY} adds it. Otherwise: ${ADD_STORE_HOST}`,
  };
}

const OUT_OF_CONNECTIONS: Pick<Finding, 'what' | 'advice'> = {
  what: 'refuses new clients: it has reached maxclients or its limit of file descriptors',
  advice: 'Look for a connection leak (ss -tn), or raise maxclients and ulimit -n.',
};

function checkUnreachableMembers(view: StoreView): Finding[] {
  const refusals = numberedFields(view, 'raft_refusal');
  const isNew = isForming(view);
  const faults = numberedFields(view, 'raft_fault');
  return view.members
    .filter(({ info, isUnresponsive }) => info === null && !isUnresponsive)
    .filter(({ id }) => !faults.has(id))
    .map(({ id, problem, isConnected, isStopped, wantedRole }) => {
      const refusal = refusals.get(id);
      if (refusal !== undefined) {
        return {
          level: 'problem',
          member: id,
          what: `rejects another node: ${refusal}`,
          advice: 'The rejected node serves no clients until this is fixed.',
        };
      }
      if (isOutOfConnections(problem))
        return { level: 'problem', member: id, ...OUT_OF_CONNECTIONS };
      if (isConnected) {
        const what = `is up, but unreachable from this machine: ${problem}`;
        const advice =
          'The other members reach it. Check advertise_addr and the network from here.';
        return { level: 'warning', member: id, what, advice };
      }
      if (isStopped) {
        const advice = 'Start it again when the maintenance is over.';
        const deployedAdvice = `When the maintenance is over, run ${DEPLOY} ${id}.`;
        return { level: 'warning', member: id, what: 'was stopped', advice, deployedAdvice };
      }
      if (isNew) {
        const advice = 'Start it. If it is already running, its log shows what it is waiting for.';
        return { level: 'problem', member: id, what: 'has not connected yet', advice };
      }
      const what = `does not answer: ${problem}`;
      const commands =
        wantedRole === 'voter' ? `replace ${id}` : `removepeer ${id}, then addpeer --${wantedRole}`;
      const instead = ` If its machine is lost, start a new node and use: helios-cli ${commands} NEW-ID HOST:PORT`;
      // Replacing a member requires a leader.
      const advice = `Restart it. The end of its log shows why it exited.${view.leader && instead}`;
      const deployedAdvice =
        view.leader === ''
          ? `Start it: ${DEPLOY} ${id}. On its host, journalctl -u helios-atlasd shows why it exited.`
          : restartOrReplace(id, 'helios-atlasd');
      return { level: 'problem', member: id, what, advice, deployedAdvice };
    });
}

const DIAGNOSES: Record<Exclude<Detachment, 'fenced'>, Pick<Finding, 'what' | 'advice'>> = {
  empty: {
    what: 'has an empty data directory, so it cannot vote',
    advice:
      'Check that its volume is mounted. If the data is lost, a leader resynchronizes it. Without a cluster secret, that needs helios-cli readmit.',
  },
  partitioned: {
    what: 'answers clients, but its replication link is down',
    advice:
      'Unless it is still starting, check the firewall between the Raft ports, and its log for refused connections.',
  },
  unresponsive: {
    what: 'is connected, but does not respond to its peers',
    advice:
      'Look for a long command or a frozen process, and for a firewall that blocks one direction between the Raft ports.',
  },
  'other cluster': {
    what: 'belongs to a different cluster',
    advice:
      'If it lost its disk, see "A wiped node started a second cluster" in docs/operate/disaster-recovery.md. ' +
      'Otherwise another node is using its client address.',
  },
  'other timeline': {
    what: 'is on a different timeline after a disaster recovery',
    advice:
      'Restore the connection between the Raft ports, or stop the members that the recovery left behind.',
  },
};

function checkDetachedMembers(view: StoreView): Finding[] {
  if (isForming(view)) return [];
  const faults = numberedFields(view, 'raft_fault');
  return view.members.flatMap((member): Finding[] => {
    const detachment = detachmentOf(member, view.members);
    // Fenced members are reported by recovery-findings.ts.
    if (detachment === null || detachment === 'fenced') return [];
    const isExplained =
      (member.info === null && faults.has(member.id)) || hasCondition(member, 'directory-deleted');
    // Members refuse an empty node's links, so its view of them says nothing about the network.
    const isRefusing =
      detachment === 'partitioned' &&
      view.members.filter(isReplicating).every(isEmptyVoter) &&
      view.members.some(isEmptyVoter);
    if (isExplained || isRefusing) return [];
    const diagnosis = diagnoseSetAside(member) ?? DIAGNOSES[detachment];
    return [{ level: 'problem', member: member.id, ...diagnosis }];
  });
}

const REJOIN_ADVICE =
  'Restart it: it then copies the data from the leader. Without a cluster secret, it also needs helios-cli readmit.';

/** By the causes in store/peer/peer-faults.ts. */
const REPORTED_FAULTS: Readonly<Record<string, Pick<Finding, 'what' | 'advice'>>> = {
  'disk-blocked': {
    what: 'its disk is frozen: the process is blocked in a disk operation',
    advice: 'Check its volume and the kernel log. The node resumes when the disk does.',
  },
  'disk-read-only': {
    what: 'exited because its file system is read-only',
    advice: 'Check the kernel log, repair and remount the file system, then restart the node.',
  },
  'disk-error': {
    what: 'exited because of a disk error',
    advice: 'The end of its log names the operation. Check the disk before you restart the node.',
  },
  'directory-deleted': {
    what: 'exited because its data directory was deleted',
    advice: REJOIN_ADVICE,
  },
  cloned: {
    what: 'two processes have its identity, probably on a cloned machine',
    advice:
      "Stop the copy, and empty its data directory. The other members' logs show its address.",
  },
};

/** Faults that the other members report. */
function checkReportedFaults(view: StoreView): Finding[] {
  return [...numberedFields(view, 'raft_fault')].flatMap(([member, cause]): Finding[] => {
    const answers = view.members.some(({ id, info }) => id === member && info !== null);
    if (answers && cause !== 'cloned') return [];
    const { what = `has a fault: ${cause}`, advice = 'Check its log.' } =
      REPORTED_FAULTS[cause] ?? {};
    return [{ level: 'problem', member, what, advice }];
  });
}

function checkLinks({ members }: StoreView): Finding[] {
  return brokenLinks(members).map(([from, to]) => ({
    level: 'problem',
    member: from,
    what: `cannot reach ${to}, so the two cannot elect a leader together`,
    advice: 'Check the firewall and the routes between their Raft ports, in both directions.',
  }));
}

function checkDataDirectories({ members }: StoreView): Finding[] {
  const deleted = members.filter((member) => hasCondition(member, 'directory-deleted'));
  const advice =
    deleted.length < members.length
      ? REJOIN_ADVICE
      : 'Do not restart it: its memory has the only copy. Read the keys that you need from it, or restore a backup.';
  const what = 'its data directory was deleted, so it stores no writes';
  return deleted.map(({ id }) => ({ level: 'problem', member: id, what, advice }));
}

function checkDigestAgreement({ members }: StoreView): Finding[] {
  const isSplit = ({ info }: MemberView): boolean =>
    info?.get('raft_checkpoint_verdict') === 'split';
  if (!members.some(isSplit)) return [];
  const what = 'the members hold different data, and no quorum agrees on one copy';
  const advice = 'Stop the writers, and follow "HeliosDataDiffers" in docs/operate/alerts.md.';
  return [{ level: 'problem', member: '', what, advice }];
}

function checkQuorum(view: StoreView): Finding[] {
  const { members, leader } = view;
  const about = (what: string, advice: string): Finding[] => [
    { level: 'problem', member: '', what, advice },
  ];
  if (isForming(view)) {
    if (numberedFields(view, 'raft_refusal').size > 0) return [];
    return about(
      'there is no cluster yet',
      'The cluster forms once all initial members are up and have confirmed that they are empty.',
    );
  }
  const voters = members.filter(({ role }) => role !== 'learner');
  const withData = votersWithData(view);
  const up = withData.filter(isReplicating).length;
  const majority = Math.floor(voters.length / 2) + 1;
  if (withData.length < majority) {
    const what = `${voters.length - withData.length} of ${voters.length} voters have lost their data: no quorum, so writes are refused`;
    return [{ level: 'problem', member: '', what, ...lostDataAdvice(view) }];
  }
  if (up < majority && withData.filter(isUp).length >= majority) {
    return about(
      `only ${up} of ${voters.length} voters replicate: no quorum, so writes are refused`,
      'Enough voters are running, so do not use helios-cli recover. Fix their problems instead.',
    );
  }
  if (up < majority) {
    return about(
      `${up} of ${voters.length} voters are up: no quorum, so writes are refused`,
      'Start the other voters. If they are permanently lost: helios-cli recover, after reading ' +
        '"Permanent loss of quorum" in docs/operate/disaster-recovery.md.',
    );
  }
  if (leader === '' && members.every(({ info }) => info !== null)) {
    return about(
      'there is no leader',
      'An election takes about a second. If this persists, check the logs.',
    );
  }
  if (failureTolerance(members) <= 0 && voters.length > 2) {
    const missing = voters.filter((voter) => !memberStanding(voter).dependable).map(({ id }) => id);
    const remedy =
      missing.length > 0
        ? `wait for ${missing.join(' and ')} to catch up`
        : 'repair the links between the voters';
    return about(
      failureTolerance(members) < 0
        ? 'writes are stalled: too few voters can store them'
        : 'if one more voter fails, writes are refused',
      `Before you stop or upgrade another voter, ${remedy}. ` +
        'Replace any voter that is permanently lost.',
    );
  }
  if (voters.length % 2 === 0) {
    const what = `${voters.length} voters tolerate no more failures than ${voters.length - 1}`;
    return [
      {
        level: 'warning',
        member: '',
        what,
        advice: 'Add a voter: helios-cli addpeer.',
        deployedAdvice: ADD_STORE_HOST,
      },
    ];
  }
  return [];
}

function checkLoading(info: InfoFields, member: MemberView): CheckResult {
  const isExplained = hasCondition(member, 'quarantined') || hasCondition(member, 'behind');
  if (info.get('loading') !== '1' || isExplained || diagnoseSetAside(member)) return null;
  const advice = 'If this persists, its log shows what it is waiting for.';
  return ['problem', 'is starting, and refuses clients', advice];
}

function checkQuarantine(info: InfoFields, member: MemberView): CheckResult {
  if (!hasCondition(member, 'quarantined')) return null;
  return [
    'problem',
    `its data differs from the others: ${info.get('raft_quarantine_reason')}`,
    'It resyncs from another member automatically. If this happens again, check its memory and disk.',
  ];
}

/** Only a warning if the leader sees the lag, but the member still serves clients. */
function checkReplicationLag(_info: InfoFields, member: MemberView): CheckResult {
  if (!hasAny(memberStanding(member).conditions, CONDITION.behind)) return null;
  const isBehind = hasCondition(member, 'behind');
  const entries = member.lag ?? 0;
  const seconds = member.lagSeconds ?? 0;
  return [
    isBehind ? 'problem' : 'warning',
    `is ${entries === 0 ? '' : `${countText(entries)} entries `}behind` +
      `${seconds >= 1 ? ` (${formatDuration(seconds * 1_000)})` : ''}` +
      `${isBehind ? ', and refuses clients' : ''}`,
    memberStanding(member).acknowledges
      ? 'It catches up automatically. If the lag does not shrink, its disk or network is too slow.'
      : 'It cannot catch up until its other problems are fixed.',
  ];
}

function checkClockSkew({ members }: StoreView): Finding[] {
  const running = members.filter(
    ({ info, clockError }) => info !== null && Number.isFinite(clockError),
  );
  const offsets = running.map(({ clockAhead }) => clockAhead).sort((a, b) => a - b);
  const median = offsets[Math.floor((offsets.length - 1) / 2)] ?? 0;
  return running.flatMap(({ id, clockAhead, clockError }) => {
    const ahead = clockAhead - median;
    if (Math.abs(ahead) - clockError < CLOCK_SKEW_MS_MAX) return [];
    const shortOffset = Math.abs(ahead) < 10_000 ? `${(Math.abs(ahead) / 1_000).toFixed(1)} s` : '';
    const what = `its clock is ${shortOffset || formatDuration(Math.abs(ahead))} ${ahead > 0 ? 'ahead' : 'behind'}`;
    const advice =
      'Synchronise it (chronyc tracking, timedatectl). Key expiry follows the clocks of a quorum.';
    return [{ level: 'warning', member: id, what, advice }];
  });
}

/** Checks the drift of the key expiry clock, which only the leader reports. */
function checkExpiryClock(info: InfoFields): CheckResult {
  const ahead = numberIn(info, 'raft_clocks_ahead_ms');
  if (info.get('raft_state') !== 'Leader' || Math.abs(ahead) < EXPIRY_DRIFT_MS_MAX) return null;
  const [place, effect] = ahead > 0 ? ['behind', 'only half'] : ['ahead of', 'twice'];
  return [
    'warning',
    `the clock for key expiry is ${formatDuration(Math.abs(ahead))} ${place} the system clocks`,
    `A system clock was wrong or has jumped. Until the clocks converge, a key may live ${effect} as long as it should.`,
  ];
}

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
  const advice =
    'Delete keys, or raise the limit on any member: redis-cli CONFIG SET maxmemory BYTES';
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
    return [{ level: 'problem', member: '', what: `${usage}; writes are refused`, advice }];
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

function checkMixedVersions({ members }: StoreView): Finding[] {
  const found = members.flatMap(({ id, info }) =>
    info === null ? [] : [[info.get('helios_version') ?? '?', id] as const],
  );
  const all = [...new Set(found.map(([version]) => version))].sort(compareVersions);
  if (all.length < 2) return [];
  const text = all.map((version) => {
    const ids = found.filter(([one]) => one === version).map(([, id]) => id);
    return `${version} (${ids.join(', ')})`;
  });
  const what = `members run ${text.join(' and ')}`;
  const levels = all.map((version) => featureLevelOf(version) ?? FLOOR_LEVEL);
  if (Math.min(...levels) < FLOOR_LEVEL && Math.max(...levels) > FLOOR_LEVEL) {
    const advice = `A rolling upgrade starts only from ${FLOOR_VERSION}. Stop all members, then start them with the new version.`;
    return [{ level: 'problem', member: '', what, advice }];
  }
  const advice =
    'Finish the rolling upgrade: new features stay off until all members run the same version.';
  const deployedAdvice =
    'Finish the upgrade with helios-cli deploy, or undo it with helios-cli deploy --rollback.';
  return [{ level: 'warning', member: '', what, advice, deployedAdvice }];
}

/** While versions are mixed, checkMixedVersions says that the upgrade is unfinished. */
function checkLevelCap({ members }: StoreView): Finding[] {
  const answering = members.filter(({ info }) => info !== null);
  const level = Math.max(0, ...answering.map(({ info }) => numberIn(info, 'raft_feature_level')));
  const supportedBy = ({ info }: MemberView) => numberIn(info, 'raft_feature_level_supported');
  const offeredBy = ({ info }: MemberView) => numberIn(info, 'raft_feature_level_offered');
  const capped = answering.filter((member) => offeredBy(member) < supportedBy(member));
  const ids = (some: readonly MemberView[]): string => some.map(({ id }) => id).join(', ');
  const findings: Finding[] = [];
  const supported = Math.min(...answering.map(supportedBy));
  const holding = capped.filter((member) => offeredBy(member) <= level);
  if (holding.length > 0 && supported > level) {
    findings.push({
      level: 'warning',
      member: '',
      what: `the upgrade is not final: max_feature_level on ${ids(holding)} holds the feature level at ${level} of ${supported}`,
      advice:
        'New features stay off until you finalize it, which rules out a rollback. Run ' +
        '"helios-cli deploy --finalize", set maxFeatureLevel=0 in Helm, or remove ' +
        'atlas.max_feature_level and reload all members.',
      deployedAdvice: `New features stay off until you run ${FINALIZE}, which rules out a rollback.`,
    });
  }
  const below = capped.filter((member) => offeredBy(member) < level);
  if (below.length > 0) {
    findings.push({
      level: 'warning',
      member: '',
      what: `max_feature_level on ${ids(below)} is below the cluster's feature level ${level}`,
      advice: `The level never decreases, so versions without level ${level} cannot run here. Remove the setting, or raise it.`,
      deployedAdvice: `The level never decreases. ${editAndDeploy('remove the setting from the nodes')}`,
    });
  }
  return findings;
}
