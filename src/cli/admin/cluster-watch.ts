// Polls the state of all members, combining the leader's view with each member's own INFO.
// Connections stay open between polls.

import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import { infoOf, type MemberView, numberIn, type StoreView } from './cluster-view.js';
import { CliError } from './errors.js';
import { detachmentOf, isReplicating } from './failures.js';
import { peerFields } from './members.js';
import { NodeClient } from './node-client.js';
import type { CliSession } from './session.js';

/** A member that takes longer is reported as unreachable. */
const REPLY_TIMEOUT_MS = 2_000;

export class ClusterWatch {
  readonly #session: CliSession;
  readonly #clients = new Map<string, NodeClient>();
  readonly #infoSections: readonly string[];

  constructor(session: CliSession, sections: readonly string[] = []) {
    this.#session = session;
    this.#infoSections = sections;
  }

  /** Rejects if no node is reachable, or if the server is not Helios. */
  async look(): Promise<StoreView> {
    const at = Date.now();
    const members = await this.#pollMembers();
    members.sort((a, b) => (a.id < b.id ? -1 : 1));
    const leader = members.filter(isReplicating).find(isLeader)?.id ?? '';
    const term = Math.max(
      0,
      ...members.filter(isReplicating).map(({ info }) => numberIn(info, 'raft_term')),
    );
    return { members, leader, term, at };
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  /** If the connected node is partitioned from the leader, the leader's view takes precedence. */
  async #pollMembers(): Promise<MemberView[]> {
    const seen = await Promise.all((await this.#listPeers()).map((peer) => this.#pollMember(peer)));
    const leader = seen.find(
      (each) => isLeader(each) && detachmentOf(each, seen) === 'partitioned',
    );
    if (leader === undefined || seen.filter(isReplicating).some(isLeader)) return seen;
    const peers = await this.#listPeersAt(leader.address);
    return peers === null ? seen : Promise.all(peers.map((peer) => this.#pollMember(peer)));
  }

  /** Lists the members, preferably from the leader, which alone knows their lag. */
  async #listPeers(): Promise<Record<string, string>[]> {
    const peers = parsePeers(await this.#listPeersAtAnyNode());
    const leader = peers.find(({ role }) => role === 'leader');
    if (leader === undefined || leader.state === 'self') return peers;
    return (await this.#listPeersAt(leader.resp ?? '')) ?? peers;
  }

  async #listPeersAt(address: string): Promise<Record<string, string>[] | null> {
    try {
      const client = await this.#clientAt(address);
      return parsePeers(await client.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS));
    } catch {
      return null;
    }
  }

  /** Falls back to previously discovered members if the session's node fails. */
  async #listPeersAtAnyNode(): Promise<unknown> {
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

  async #pollMember(peer: Record<string, string>): Promise<MemberView> {
    const { id = '', role = '', resp: address = '', connected, stopped } = peer;
    const lag = peer.match === '0' ? null : Number(peer.lag);
    const state = {
      isConnected: connected === 'yes',
      isStopped: stopped === 'yes',
      isUnresponsive: peer.unresponsive === 'yes',
    };
    const known = { id, role, address, ...state, lag, ...parsePlacement(peer) };
    const silent = { info: null, clockAhead: 0, clockError: 0 };
    try {
      const client = await this.#clientAt(address);
      const before = Date.now();
      const info = infoOf(await client.ask(['INFO', ...this.#infoSections], REPLY_TIMEOUT_MS));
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

function parsePlacement(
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

function parsePeers(reply: unknown): Record<string, string>[] {
  return (reply as readonly unknown[]).map((line) => peerFields(String(line)));
}
