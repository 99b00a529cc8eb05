// RAFT.RECOVER: makes this voter or read replica the only voter, on a new timeline, after checking
// that neither it nor any member that it reaches still has a leader.

import { restoreCommand, SET_ASIDE_RUNBOOK } from '../../../base/reports/set-aside-log.js';
import { parseJson } from '../../../base/text/json.js';
import { isoTime } from '../../../platform/time/iso-time.js';
import type { AdminOutcome } from '../../peer/admin-codec.js';
import { waitUntil } from '../../platform/wait-until.js';
import { allMembers } from '../../raft/membership.js';
import { uuidOf } from '../../raft/roster.js';
import { ancestorsAfter, type Timeline } from '../../raft/timeline.js';
import type { SupervisionContext } from '../context.js';
import type { Capacities } from './capacities.js';
import type { Fence } from './fence.js';
import { done, refused, unknown } from './leader-requests.js';
import type { MemberReports } from './member-reports.js';
import type { Members } from './members.js';
import {
  recoveredRoster,
  recoveryRefusal,
  type SurvivorReport,
  survivorsOf,
} from './recovery-plan.js';
import type { TimelineGuard } from './timeline-guard.js';

export interface RecoveryDeps extends SupervisionContext {
  readonly members: Members;
  readonly capacities: Capacities;
  readonly timelines: TimelineGuard;
  readonly fence: Fence;
  readonly newUuid: () => string;
}

/** The subject of a request for a SurvivorReport. */
export const SURVIVOR_REPORT = 'survivor';

/** Recovery requires this long without a leader, which gives new links time to connect. */
const LEADER_SILENCE_MS = 1500;
const REPORT_TIMEOUT_MS = 2000;
/** How long to wait for the links to stopping or silent members to close. */
const DISCONNECT_WAIT_MS = 5000;
/** How long a recovery may take to be committed on this node's disk. */
const COMMIT_WAIT_MS = 15_000;

export class Recovery {
  readonly #deps: RecoveryDeps;
  readonly #reports: Pick<MemberReports, 'askMember'>;
  #isRunning = false;

  constructor(deps: RecoveryDeps, reports: Pick<MemberReports, 'askMember'>) {
    this.#deps = deps;
    this.#reports = reports;
  }

  /** This node's SurvivorReport, as JSON. */
  report(): string {
    const { leader, lastIndex, lastTerm } = this.#deps.core;
    const report: SurvivorReport = { leader, lastIndex, lastTerm, isRecovering: this.#isRunning };
    return JSON.stringify(report);
  }

  /** Takes the arguments `ID [FORCE]`. The id guards against recovering the wrong node. */
  async run([id, ...options]: readonly string[]): Promise<AdminOutcome> {
    const { nodeId } = this.#deps;
    if (id !== nodeId)
      return refused(`this node is ${nodeId}: connect to the node that you want to recover`);
    const force = options.join(' ').toLowerCase() === 'force';
    if (options.length > 0 && !force) return refused('syntax error: RAFT.RECOVER id [FORCE]');
    if (this.#isRunning) return refused('a recovery is already running on this node');
    this.#isRunning = true;
    try {
      return await this.#recover(force);
    } finally {
      this.#isRunning = false;
    }
  }

  async #recover(force: boolean): Promise<AdminOutcome> {
    const { nodeId, core, clock, members, timelines } = this.#deps;
    const before = timelines.current?.id;
    // The operator may have stopped the other members only a moment ago.
    await this.#awaitDisconnect((id) => members.stopping.has(id));
    await waitUntil(clock, LEADER_SILENCE_MS, () => core.leader === '');
    await waitUntil(clock, LEADER_SILENCE_MS, () => core.leader !== '');
    const unfit = this.#ownRefusal();
    if (unfit !== null) return refused(unfit);
    const reports = await this.#collectReports();
    if (timelines.current?.id !== before) return refused('another member has just been recovered');
    const refusal =
      this.#ownRefusal() ??
      recoveryRefusal({ nodeId, membership: core.membership, log: core, reports, force });
    if (refusal !== null) return refused(refusal);
    const silent = this.#connectedIds().find((id) => !reports.has(id));
    if (silent !== undefined) {
      return refused(`${silent} is connected but does not answer: stop it, or try again`);
    }
    return this.#promote([nodeId, ...reports.keys()]);
  }

  #ownRefusal(): string | null {
    const { nodeId, core, capacities, fence } = this.#deps;
    if (fence.cause === 'recovery') return `the cluster was already recovered without ${nodeId}`;
    if (fence.cause === 'diverged') return `${nodeId} is fenced: see helios-cli doctor`;
    if (core.leader !== '') return `the leader ${core.leader} answers, so the quorum is not lost`;
    if (core.lastIndex === 0) return this.#emptyLogRefusal();
    if (capacities.outgrown) return 'the data has outgrown this replica: give it more memory first';
    return null;
  }

  #emptyLogRefusal(): string {
    const { nodeId, members } = this.#deps;
    const log = members.setAsideLog;
    const refusal = `${nodeId} cannot be promoted`;
    if (log === undefined)
      return `${refusal}: it has no data. helios-cli doctor shows what the other members have`;
    return (
      `${refusal}: it has set its log aside, which ends at entry ${log.index}. Unless helios-cli ` +
      `doctor finds newer data on another member, follow ${SET_ASIDE_RUNBOOK} with this command: ` +
      restoreCommand(nodeId, log)
    );
  }

  #otherMembers(): string[] {
    const { core, nodeId } = this.#deps;
    return allMembers(core.membership).filter((id) => id !== nodeId);
  }

  #connectedIds(): string[] {
    return this.#otherMembers().filter((id) => this.#deps.links.isUp(id));
  }

  async #awaitDisconnect(isLeaving: (id: string) => boolean): Promise<void> {
    await waitUntil(
      this.#deps.clock,
      DISCONNECT_WAIT_MS,
      () => !this.#connectedIds().some(isLeaving),
    );
  }

  async #collectReports(): Promise<ReadonlyMap<string, SurvivorReport>> {
    const reports = new Map<string, SurvivorReport>();
    const ask = async (id: string): Promise<void> => {
      const response = await this.#reports.askMember(id, SURVIVOR_REPORT, REPORT_TIMEOUT_MS);
      const report = parseReport(response?.text ?? '');
      if (report !== null) reports.set(id, report);
    };
    await Promise.all(this.#connectedIds().map(ask));
    // A link to a machine that has lost power stays open until its keep-alive expires.
    await this.#awaitDisconnect((id) => !reports.has(id));
    return reports;
  }

  async #promote(running: readonly string[]): Promise<AdminOutcome> {
    const { nodeId, core, replica, links, logger, schedule, clock } = this.#deps;
    const { membership, lastIndex } = core;
    const others = this.#otherMembers();
    const survivors = survivorsOf(membership, running);
    const roster = recoveredRoster(membership, nodeId, survivors);
    const next = { ...roster, timeline: this.#newTimeline(survivors) };
    const lastEntry = this.#describeLastEntry();
    if (others.length === 0 || !core.recover(others, next)) {
      return refused(
        `${nodeId} cannot be promoted: it is not a full member, its data is being replaced, or ` +
          'its disk is stalled',
      );
    }
    // Close all links, so that new handshakes compare the timelines.
    links.recheck(() => false);
    const lost = others.filter((id) => !survivors.includes(id));
    logger.warn('Recovering without the other voters', { lost: lost.join(','), lastEntry });
    schedule();
    const isApplied = (): boolean => replica.appliedIndex > lastIndex;
    if (!(await waitUntil(clock, COMMIT_WAIT_MS, isApplied))) {
      return unknown('the recovery was not finished in time');
    }
    const kept = others.filter((id) => survivors.includes(id));
    return done(
      `${nodeId} goes on alone as the only voter. Its last entry is ${lastEntry}; later writes ` +
        `are lost. Surviving members: ${kept.join(', ') || 'none'}. Lost members: ` +
        `${lost.join(', ')}. They can rejoin with empty data directories.`,
    );
  }

  #newTimeline(survivors: readonly string[]): Timeline {
    const { nodeId, core, timelines, newUuid } = this.#deps;
    const { lastIndex, lastTerm, commitIndex } = core;
    const { roster } = core.membership;
    return {
      id: newUuid(),
      ancestors: ancestorsAfter(timelines.current),
      node: nodeId,
      uuid: uuidOf(roster, nodeId),
      fork: { lastIndex, lastTerm, commitIndex, timelineId: roster.timeline?.id ?? '' },
      survivors,
      lost: roster.members.filter(({ id }) => !survivors.includes(id)).map(({ uuid }) => uuid),
    };
  }

  /** Every write that was acknowledged before the time of this entry survives. */
  #describeLastEntry(): string {
    const { core, replica } = this.#deps;
    const { time, ageMs } = replica.lastEntry;
    if (time === 0) return `${core.lastIndex}, from before the first write`;
    const seconds = Math.ceil(ageMs / 100) / 10;
    return `${core.lastIndex} of ${isoTime(time)}, ${seconds.toFixed(1)} s old`;
  }
}

function parseReport(text: string): SurvivorReport | null {
  const report = (parseJson(text) ?? {}) as SurvivorReport;
  const hasLog = Number.isSafeInteger(report.lastIndex) && Number.isSafeInteger(report.lastTerm);
  return hasLog && typeof report.leader === 'string' ? report : null;
}
