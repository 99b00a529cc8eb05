// Polls the state of all members, combining the leader's view with each member's own INFO.
// Connections stay open between polls.

import { isUnknownCommand } from '../../base/protocol/error-replies.js';
import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import { infoOf, type MemberView, type StoreView } from '../../diagnostics/cluster-view.js';
import { detachmentOf, isReplicating } from '../../diagnostics/failures.js';
import { isLeader, listedMember, storeViewOf, withInfo } from '../../diagnostics/member-views.js';
import { CliError } from '../frame/errors.js';
import { NodeClient } from '../frame/node-client.js';
import { recordsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';

/** A member that takes longer is reported as unreachable. */
const REPLY_TIMEOUT_MS = 2_000;

/** Polls once. Rejects like ClusterWatch.look(). */
export function lookAtMembers(
  session: CliSession,
  sections?: readonly string[],
): Promise<StoreView> {
  const watch = new ClusterWatch(session, sections);
  return watch.look().finally(() => watch.close());
}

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
    return storeViewOf(await this.#pollMembers(), at);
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
    const peers = recordsOf(await this.#listPeersAtAnyNode());
    const leader = peers.find(({ role }) => role === 'leader');
    if (leader === undefined || leader.state === 'self') return peers;
    return (await this.#listPeersAt(leader.resp ?? '')) ?? peers;
  }

  async #listPeersAt(address: string): Promise<Record<string, string>[] | null> {
    try {
      const client = await this.#clientAt(address);
      return recordsOf(await client.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS));
    } catch {
      return null;
    }
  }

  /** Falls back to previously discovered members if the session's node fails. */
  async #listPeersAtAnyNode(): Promise<unknown> {
    try {
      return await this.#session.ask(['RAFT.LISTPEERS'], REPLY_TIMEOUT_MS);
    } catch (error) {
      if (isUnknownCommand(error)) {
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
    const known = listedMember(peer);
    const { address } = known;
    try {
      const client = await this.#clientAt(address);
      const before = Date.now();
      const info = infoOf(await client.ask(['INFO', ...this.#infoSections], REPLY_TIMEOUT_MS));
      return withInfo(known, info, before, Date.now());
    } catch (error) {
      this.#clients.get(address)?.close();
      this.#clients.delete(address);
      return { ...known, problem: (error as Error).message };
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
