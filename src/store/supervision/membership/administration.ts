// Executes the operator's requests (RAFT.*). The leader executes them; any other node passes them
// on to the leader (leader-requests.ts), unless they are about itself (node-operations.ts). A
// membership change is answered when it is committed. One change runs at a time; the core refuses a
// second one.

import { formatEndpoint } from '../../../config/endpoint.js';
import {
  type AdminOutcome,
  type AdminRequest,
  type AdminResponse,
  encodeAdminRequest,
  encodeAdminResponse,
  validateAdminArgs,
} from '../../peer/admin-codec.js';
import type { AuthenticatedPeer, HandshakeRefusal } from '../../peer/handshake.js';
import type { MemberAddress } from '../../peer/links.js';
import { waitUntil } from '../../platform/wait-until.js';
import { allMembers, isJoint } from '../../raft/membership.js';
import { type WantedRole, wantedRole } from '../../raft/placement.js';
import { rosterMember } from '../../raft/roster.js';
import type { Membership, MembershipRefusal } from '../../raft/types.js';
import type { HealthHistory } from '../health/health-history.js';
import type { Leadership } from '../health/leadership.js';
import { APPLIED_REPORT, AppliedQueries } from './applied-queries.js';
import type { Capacities } from './capacities.js';
import { declaredPlacement } from './declared-placement.js';
import { FloorTakeover } from './floor-takeover.js';
import { askToJoin } from './join-request.js';
import type { LeaderChanges } from './leader-changes.js';
import { done, LeaderRequests, refused, unknown } from './leader-requests.js';
import { LevelOffer, type LevelOfferDeps, levelRefusal, OFFER_REQUEST } from './level-offer.js';
import { parseAddress } from './member-addresses.js';
import type { MemberLookup } from './member-facts.js';
import { MemberReports, ORDER_REPORT, REPORT_REQUEST } from './member-reports.js';
import {
  joiningRole,
  type Newcomer,
  notAMember,
  type Plan,
  planAdd,
  planAddAll,
  planDemote,
  planPlacement,
  planPromote,
  planReadmit,
  planRemove,
  planReplace,
  planReplication,
  reasonNotToAdd,
} from './membership-requests.js';
import { NodeOperations, type NodeOperationsDeps } from './node-operations.js';
import { type PeerCheck, untrusted } from './peer-check.js';
import {
  HEALTH_REQUEST,
  PLACEMENT_REQUEST,
  PlacementReporter,
  type PlacementReporterDeps,
} from './placement-reporter.js';
import { Recovery, type RecoveryDeps, SURVIVOR_REPORT } from './recovery.js';
import { reasonNotToWipe } from './returning-member.js';

export interface AdministrationDeps
  extends NodeOperationsDeps,
    RecoveryDeps,
    Pick<LevelOfferDeps, 'level' | 'config'>,
    Pick<PlacementReporterDeps, 'profile' | 'health'> {
  readonly peerCheck: PeerCheck;
  readonly times: HealthHistory;
  readonly leadership: Leadership;
  readonly capacities: Capacities;
  readonly changes: LeaderChanges;
  readonly onAwaitApplied: () => void;
}

const COMMIT_WAIT_MS = 15_000;
/** How long a deposed leader waits to learn whether its change committed. */
const DEPOSED_WAIT_MS = 1000;
/** How long a change waits to hear from all members, which a new leader has not done yet. */
const ALL_ALIVE_WAIT_MS = 1000;

type Planner = (membership: Membership, facts: MemberLookup) => Plan;

interface Operation {
  /** Minimum and maximum number of arguments. */
  readonly args: readonly [number, number];
  readonly run: (self: Administration, args: readonly string[]) => Promise<AdminOutcome>;
  /** Whether the membership already reflects the request; absent if that is undecidable. */
  readonly isDone?: (membership: Membership, args: readonly string[]) => boolean;
  /** The request succeeds even if it changes nothing. */
  readonly isRepeatable?: boolean;
}

const OPERATIONS: ReadonlyMap<string, Operation> = new Map<string, Operation>([
  [
    'addpeer',
    {
      args: [2, 4],
      run: (self, [id, address, ...options]) => self.add(id!, address!, options),
      isDone: ({ roster }, [id, address]) => rosterMember(roster, id!)?.address === address,
    },
  ],
  [
    'removepeer',
    {
      args: [1, 1],
      run: (self, [id]) => self.change((now, facts) => planRemove(now, facts, id!)),
      isDone: (membership, [id]) => !allMembers(membership).includes(id!),
    },
  ],
  [
    'promote',
    {
      args: [1, 1],
      run: (self, [id]) => self.change((now, facts) => planPromote(now, facts, id!)),
      isDone: ({ voters, roster }, [id]) =>
        voters.includes(id!) || (rosterMember(roster, id!)?.promote ?? false),
    },
  ],
  [
    'demote',
    {
      args: [1, 2],
      run: (self, [id, option]) => self.demote(id!, option),
      isDone: ({ learners, roster }, [id, option = 'replica']) =>
        learners.includes(id!) && wantedRole(rosterMember(roster, id!)!) === parseRole(option),
    },
  ],
  [
    'replication',
    {
      args: [1, 1],
      run: (self, [factor]) => self.change((now) => planReplication(now, factor!)),
      isDone: ({ roster }, [factor]) => String(roster.replication ?? 0) === factor,
      isRepeatable: true,
    },
  ],
  [
    PLACEMENT_REQUEST,
    {
      args: [3, 3],
      run: (self, [id, zone = '', priority = '']) =>
        self.change((now) => planPlacement(now, id!, declaredPlacement({ zone, priority }))),
    },
  ],
  [
    'replace',
    {
      args: [3, 3],
      run: (self, [old, id, address]) => self.replace(old!, id!, address!),
      isDone: (membership, [old, id, address]) =>
        !allMembers(membership).includes(old!) &&
        rosterMember(membership.roster, id!)?.address === address,
    },
  ],
  ['readmit', { args: [1, 2], run: (self, [id, address]) => self.readmit(id!, address) }],
  ['transfer', { args: [0, 1], run: (self, [id]) => self.transfer(id ?? null) }],
  ['listpeers', { args: [0, 0], run: async (self) => done(self.list()) }],
]);

/** The role that an option of ADDPEER or DEMOTE names. */
function parseRole(option = ''): WantedRole | undefined {
  const role = option.toLowerCase();
  return role === 'replica' || role === 'spare' ? role : undefined;
}

const ADDED_ROLE_TEXTS: Readonly<Record<WantedRole, string>> = {
  voter: 'a learner now and becomes a voter by itself when it has caught up',
  spare: 'a spare replica now and becomes a voter when one is needed',
  replica: 'a read replica now',
};

/** Announces a graceful shutdown. It has no response. */
const STOPPING_REQUEST = 'stopping';

const NOT_LEADER: AdminOutcome = {
  outcome: 'refused',
  text: 'the leader has just changed; retry',
  moved: true,
};
const DEPOSED: AdminOutcome = {
  ...unknown('the leader was deposed before the change was committed'),
  moved: true,
};

const CORE_REFUSALS: Readonly<Record<Exclude<MembershipRefusal, 'not leader'>, string>> = {
  'leadership is being transferred': 'leadership is being transferred; retry shortly',
  'another change is in progress':
    'another membership change is in progress; retry when RAFT.LISTPEERS shows that it has finished',
  'leader has not committed in its term yet':
    'the leader is new and has not committed anything yet; retry shortly',
  'no voters would remain': 'no voters would remain',
  'nothing to change': 'the membership already matches the request',
};

export class Administration {
  readonly #deps: AdministrationDeps;
  readonly #requests: LeaderRequests;
  readonly #nodeOperations: NodeOperations;
  readonly #placement: PlacementReporter;
  readonly #offer: LevelOffer;
  readonly #takeover: FloorTakeover;
  readonly #recovery: Recovery;
  readonly #send: (to: string, request: AdminRequest) => void;
  readonly reports: MemberReports;
  readonly appliedQueries: AppliedQueries;
  #lastRequestId = 0;

  constructor(deps: AdministrationDeps) {
    this.#deps = deps;
    const { nodeId, clock, core, links, schedule } = deps;
    this.#nodeOperations = new NodeOperations(deps);
    this.#send = (to, request) => {
      links.sendFrame(to, encodeAdminRequest(request));
      schedule();
    };
    const asking = { nodeId, clock, newId: () => ++this.#lastRequestId, send: this.#send };
    this.#requests = new LeaderRequests({
      ...asking,
      leader: () => (core.role === 'leader' || links.isUp(core.leader) ? core.leader : ''),
      execute: (words, again) => this.#execute(words, again),
    });
    const notify = (to: string, words: readonly string[]): void =>
      this.#send(to, { id: ++this.#lastRequestId, words });
    this.#offer = new LevelOffer({ ...deps, notify });
    const askLeader = (words: readonly string[]) => this.#requests.ask(words);
    this.#takeover = new FloorTakeover({ ...deps, askLeader });
    this.#placement = new PlacementReporter({ ...deps, askLeader, notify });
    this.reports = new MemberReports({
      ...asking,
      others: () => allMembers(core.membership).filter((id) => id !== nodeId && links.isUp(id)),
      onAwaitApplied: deps.onAwaitApplied,
    });
    this.appliedQueries = new AppliedQueries(deps.replica, clock);
    this.#recovery = new Recovery(deps, this.reports);
  }

  /** Runs a request from a local client. Never rejects. */
  async run(words: readonly string[]): Promise<AdminOutcome> {
    const [word = '', id = ''] = words;
    const fault = validateAdminArgs(words);
    if (fault !== null) return refused(fault);
    if (word === 'recover') return this.#recovery.run(words.slice(1));
    return this.#nodeOperations.run(word, id) ?? this.#requests.ask(words);
  }

  async onRequest(from: string, { id, words, again }: AdminRequest): Promise<void> {
    const { links, schedule, members } = this.#deps;
    if (words[0] === STOPPING_REQUEST) {
      members.stopping.add(from);
      return;
    }
    if (words[0] === HEALTH_REQUEST) {
      this.#deps.times.onReport(from, words[1] === 'yes');
      return;
    }
    if (words[0] === OFFER_REQUEST) {
      this.#deps.peerCheck.noteOffer(from, words[1] ?? '');
      return;
    }
    const topic = words[1] ?? '';
    let outcome: AdminOutcome;
    if (words[0] !== REPORT_REQUEST) outcome = await this.#execute(words, again ?? false);
    else if (topic.startsWith(APPLIED_REPORT))
      outcome = done(await this.appliedQueries.report(topic));
    else if (topic.startsWith(ORDER_REPORT))
      outcome = done(await this.reports.obey(topic.slice(ORDER_REPORT.length)));
    else outcome = done(this.#report(topic));
    links.sendFrame(from, encodeAdminResponse({ id, ...outcome }));
    schedule();
  }

  #report(what: string): string {
    return what === SURVIVOR_REPORT ? this.#recovery.report() : this.reports.own(what);
  }

  /** Tells the other members that this node is shutting down gracefully. */
  announceShutdown(): void {
    for (const { id, connected } of this.#deps.members.list()) {
      if (connected && id !== this.#deps.nodeId) {
        this.#send(id, { id: ++this.#lastRequestId, words: [STOPPING_REQUEST] });
      }
    }
    // Flush now, because shutdown may not run another turn.
    this.#deps.links.flush();
  }

  onResponse(response: AdminResponse): void {
    this.#requests.onResponse(response);
    this.reports.onResponse(response);
  }

  linkDown(nodeId: string): void {
    this.#requests.linkDown(nodeId);
    this.#deps.times.onReport(nodeId, false);
  }

  poll(): void {
    this.#requests.follow();
    this.#placement.poll();
    this.#offer.poll();
    this.#takeover.poll();
  }

  /** `again`: an earlier leader may have executed the request. */
  async #execute(words: readonly string[], again: boolean): Promise<AdminOutcome> {
    const { logger, core } = this.#deps;
    if (core.role !== 'leader') return NOT_LEADER;
    const [word = '', ...args] = words;
    const operation = OPERATIONS.get(word);
    if (operation === undefined) return refused(`unknown request ${word.slice(0, 64)}`);
    if (this.#deps.fence.isUp && word !== 'listpeers') return refused('the leader is fenced');
    const [least, most] = operation.args;
    if (args.length < least || args.length > most) return refused(`wrong arguments for ${word}`);
    const before =
      again || operation.isRepeatable ? await this.#earlierOutcome(operation, args) : null;
    const outcome = before ?? (await operation.run(this, args));
    if (word !== 'listpeers') logger.info('Administration', { words: words.join(' '), ...outcome });
    return outcome;
  }

  /** Returns the outcome if the request already took effect, or null if it must be executed. */
  async #earlierOutcome({ isDone }: Operation, args: readonly string[]) {
    if (isDone === undefined) return null;
    const { core, clock } = this.#deps;
    // A change of the earlier leader may still be committed, or be lost.
    await waitUntil(clock, COMMIT_WAIT_MS, () => core.role !== 'leader' || core.membershipSettled);
    if (!core.membershipSettled) return DEPOSED;
    return isDone(core.membership, args) ? done('OK') : null;
  }

  list(): string {
    return JSON.stringify(this.#deps.members.list());
  }

  /** `options`: RESET or the fingerprint of the node's key, then its role. Both are optional. */
  async add(id: string, address: string, options: readonly string[]): Promise<AdminOutcome> {
    const role = parseRole(options.at(-1));
    const [first, extra] = role === undefined ? options : options.slice(0, -1);
    if (extra !== undefined) return refused(`expected REPLICA or SPARE, not ${extra}`);
    const mayWipe = first?.toLowerCase() === 'reset';
    const expected = mayWipe ? undefined : first;
    const newcomer = await this.#inviteNewcomer(id, address, mayWipe);
    if (typeof newcomer === 'string') return refused(newcomer);
    const { key } = newcomer;
    if (key !== (expected ?? key)) return refused(`the node at ${address} has another key, ${key}`);
    const outcome = await this.change((membership) => planAdd(membership, newcomer, role));
    if (outcome.outcome !== 'done') return outcome;
    return done(`${id} is ${ADDED_ROLE_TEXTS[joiningRole(newcomer, role)]}; its key is ${key}`);
  }

  async demote(id: string, option = 'replica'): Promise<AdminOutcome> {
    const role = parseRole(option);
    if (role === undefined) return refused(`expected REPLICA or SPARE, not ${option}`);
    return this.change((membership, facts) => planDemote(membership, facts, id, role));
  }

  /** Adds all of these nodes or none. Each must first confirm that it is empty. */
  async addAll(nodes: readonly MemberAddress[]): Promise<AdminOutcome> {
    const answers = await Promise.all(
      nodes.map((node) => this.#inviteNewcomer(node.id, formatEndpoint(node))),
    );
    const faults = answers.filter((answer) => typeof answer === 'string');
    if (faults.length > 0) return refused(faults.join('; '));
    const newcomers = answers.filter((answer) => typeof answer !== 'string');
    const { replication } = declaredPlacement(this.#deps.profile);
    return this.change((membership) => planAddAll(membership, newcomers, replication));
  }

  /** Pass `address` if the member has moved. */
  async readmit(id: string, address = this.#deps.members.addressOf(id)): Promise<AdminOutcome> {
    const { membership: now } = this.#deps.core;
    if (rosterMember(now.roster, id) === null) return refused(notAMember(now, id));
    const to = parseAddress(id, address);
    if (to === null) return refused(`${id} ${address}: expected an id and host:port`);
    const answer = await this.#askToJoin(to);
    if (typeof answer === 'string') return refused(answer);
    const { uuid, key } = answer;
    const node = { id, uuid, key, address };
    const outcome = await this.change((membership, facts) => planReadmit(membership, facts, node));
    return outcome.outcome === 'done'
      ? done(`${id} is a member again; its key is ${key}`)
      : outcome;
  }

  async replace(old: string, id: string, address: string): Promise<AdminOutcome> {
    const newcomer = await this.#inviteNewcomer(id, address);
    if (typeof newcomer === 'string') return refused(newcomer);
    return this.change((membership, facts) => planReplace(membership, facts, old, newcomer));
  }

  /** Validates the ID and address, then fetches the node's identity. A string is a refusal. */
  async #inviteNewcomer(id: string, address: string, mayWipe = false): Promise<Newcomer | string> {
    const { core } = this.#deps;
    const to = parseAddress(id, address);
    if (to === null) return `${id} ${address}: expected an id and host:port`;
    const fault = reasonNotToAdd(core.membership, { id, uuid: '', address });
    if (fault !== null) return fault;
    const answer = await (mayWipe ? this.#askToReturn(to) : this.#askToJoin(to));
    if (typeof answer === 'string') return answer;
    // Prefer the operator's address: the advertised one may be unreachable from here.
    return { id, uuid: answer.uuid, key: answer.key, address, declared: declaredPlacement(answer) };
  }

  /** Like #askToJoin, but a node that this cluster has removed first discards its data. */
  async #askToReturn(to: MemberAddress): Promise<AuthenticatedPeer | string> {
    const { core, members, changes } = this.#deps;
    const node = await this.#askToJoin(to);
    const committed = core.committedMembership;
    if (typeof node === 'string' || !committed.roster.removed.includes(node.uuid)) return node;
    const isAlive = (id: string): boolean =>
      core.role === 'leader' && changes.facts(id).fitness.acknowledges;
    const refusal = reasonNotToWipe(node, members.identity(), committed, isAlive);
    return refusal ?? this.#askToJoin(to, node.uuid);
  }

  /** The operator vouches for the address, but where there is a secret, the node must know it. */
  async #askToJoin(to: MemberAddress, wipes?: string): Promise<AuthenticatedPeer | string> {
    const { core, members, net, clock, nodeId, capacities } = this.#deps;
    const check = (node: AuthenticatedPeer): HandshakeRefusal | null =>
      node.trusted || !net.requiresCredentials
        ? levelRefusal(node, core.membership.roster.level)
        : untrusted(node, nodeId);
    const self = () => ({ ...members.invitation(to), ...(wipes !== undefined && { wipes }) });
    const answer = await askToJoin({ to, self, check, net, clock });
    if (typeof answer === 'string') return answer;
    return capacities.refusal(to.id, answer) ?? answer;
  }

  async change(plan: Planner): Promise<AdminOutcome> {
    const { core, changes, clock, leadership } = this.#deps;
    const isDependable = (id: string): boolean => changes.facts(id).fitness.dependable;
    await waitUntil(clock, ALL_ALIVE_WAIT_MS, () =>
      allMembers(core.membership).every(isDependable),
    );
    const commit = (): Promise<AdminOutcome> => this.#commitChange(plan);
    const role = this.#ownRoleAfter(plan);
    if (role === 'voter') return commit();
    return leadership.clientHold.around(commit, { isRemoval: role === 'none' });
  }

  /** What the change makes of this leader. A change that will be refused leaves it a voter. */
  #ownRoleAfter(plan: Planner): 'voter' | 'learner' | 'none' {
    const { core, changes, nodeId } = this.#deps;
    if (core.role !== 'leader' || !core.membershipSettled) return 'voter';
    const planned = plan(core.membership, changes.facts);
    if (typeof planned === 'string' || planned.voters.includes(nodeId)) return 'voter';
    return planned.learners.includes(nodeId) ? 'learner' : 'none';
  }

  async #commitChange(plan: Planner): Promise<AdminOutcome> {
    const { core, changes, schedule } = this.#deps;
    if (core.role !== 'leader') return NOT_LEADER;
    if (isJoint(core.membership)) return refused(CORE_REFUSALS['another change is in progress']);
    const planned = plan(core.membership, changes.facts);
    if (typeof planned === 'string') return refused(planned);
    const { what, member } = planned;
    const entry = changes.propose(planned);
    if (entry === 'not leader') return NOT_LEADER;
    if (typeof entry === 'string') return refused(CORE_REFUSALS[entry]);
    this.#deps.logger.info(what, { member, index: entry.index });
    schedule();
    return this.#awaitCommit(entry.index, entry.term);
  }

  /** Waits for the end of the change that begins at this entry, with its joint steps. */
  async #awaitCommit(index: number, term: number): Promise<AdminOutcome> {
    const { core, clock } = this.#deps;
    const isOver = (): boolean => core.commitIndex >= index && !isJoint(core.committedMembership);
    const leads = (): boolean => core.role === 'leader' && core.term === term;
    await waitUntil(clock, COMMIT_WAIT_MS, () => isOver() || !leads());
    if (!leads()) await waitUntil(clock, DEPOSED_WAIT_MS, isOver);
    if (isOver()) {
      return core.isCommitted(index, term)
        ? done('OK')
        : refused('another leader replaced the change');
    }
    return leads() ? unknown('the change was not committed in time') : DEPOSED;
  }

  async transfer(to: string | null): Promise<AdminOutcome> {
    const { core, clock, nodeId, leadership } = this.#deps;
    const fault = await leadership.transfer(to);
    if (fault !== null) return refused(fault);
    const { term } = core;
    const target = core.status().transferee;
    await waitUntil(clock, COMMIT_WAIT_MS, () => {
      return core.role !== 'leader' || core.status().transferee === '';
    });
    if (core.role === 'leader' && core.term === term) {
      return refused(
        `${target} did not take over within an election timeout; ${nodeId} is still the leader`,
      );
    }
    return done('OK');
  }
}
