// Starts, heals, compares and stops the nodes of one chaos run.

import { mkdirSync } from 'node:fs';
import { ATLASD } from '../../../harness/daemon.js';
import { digestsOfOneIndex } from '../../../harness/digests.js';
import { freePorts } from '../../../harness/ports.js';
import { eventually } from '../../../harness/waiting.js';
import { ChaosNode, type ChaosNodeSpec } from './chaos-node.js';
import type { Network } from './network.js';

export interface ClusterOptions {
  readonly directory: string;
  readonly network: Network;
  readonly size: number;
  /** Daemon flags for every node. */
  readonly flags: readonly string[];
  /** Starts a daemon; the real program unless a fault needs another. */
  readonly command?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

const PORT = 6379;
const RAFT_PORT = 7000;
/** Long, since the machine may be busy and only correctness is checked. */
const START_MS_MAX = 60_000;

export class ChaosCluster {
  readonly network: Network;
  /** In the order they were made, without removed ones. */
  nodes: ChaosNode[] = [];
  readonly #options: ClusterOptions;
  #made = 0;

  private constructor(options: ClusterOptions) {
    this.#options = options;
    this.network = options.network;
    mkdirSync(options.directory, { recursive: true });
  }

  /** Starts `size` nodes with each other as peers. */
  static async start(options: ClusterOptions): Promise<ChaosCluster> {
    const cluster = new ChaosCluster(options);
    const places: ChaosNodeSpec[] = [];
    for (let i = 0; i < options.size; i++) places.push(await cluster.#place());
    const peers = places.map(({ number, network, raftPort }) => {
      return `node-${number}:${network.addressOf(number)}:${raftPort}`;
    });
    cluster.nodes = places.map((place) => cluster.#node(place, peers.join(',')));
    for (const node of cluster.nodes) node.launch();
    await cluster.leader(START_MS_MAX);
    return cluster;
  }

  /** A node without peers, not started and not in `nodes`: to be added with RAFT.ADDPEER. */
  async newNode(): Promise<ChaosNode> {
    return this.#node(await this.#place(), '');
  }

  get running(): ChaosNode[] {
    return this.nodes.filter((node) => node.running);
  }

  /** Waits for a running leader that a majority of the nodes recognizes. */
  leader(ms = 15_000): Promise<ChaosNode> {
    return this.eventually('a leader with a majority', ms, async () => {
      const named = await this.reportedLeaders();
      for (const node of this.running) {
        const followers = [...named.values()].filter((leader) => leader === node.id).length;
        if (named.get(node.id) === node.id && followers * 2 > this.nodes.length) return node;
      }
      return null;
    });
  }

  /** The leader id reported by each reachable node. */
  async reportedLeaders(): Promise<Map<string, string>> {
    const named = new Map<string, string>();
    const awake = this.running.filter((node) => !node.paused);
    await Promise.all(
      awake.map(async (node) => {
        const info = await node.raftInfo().catch(() => null);
        if (info !== null) named.set(node.id, info.raft_leader ?? '');
      }),
    );
    return named;
  }

  /** Starts and resumes every node, and restores every link. */
  async heal(): Promise<void> {
    await this.network.heal();
    for (const node of this.nodes) {
      node.resume();
      node.launch();
    }
  }

  /** Waits until every node accepts clients and names the same leader. */
  async ready(ms: number): Promise<void> {
    await this.eventually('all nodes name one leader', ms, () => this.isHealthy());
  }

  /** True when every node answers and names the same leader. */
  async isHealthy(): Promise<boolean> {
    const named = await this.reportedLeaders();
    const leaders = new Set(named.values());
    return named.size === this.nodes.length && leaders.size === 1 && !leaders.has('');
  }

  /** DEBUG DIGEST of each node, all taken at the same log index. */
  async digests(ms: number): Promise<Map<string, string>> {
    const digests = await digestsOfOneIndex(this.nodes, ms);
    return new Map(this.nodes.map(({ id }, i) => [id, digests[i]!]));
  }

  /** Like eventually() of the harness, but a failure also describes the nodes and the network. */
  async eventually<T>(
    what: string,
    ms: number,
    check: () => T | Promise<T>,
  ): Promise<Exclude<T, null | false>> {
    try {
      return await eventually(what, check, ms);
    } catch (error) {
      const { message, cause } = error as Error;
      throw new Error(`${message} (${String(cause)})\n${await this.#describe()}`);
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
  }

  /** What each node says, which links are cut, and the open connections. */
  async #describe(): Promise<string> {
    const nodes = this.nodes.map(async (node) => {
      if (!node.running || node.paused) return `${node.id}: ${node.paused ? 'paused' : 'down'}`;
      return `${node.id}: ${JSON.stringify(await node.raftInfo().catch(String))}`;
    });
    return [...(await Promise.all(nodes)), await this.network.describe()].join('\n');
  }

  async #place(): Promise<ChaosNodeSpec> {
    const number = ++this.#made;
    const { network, directory } = this.#options;
    await network.add(number);
    const [port, raftPort] = network.cuttable
      ? [PORT, RAFT_PORT]
      : ((await freePorts(2, network.addressOf(number))) as [number, number]);
    return { number, network, directory, port, raftPort };
  }

  #node(place: ChaosNodeSpec, peers: string): ChaosNode {
    const { flags, command = [ATLASD], env } = this.#options;
    // The secret lets a wiped node rejoin.
    const own = { HELIOS_CLUSTER_SECRET: 'chaos', HELIOS_RAFT_PEERS: peers };
    return new ChaosNode(place, flags, { command, env: { ...env, ...own } });
  }
}
