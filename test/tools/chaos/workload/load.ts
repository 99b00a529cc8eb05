// The workers. Each has one connection to one node, does one step after another, and reconnects
// when the connection breaks. Half of them use ioredis, half raw sockets.

import { Rng } from '../../../../src/store/base/rng.js';
import { RespClient } from '../../../harness/resp-client.js';
import { sleep } from '../../../harness/waiting.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import { IoredisSession, type Session } from '../cluster/ioredis-session.js';
import { appends, type Family, families } from './families.js';
import type { KeyGroups } from './key-groups.js';
import { perform, performTransaction, performWatch, type WorkerContext } from './performer.js';
import type { Recorder } from './recorder.js';

export interface LoadOptions {
  readonly recorder: Recorder;
  readonly groups: KeyGroups;
  readonly seed: number;
  readonly workersPerNode: number;
  /** Longest pause of a worker between two steps, ms. */
  readonly pauseMs: number;
  /** A reply that takes longer counts as missing. */
  readonly timeoutMs: number;
}

const WEIGHTED_FAMILIES: readonly Family[] = families.flatMap((family) =>
  Array.from({ length: family.weight }, () => family),
);
const RECONNECT_MS = 50;

export class Load {
  readonly #options: LoadOptions;
  readonly #loops: Promise<void>[] = [];
  readonly #left = new Set<ChaosNode>();
  #running = true;

  constructor(options: LoadOptions, nodes: readonly ChaosNode[]) {
    this.#options = options;
    for (const node of nodes) this.join(node);
  }

  /** Adds workers for one more node. */
  join(node: ChaosNode): void {
    for (let i = 0; i < this.#options.workersPerNode; i++) {
      this.#loops.push(this.#work(node, this.#loops.length));
    }
  }

  /** Ends the workers of a node. */
  leave(node: ChaosNode): void {
    this.#left.add(node);
  }

  /** Resolves when the last operation is finished. */
  async stop(): Promise<void> {
    this.#running = false;
    await Promise.all(this.#loops);
  }

  async #work(node: ChaosNode, worker: number): Promise<void> {
    const { seed, pauseMs, timeoutMs } = this.#options;
    const rng = new Rng(seed * 1000 + worker);
    const Client = worker % 2 === 0 ? RespClient : IoredisSession;
    let session: Session | null = null;
    while (this.#running && !this.#left.has(node)) {
      try {
        session ??= await Client.connect(node.host, node.port, timeoutMs);
      } catch {
        await sleep(RECONNECT_MS);
        continue;
      }
      await this.#step(node, worker, rng, session);
      if (!session.usable) {
        session.close();
        session = null;
      }
      if (pauseMs > 0) await sleep(rng.below(pauseMs + 1));
    }
    session?.close();
  }

  async #step(node: ChaosNode, worker: number, rng: Rng, session: Session): Promise<void> {
    const { recorder, groups } = this.#options;
    const family = WEIGHTED_FAMILIES[rng.below(WEIGHTED_FAMILIES.length)]!;
    const keys = groups.keysFor(family, rng);
    const step = family.next(rng, keys, () => `${family.name}${worker}.${recorder.unique()}`);
    const isTransaction = family === appends;
    const context: WorkerContext = {
      worker,
      node: node.id,
      session,
      recorder,
      isTransaction,
      settled: false,
    };
    if (step.kind === 'transaction') await performTransaction(context, step.commands);
    else if (step.kind === 'watch') await performWatch(context, step.key, step.commands);
    else await Promise.all(step.commands.map((command) => perform(context, command)));
  }
}
