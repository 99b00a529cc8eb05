// Blocking clients that record the elements they receive. A client fails over to the next node when
// its node goes down or returns an error.

import { type Command, type Reply, RespClient, ServerError } from '../../../harness/resp-client.js';
import { sleep } from '../../../harness/waiting.js';

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface BlockedClientsOptions {
  readonly nodes: readonly Address[];
  readonly clients: number;
  /** The blocking command. */
  readonly command: Command;
  /** Each client leaves after its first element. */
  readonly once: boolean;
}

const WAIT_MS_MAX = 3_600_000;
const PAUSE_MS = 20;

export class BlockedClients {
  /** In the order of arrival. */
  readonly elements: string[] = [];
  /** Elements that arrived at each node, in the order of the nodes. */
  readonly shares: number[];
  /** Errors that made clients switch nodes. */
  readonly refusals: string[] = [];
  /** Connections that ended while their client waited. */
  broken = 0;
  /** Clients that still wait. */
  left: number;
  readonly #options: BlockedClientsOptions;
  readonly #sessions = new Set<RespClient>();
  readonly #clients: Promise<void>[];
  #running = true;

  constructor(options: BlockedClientsOptions) {
    this.#options = options;
    this.shares = options.nodes.map(() => 0);
    this.left = options.clients;
    this.#clients = Array.from({ length: options.clients }, (_, i) => this.#run(i));
  }

  async stop(): Promise<void> {
    this.#running = false;
    for (const session of this.#sessions) session.close();
    await Promise.all(this.#clients);
  }

  async #run(place: number): Promise<void> {
    const { nodes } = this.#options;
    for (let at = place % nodes.length; this.#running; at = (at + 1) % nodes.length) {
      const hasLeft = await this.#waitAt(at);
      if (hasLeft) return;
      await sleep(PAUSE_MS);
    }
  }

  /** Blocks on one node. Returns true when the client is finished. */
  async #waitAt(at: number): Promise<boolean> {
    const { nodes, command, once } = this.#options;
    let session: RespClient | null = null;
    try {
      session = await RespClient.connect(nodes[at]!.host, nodes[at]!.port, WAIT_MS_MAX);
      this.#sessions.add(session);
      while (this.#running) {
        this.#note(at, await session.call(command));
        if (!once) continue;
        this.left--;
        return true;
      }
    } catch (error) {
      if (error instanceof ServerError) this.refusals.push(error.message);
      else if (session !== null && this.#running) this.broken++;
    }
    if (session !== null) {
      this.#sessions.delete(session);
      session.close();
    }
    return false;
  }

  #note(at: number, reply: Reply): void {
    this.elements.push(String(Array.isArray(reply) ? reply[1] : reply));
    this.shares[at]!++;
  }
}
