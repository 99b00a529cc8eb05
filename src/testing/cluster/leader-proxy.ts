// The stable address of a test cluster: a TCP proxy that connects each new client to the leader, as
// the HAProxy example does.

import { connect, type Server, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { probePrimary } from '../../programs/cluster/probe.js';
import type { NodeProcess } from './node-process.js';
import { HOST } from './protocol.js';

/** After this wait for a leader, a client gets any running node, and sees that node's errors. */
const ELECTION_WAIT_MS = 3_000;
const POLL_MS = 20;

export async function findLeader(nodes: readonly NodeProcess[]): Promise<NodeProcess | null> {
  const running = nodes.filter((node) => node.isRunning);
  const leads = await Promise.all(running.map(({ port }) => probePrimary({ host: HOST, port })));
  return running.find((node, at) => leads[at] && node.isRunning) ?? null;
}

export class LeaderProxy {
  readonly #nodes: readonly NodeProcess[];
  readonly #nodeByClient = new Map<Socket, NodeProcess>();
  /** Clients that connect at the same time share one search. */
  #search: Promise<NodeProcess | undefined> | null = null;

  constructor(listener: Server, nodes: readonly NodeProcess[]) {
    this.#nodes = nodes;
    listener.on('connection', (client) => void this.#accept(client));
  }

  /** Makes the clients of a node reconnect. A paused node cannot close its own connections. */
  disconnect(node: NodeProcess): void {
    for (const [client, target] of this.#nodeByClient) if (target === node) client.destroy();
  }

  async #accept(client: Socket): Promise<void> {
    client.on('error', () => {});
    client.setNoDelay();
    // A client that has closed its sending side still gets its replies.
    client.allowHalfOpen = true;
    this.#search ??= this.#chooseNode().finally(() => (this.#search = null));
    const node = await this.#search;
    if (node === undefined || client.destroyed) {
      client.destroy();
      return;
    }
    const upstream = connect({ host: HOST, port: node.port, noDelay: true });
    this.#nodeByClient.set(client, node);
    upstream.on('error', () => {});
    upstream.once('close', () => client.destroySoon());
    client.once('close', () => {
      this.#nodeByClient.delete(client);
      upstream.destroy();
    });
    client.pipe(upstream).pipe(client);
  }

  async #chooseNode(): Promise<NodeProcess | undefined> {
    const deadline = performance.now() + ELECTION_WAIT_MS;
    while (performance.now() < deadline) {
      const leader = await findLeader(this.#nodes);
      if (leader !== null) return leader;
      await pause(POLL_MS);
    }
    return this.#nodes.find((node) => node.isRunning);
  }
}
