// Polls the state of all members with the session's login. Connections stay open between polls.

import { isUnknownCommand } from '../../base/protocol/error-replies.js';
import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import type { StoreView } from '../../diagnostics/cluster-view.js';
import { storeViewOf } from '../../diagnostics/member-views.js';
import { type MemberAccess, REPLY_TIMEOUT_MS, survey } from '../../diagnostics/survey.js';
import { systemClock } from '../../platform/time/clock.js';
import { CliError } from '../frame/errors.js';
import { NodeClient } from '../frame/node-client.js';
import { recordsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';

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
  readonly #access: MemberAccess;

  constructor(session: CliSession, sections: readonly string[] = []) {
    this.#session = session;
    this.#access = { clock: systemClock, visit: this.#visit, sections };
  }

  /** Rejects if no node is reachable, or if the server is not Helios. */
  async look(): Promise<StoreView> {
    const at = Date.now();
    const peers = recordsOf(await this.#listPeersAtAnyNode());
    return storeViewOf(await survey(this.#access, { peers }), at);
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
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

  readonly #visit: MemberAccess['visit'] = async ({ address }, work) => {
    try {
      const client = await this.#clientAt(address);
      return await work((...words) => client.ask(words, REPLY_TIMEOUT_MS));
    } catch (error) {
      this.#clients.get(address)?.close();
      this.#clients.delete(address);
      throw error;
    }
  };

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
