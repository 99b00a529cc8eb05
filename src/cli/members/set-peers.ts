// `setpeers`: makes the membership equal a list. Every step is derived from the leader's current
// view, so the command can be interrupted and repeated.

import { lookup } from 'node:dns/promises';
import { reasonOf } from '../../base/errors.js';
import { isRemovedMember } from '../../base/protocol/error-replies.js';
import { formatEndpoint, parseEndpoint } from '../../config/endpoint.js';
import { type Peer, parsePeer } from '../../config/peers.js';
import { InvalidValue } from '../../config/problem.js';
import { infoOf, type StoreView } from '../../diagnostics/cluster-view.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { CliError } from '../frame/errors.js';
import type { NodeAddress } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import type { Answer, Subcommand } from '../frame/subcommand.js';
import { parseDurationMs } from '../frame/values.js';
import { lookAtMembers } from '../monitoring/cluster-watch.js';
import { type MembershipGoal, nextMembershipStep } from './set-peers-plan.js';

const DEFAULT_TIMEOUT_MS = 300_000;
const RETRY_MS = 500;
const STATUS_TIMEOUT_MS = 2_000;

export const SET_PEERS_SUBCOMMAND: Subcommand = {
  name: 'setpeers',
  args: '<peers>',
  help: 'add and remove members to match id:host:port,...; wipes removed members that return',
  options: [
    { flags: '--no-add', help: 'only remove members' },
    { flags: '--no-remove', help: 'only add members' },
    { flags: '--timeout <time>', help: 'how long to retry (default: 5m)', read: parseDurationMs },
    { flags: '--if-resolves <hosts>', help: 'do nothing unless DNS knows one of these hosts' },
  ],
  async run({
    session,
    args: [list = ''],
    given: { add, remove, timeout = DEFAULT_TIMEOUT_MS, ifResolves },
  }) {
    const goal = { peers: parsePeers(list), mayAdd: add !== false, mayRemove: remove !== false };
    if (!goal.mayAdd && !goal.mayRemove) throw new CliError('use either --no-add or --no-remove');
    if (typeof ifResolves === 'string' && !(await mayResolve(splitList(ifResolves)))) {
      return { lines: ['Nothing to do: none of the hosts exists'], data: null };
    }
    return new MembershipChange(session, goal).run(Number(timeout));
  },
};

function splitList(text: string): string[] {
  return text.split(/[\s,]+/).filter((word) => word !== '');
}

function parsePeers(list: string): Peer[] {
  const peers: Peer[] = [];
  for (const peer of splitList(list).map(parsePeer)) {
    if (peer instanceof InvalidValue) throw new CliError(`${peer.what}; expected id:host:port`);
    if (peers.some(({ id }) => id === peer.id)) throw new CliError(`${peer.id} is listed twice`);
    peers.push(peer);
  }
  if (peers.length === 0) throw new CliError('the list is empty; expected id:host:port,...');
  return peers;
}

/** False only if DNS denies every name. A failed lookup proves nothing. */
async function mayResolve(hosts: readonly string[]): Promise<boolean> {
  const results = await Promise.allSettled(hosts.map((host) => lookup(host)));
  return results.some((each) => each.status === 'fulfilled' || each.reason.code !== 'ENOTFOUND');
}

/** Another command is changing the membership, and a retry would undo its work. */
class MembershipConflictError extends CliError {}

export class MembershipChange {
  readonly #session: CliSession;
  readonly #goal: MembershipGoal;
  /** The client address of every member that this run has seen, by ID. */
  readonly #seen = new Map<string, string>();
  #lastLine = '';

  constructor(session: CliSession, goal: MembershipGoal) {
    this.#session = session;
    this.#goal = goal;
  }

  async run(timeoutMs: number): Promise<Answer> {
    const deadline = systemClock.monotonic() + timeoutMs;
    for (;;) {
      let obstacle = 'the membership is still changing';
      try {
        const members = await this.#step();
        if (members) return { lines: [`The members are ${members.join(', ')}`], data: { members } };
      } catch (error) {
        if (error instanceof MembershipConflictError) throw error;
        obstacle = reasonOf(error).replace(/^ERR /, '');
        this.#report(`Waiting: ${obstacle}`);
      }
      if (systemClock.monotonic() >= deadline) throw new CliError(`giving up: ${obstacle}`);
      await pause(systemClock, RETRY_MS);
    }
  }

  /** Makes one change. Returns the members if none is needed, and rejects if none is possible. */
  async #step(): Promise<string[] | null> {
    const member = await this.#connect();
    try {
      const view = await lookAtMembers(member);
      this.#checkView(view);
      const step = nextMembershipStep(view, this.#goal);
      switch (step.do) {
        case 'finish':
          return view.members.map(({ id }) => id);
        case 'wait':
          throw new CliError(step.reason);
        case 'add':
          await this.#addOne(member, step.peers);
          return null;
        case 'transfer':
          await member.ask(['RAFT.TRANSFER', step.id]);
          this.#report(`Transferred leadership to ${step.id}`);
          return null;
        case 'remove':
          await member.ask(['RAFT.REMOVEPEER', step.id]);
          this.#report(`Removed ${step.id}`);
          return null;
      }
    } finally {
      member.close();
    }
  }

  /** Rejects a view that is not the leader's committed one, or that shows a competing change. */
  #checkView({ members, leader }: StoreView): void {
    if (leader === '') return;
    const { info, problem } = members.find(({ id }) => id === leader)!;
    if (info === null) throw new CliError(`the leader does not answer: ${problem}`);
    if (info.get('raft_state') !== 'Leader' || info.get('raft_pending_change') !== 'none') {
      throw new CliError('a failover or a membership change is in progress');
    }
    const lost = this.#goal.peers.find(
      ({ id }) => this.#seen.has(id) && !members.some((member) => member.id === id),
    );
    if (lost !== undefined) {
      throw new MembershipConflictError(`another command has removed ${lost.id} meanwhile`);
    }
    for (const { id, address } of members) this.#seen.set(id, address);
  }

  /** Adds the first node that can be added, so that one that is down does not delay the others. */
  async #addOne(member: CliSession, peers: readonly Peer[]): Promise<void> {
    const failures: string[] = [];
    for (const { id, address } of peers) {
      const command = ['RAFT.ADDPEER', id, formatEndpoint(address)];
      try {
        // RESET is sent only when it is needed, so that the report can name the wiped node.
        await member.ask(command).catch(async (error: unknown) => {
          if (!isRemovedMember(error)) throw error;
          await member.ask([...command, 'RESET']);
          this.#report(`Wiped the outdated data of ${id}`);
        });
        this.#report(`Added ${id}`);
        return;
      } catch (error) {
        failures.push(reasonOf(error).replace(/^ERR /, ''));
      }
    }
    throw new CliError(failures.join('; '));
  }

  /** Opens a session at a node that follows a leader. The named nodes may have been removed. */
  async #connect(): Promise<CliSession> {
    if (this.#session.hosts.length === 0) await this.#session.connected();
    const learned = [...this.#seen.values()].map((address) => parseEndpoint(address, false));
    const known = [...this.#session.hosts, ...learned].flatMap((host) =>
      host instanceof InvalidValue ? [] : [[formatEndpoint(host), host] as const],
    );
    const hosts = [...new Map(known).values()];
    const results = await Promise.allSettled(hosts.map((host) => this.#probe(host)));
    const usable = results.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    if (new Set(usable.map(({ cluster }) => cluster)).size > 1) {
      const each = usable.map(({ id, cluster }) => `${id} in ${cluster}`).join(', ');
      throw new CliError(`the nodes belong to different clusters: ${each}`);
    }
    const staying = usable.find(({ id }) => this.#goal.peers.some((peer) => peer.id === id));
    const chosen = staying ?? usable[0];
    if (chosen !== undefined) return this.#session.at([chosen.host]);
    const reasons = results.flatMap((each) => (each.status === 'rejected' ? [each.reason] : []));
    throw new CliError(reasons.map(reasonOf).join('; '));
  }

  /** Rejects unless the node is a member that knows a leader. */
  async #probe(host: NodeAddress): Promise<{ host: NodeAddress; id: string; cluster: string }> {
    const node = this.#session.at([host]);
    try {
      const status = infoOf(await node.ask(['RAFT.STATUS'], STATUS_TIMEOUT_MS));
      const id = status.get('raft_node_id') ?? '';
      if (status.get('raft_standing') !== 'admitted') throw new CliError(`${id} is not a member`);
      if (!status.get('raft_leader')) throw new CliError(`${id} has no quorum`);
      const cluster = `${status.get('raft_cluster_id')} ${status.get('raft_timeline') ?? ''}`;
      return { host, id, cluster: cluster.trim() };
    } finally {
      node.close();
    }
  }

  /** Unlike session.progress(), this also prints into the log of an unattended run. */
  #report(line: string): void {
    if (line !== this.#lastLine) this.#session.terminal.error(line);
    this.#lastLine = line;
  }
}
