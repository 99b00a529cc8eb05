// `doctor` checks of the quorum, and of each member's links, replication and clock.

import {
  CONDITION,
  conditionNames,
  conditionSet,
  EFFECTS,
  hasAny,
  REFUSES_WRITES,
} from '../base/protocol/conditions.js';
import { isOutOfConnections } from '../base/protocol/error-replies.js';
import { countText, formatDuration } from '../base/text/quantities.js';
import {
  type InfoFields,
  type MemberView,
  numberedFields,
  numberIn,
  type StoreView,
} from './cluster-view.js';
import { ADD_STORE_HOST, DEPLOY, restartOrReplace } from './deployed-advice.js';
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
  memberFitness,
  reportedConditions,
  votersWithData,
} from './failures.js';
import { type CheckResult, type Finding, type HealthCheck, perMember } from './findings.js';
import { diagnoseSetAside, lostDataAdvice } from './set-aside-advice.js';

const CLOCK_SKEW_MS_MAX = 500;
const EXPIRY_DRIFT_MS_MAX = 1_000;

export const MEMBER_CHECKS: readonly HealthCheck[] = [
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
];

/** The checks of the quorum and the links report these, whatever their level. */
const EXPLAINED_CONDITIONS = conditionSet(['unreachable', 'unresponsive', 'leaderless']);

/** Reports a member's serious conditions if no check has a more specific diagnosis. */
export function unexplainedConditions(member: MemberView, found: readonly Finding[]): Finding[] {
  const hasProblem = found.some((each) => each.member === member.id && each.level === 'problem');
  if (hasProblem || isFenced(member)) return [];
  const advice = 'If this persists, check its log. docs/reference/conditions.md lists the effects.';
  return conditionNames(reportedConditions(member) & ~EXPLAINED_CONDITIONS)
    .filter((name) => EFFECTS[name].quorum !== 'counts' || hasAny(CONDITION[name], REFUSES_WRITES))
    .map((name) => ({ level: 'problem', member: member.id, what: EFFECTS[name].meaning, advice }));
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
      const advice = `Restart it. If it has exited, the end of its log shows why.${view.leader && instead}`;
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
      'A long script or command ends by itself, so check again in a minute. ' +
      'Otherwise look for a frozen process, or a firewall that blocks one direction between the Raft ports.',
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
    const missing = voters.filter((voter) => !memberFitness(voter).dependable).map(({ id }) => id);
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
  if (!hasAny(memberFitness(member).conditions, CONDITION.behind)) return null;
  const isBehind = hasCondition(member, 'behind');
  const entries = member.lag ?? 0;
  const seconds = member.lagSeconds ?? 0;
  return [
    isBehind ? 'problem' : 'warning',
    `is ${entries === 0 ? '' : `${countText(entries)} entries `}behind` +
      `${seconds >= 1 ? ` (${formatDuration(seconds * 1_000)})` : ''}` +
      `${isBehind ? ', and refuses clients' : ''}`,
    memberFitness(member).acknowledges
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
