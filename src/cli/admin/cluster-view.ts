// Polls the state of all members, combining the leader's view with each member's own INFO.
// Connections stay open between polls.

import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import { CliError } from './errors.js';
import { detachmentOf, replicates } from './failures.js';
import { peerFields } from './members.js';
import { NodeClient } from './node-client.js';
import type { CliSession } from './session.js';

export type Info = ReadonlyMap<string, string>;

export interface MemberView {
  readonly id: string;
  /** leader, voter or learner. */
  readonly role: string;
  /** The client address, `host:port`. Empty if unknown. */
  readonly address: string;
  /** True if the member is connected to the leader. */
  readonly isConnected: boolean;
  /** The member is connected, but its replies do not arrive. */
  readonly isUnresponsive?: boolean;
  /** True if the member was shut down deliberately, for example for maintenance. */
  readonly isStopped: boolean;
  /** Replication lag in log entries. Null if the leader has not heard from the member. */
  readonly lag: number | null;
  /** Age of the oldest entry that the member lacks. Null if unknown. */
  readonly lagSeconds: number | null;
  /** Empty if unknown. */
  readonly zone: string;
  readonly priority: number;
  /** The role that the member gets once it has caught up. */
  readonly wantedRole: 'voter' | 'spare' | 'replica';
  /** The member's INFO fields. Null if the member is unreachable. */
  readonly info: Info | null;
  /** Why the member is unreachable. */
  readonly problem: string;
  /** The member's clock offset from the local clock in ms, accurate to `clockError`. */
  readonly clockAhead: number;
  readonly clockError: number;
}

export interface StoreView {
  /** Sorted by id. */
  readonly members: readonly MemberView[];
  /** The leader's id, or empty if there is no leader. */
  readonly leader: string;
  readonly term: number;
  /** When the view was taken, in ms on the local clock. */
  readonly at: number;
}

/** A member that takes longer is reported as unreachable. */
const REPLY_TIMEOUT_MS = 2_000;

export class ClusterWatch {
  readonly #session: CliSession;
  readonly #clients = new Map<string, NodeClient>();
  /** Sections of INFO. */
  readonly #sections: readonly string[];

  constructor(session: CliSession, sections: readonly string[] = []) {
    this.#session = session;
    this.#sections = sections;
  }

  /** Rejects if no node is reachable, or if the server is not Helios. */
  async look(): Promise<StoreView> {
    const at = Date.now();
    const members = await this.#members();
    members.sort((a, b) => (a.id < b.id ? -1 : 1));
    const leader = members.filter(replicates).find(isLeader)?.id ?? '';
    const term = Math.max(
      0,
      ...members.filter(replicates).map(({ info }) => numberIn(info, 'raft_term')),
    );
    return { members, leader, term, at };
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  /** If the connected node is partitioned from the leader, the leader's view takes precedence. */
  async #members(): Promise<MemberView[]> {
    const seen = await Promise.all((await this.#peers()).map((peer) => this.#member(peer)));
    const leader = seen.find(
      (each) => isLeader(each) && detachmentOf(each, seen) === 'partitioned',
    );
    if (leader === undefined || seen.filter(replicates).some(isLeader)) return seen;
    const peers = await this.#peersAt(leader.address);
    return peers === null ? seen : Promise.all(peers.map((peer) => this.#member(peer)));
  }

  /** Lists the members, preferably from the leader, which alone knows their lag. */
  async #peers(): Promise<Record<string, string>[]> {
    const peers = peersIn(await this.#ask());
    const leader = peers.find(({ role }) => role === 'leader');
    if (leader === undefined || leader.state === 'self') return peers;
    return (await this.#peersAt(leader.resp ?? '')) ?? peers;
  }

  async #peersAt(address: string): Promise<Record<string, string>[] | null> {
    try {
      const client = await this.#clientAt(address);
      return peersIn(await client.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS));
    } catch {
      return null;
    }
  }

  /** Falls back to previously discovered members if the session's node fails. */
  async #ask(): Promise<unknown> {
    try {
      return await this.#session.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS);
    } catch (error) {
      if (/unknown command/i.test((error as Error).message)) {
        const { address } = await this.#session.connected();
        throw new CliError(`${address} is a Redis or Valkey server, not a Helios node`);
      }
      for (const client of this.#clients.values()) {
        const reply = await client.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS).catch(() => null);
        if (reply !== null) return reply;
      }
      throw error;
    }
  }

  async #member(peer: Record<string, string>): Promise<MemberView> {
    const { id = '', role = '', resp: address = '', connected, stopped } = peer;
    const lag = peer.match === '0' ? null : Number(peer.lag);
    const state = {
      isConnected: connected === 'yes',
      isStopped: stopped === 'yes',
      isUnresponsive: peer.unresponsive === 'yes',
    };
    const known = { id, role, address, ...state, lag, ...placementIn(peer) };
    const silent = { info: null, clockAhead: 0, clockError: 0 };
    try {
      const client = await this.#clientAt(address);
      const before = Date.now();
      const info = infoOf(await client.ask(['INFO', ...this.#sections], REPLY_TIMEOUT_MS));
      const clockError = (Date.now() - before) / 2;
      const clock = Number(info.get('server_time_usec')) / 1_000;
      return { ...known, info, problem: '', clockAhead: clock - before - clockError, clockError };
    } catch (error) {
      this.#clients.get(address)?.close();
      this.#clients.delete(address);
      return { ...known, ...silent, problem: (error as Error).message };
    }
  }

  async #clientAt(address: string): Promise<NodeClient> {
    const known = this.#clients.get(address);
    if (known !== undefined) return known;
    const at = parseEndpoint(address, false);
    if (at instanceof InvalidValue) throw new Error('its client address is unknown');
    const client = new NodeClient(at, this.#session.access, REPLY_TIMEOUT_MS);
    this.#clients.set(address, client);
    await client.connect();
    return client;
  }
}

function placementIn(
  peer: Record<string, string>,
): Pick<MemberView, 'lagSeconds' | 'zone' | 'priority' | 'wantedRole'> {
  const { lag_seconds: seconds, zone = '', priority = '1', stays, spare } = peer;
  const replica = spare === 'yes' ? 'spare' : 'replica';
  return {
    lagSeconds: seconds === undefined ? null : Number(seconds),
    zone: decodeURIComponent(zone),
    priority: Number(priority),
    wantedRole: stays === undefined ? 'voter' : replica,
  };
}

/** For a member that is unreachable from here, relies on what its peers report. */
function isLeader({ info, role, isConnected }: MemberView): boolean {
  return info === null ? role === 'leader' && isConnected : info.get('raft_state') === 'Leader';
}

function peersIn(reply: unknown): Record<string, string>[] {
  return (reply as readonly unknown[]).map((line) => peerFields(String(line)));
}

export function infoOf(reply: unknown): Info {
  const lines = String(reply).split('\r\n');
  return new Map(
    lines
      .filter((line) => /^[^#].*:/.test(line))
      .map((line) => {
        const at = line.indexOf(':');
        return [line.slice(0, at), line.slice(at + 1)] as const;
      }),
  );
}

/** Reads a numeric INFO field, defaulting to 0. */
export function numberIn(info: Info | null, name: string): number {
  return Number(info?.get(name) ?? 0) || 0;
}

/** Counts the keys in all databases. */
export function keysIn(info: Info): number {
  let sum = 0;
  for (const [name, value] of info) {
    if (/^db\d+$/.test(name)) sum += Number(/keys=(\d+)/.exec(value)?.[1] ?? 0);
  }
  return sum;
}
