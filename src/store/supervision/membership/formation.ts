// Delays a new cluster's first election until every configured member has reported that it is
// empty. Otherwise two nodes that lost their disks could form a quorum, and start a second cluster
// beside the node that still has the data. A member that was added later is not configured, so it
// delays the election only once it has made contact.

import { nextBackoffMs } from '../../../base/async/backoff.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import type { LogFields } from '../../../observe/logger.js';
import type { MemberAddress } from '../../peer/links.js';
import type { SupervisionContext } from '../context.js';
import { parseAddress, parseMembers } from './member-addresses.js';
import type { LastGreeting, PeerCheck } from './peer-check.js';

export interface FormationDeps
  extends Pick<SupervisionContext, 'nodeId' | 'core' | 'clock' | 'logger'> {
  readonly peerCheck: PeerCheck;
  /** The members this node was started with. */
  readonly known: readonly MemberAddress[];
  /** Peers that the operator has excluded from the wait. */
  readonly without: readonly string[];
}

/** Initial and maximum interval for repeating the log line about missing peers. */
const LOG_INTERVAL_MS = 10_000;
const LOG_INTERVAL_MS_MAX = 300_000;
/** Members that start together find each other within this time. */
const FIRST_LOG_DELAY_MS = 2000;
/** How long an invitation reserves this node for the inviting cluster. */
const INVITATION_TTL_MS = 15_000;

export class Formation {
  readonly #deps: FormationDeps;
  #nextLogAt: number;
  #lastLoggedReason = '';
  #mayBootstrap = true;
  /** The inviting cluster, and when its reservation expires, in monotonic ms. */
  #invitedBy = '';
  #invitedUntil = 0;
  #logBackoffMs = LOG_INTERVAL_MS;

  constructor(deps: FormationDeps) {
    this.#deps = deps;
    this.#nextLogAt = deps.clock.monotonic() + FIRST_LOG_DELAY_MS;
    this.poll();
  }

  /**
   * Reserves this node for the cluster that invites it. Returns the cluster that already holds the
   * reservation, if any.
   */
  invite(clusterId: string): string {
    const now = this.#deps.clock.monotonic();
    if (now < this.#invitedUntil && clusterId !== this.#invitedBy) return this.#invitedBy;
    this.#invitedBy = clusterId;
    this.#invitedUntil = now + INVITATION_TTL_MS;
    this.poll();
    return '';
  }

  /** Called at each tick. */
  poll(): void {
    const { core, clock } = this.#deps;
    const missing = this.#clusterExists()
      ? []
      : [...this.#unconfirmedMembers(), ...this.#unlistedSurvivors()];
    const isInvited = clock.monotonic() < this.#invitedUntil;
    const allowed = missing.length === 0 && !isInvited;
    if (allowed !== this.#mayBootstrap) core.mayBootstrap = allowed;
    this.#mayBootstrap = allowed;
    if (missing.length > 0) this.#logWaiting(missing);
  }

  /** Logs the reason for waiting, with backoff. A new reason is logged immediately. */
  #logWaiting(missing: readonly MemberAddress[]): void {
    const { clock, logger } = this.#deps;
    const now = clock.monotonic();
    if (now < this.#nextLogAt && this.#lastLoggedReason === '') return;
    const [why, fields] = this.#waitReason(missing);
    const said = JSON.stringify([why, fields]);
    if (now < this.#nextLogAt && this.#lastLoggedReason === said) return;
    this.#logBackoffMs =
      this.#lastLoggedReason === said
        ? nextBackoffMs(this.#logBackoffMs, LOG_INTERVAL_MS, LOG_INTERVAL_MS_MAX)
        : LOG_INTERVAL_MS;
    this.#nextLogAt = now + this.#logBackoffMs;
    this.#lastLoggedReason = said;
    logger.warn(why, fields);
  }

  #clusterExists(): boolean {
    const { core } = this.#deps;
    return core.admission !== 'new' || core.lastIndex > 0;
  }

  /** Members that have not yet reported an empty log and the same peer list. */
  #unconfirmedMembers(): MemberAddress[] {
    const { known, without, nodeId, peerCheck } = this.#deps;
    return known.filter(({ id }) => {
      if (id === nodeId) return false;
      const greeting = peerCheck.lastGreeting(id);
      // An excluded peer still counts if it responds.
      if (greeting === null) return !without.includes(id);
      return hasData(greeting) || !this.#hasSamePeerList(greeting);
    });
  }

  #unlistedSurvivors(): MemberAddress[] {
    const { unlistedWithData, unlisted } = this.#deps.peerCheck;
    return [...unlistedWithData].flatMap((id) => parseAddress(id, unlisted.get(id) ?? '') ?? []);
  }

  /** Peer lists that merely overlap could each form a quorum, causing split brain. */
  #hasSamePeerList({ members }: LastGreeting): boolean {
    const theirs = idsOf(parseMembers(members) ?? []);
    return theirs === idsOf(this.#deps.known);
  }

  #waitReason(missing: readonly MemberAddress[]): [why: string, fields: LogFields] {
    const { peerCheck, known } = this.#deps;
    const greeted = missing.flatMap(({ id }) => peerCheck.lastGreeting(id) ?? []);
    const withData = missing.filter(({ id }) => {
      const greeting = peerCheck.lastGreeting(id);
      return greeting === null ? peerCheck.unlistedWithData.has(id) : hasData(greeting);
    });
    if (withData.length > 0) {
      const next = 'see "Lost or damaged data" in docs/operate/disaster-recovery.md if it does not';
      return [
        'Another member has data: waiting to be added to its cluster',
        { members: namesOf(withData), next },
      ];
    }
    const [refusal] = missing.flatMap(({ id }) => peerCheck.refusals.get(id) ?? []);
    const [other] = greeted.filter(({ members }) => members !== '');
    if (refusal === undefined && other !== undefined) {
      const next = 'start all of them with the same list (raft-peers, HELIOS_RAFT_PEERS)';
      return [
        'No first election yet: the nodes were started with different peers',
        { here: namesOf(known), there: other.members, next },
      ];
    }
    const start = 'start them; -raft-form-without=ID skips a member that will never start';
    return [
      'No first election yet: waiting for all members to confirm that they are empty',
      { missing: namesOf(missing), next: refusal ?? start },
    ];
  }
}

function hasData({ standing, clusterId }: LastGreeting): boolean {
  return standing !== 'new' || clusterId !== '';
}

function idsOf(members: readonly MemberAddress[]): string {
  return members
    .map(({ id }) => id)
    .sort()
    .join();
}

function namesOf(members: readonly MemberAddress[]): string {
  return members.map((member) => `${member.id} (${formatEndpoint(member)})`).join(', ');
}
