// `npm run tool -- chaos-blocking`: blocked clients on three nodes. Checks that each node gets a
// fair share of elements, that each element is delivered once even if the leader is killed, and
// that a partitioned node unblocks its clients with an error.

import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { parseInfo } from '../../../../src/base/protocol/info-reply.js';
import { sleep } from '../../../harness/waiting.js';
import { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';
import { type IsolatedRun, type RunEnvironment, runIsolated } from '../isolated-program.js';
import { BlockedClients, type BlockedClientsOptions } from './blocked-clients.js';

interface Options {
  readonly clients: number;
  readonly keep: boolean;
}

const USAGE = `npm run tool -- chaos-blocking [options]
  --clients N    clients that wait while the leader is killed (2000)
  --keep         keep data and logs even if the run passes
Exit code 1 if something is wrong.`;

const SIZE = 3;
const WORKERS_PER_NODE = 10;
const JOBS = 600;
/** The minimum fraction of elements that each node must receive. */
const SHARE_MIN = 0.1;
const WRITE_TIMEOUT_MS = 2000;
const WAIT_MS_MAX = 60_000;

class BlockingRun implements IsolatedRun {
  readonly #options: Options;
  readonly #environment: RunEnvironment;
  #cluster: ChaosCluster | null = null;
  #failures = 0;

  constructor(options: Options, environment: RunEnvironment) {
    this.#options = options;
    this.#environment = environment;
  }

  async execute(): Promise<number> {
    const { directory, network } = this.#environment;
    const flags = [`-write-timeout=${WRITE_TIMEOUT_MS}ms`];
    this.#cluster = await ChaosCluster.start({ directory, network, size: SIZE, flags });
    for (const pause of [0, 2, 10]) await this.#checkFairness(pause);
    await this.#killBeforePushes();
    await this.#killDuringPushes();
    if (network.cuttable) await this.#partitionNode();
    await this.stop();
    return this.#failures > 0 ? 1 : 0;
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
  }

  /** Prints the result of a check, and counts it if it failed. */
  #report(good: boolean, text: string): void {
    console.log(`${good ? 'ok   ' : 'WRONG'} ${text}`);
    if (!good) this.#failures++;
  }

  async #blockClients(options: Omit<BlockedClientsOptions, 'nodes'>): Promise<BlockedClients> {
    const { nodes } = this.#cluster!;
    const blocked = new BlockedClients({ nodes, ...options });
    await this.#cluster!.eventually('all clients wait', WAIT_MS_MAX, async () => {
      const waiting = await Promise.all(nodes.map(waitingAt));
      return waiting.reduce((sum, count) => sum + count, 0) === options.clients;
    });
    return blocked;
  }

  /** Pushes elements one after another at the nodes that run. Returns those acknowledged. */
  async #push(key: string, count: number, pause: number): Promise<string[]> {
    const pushed: string[] = [];
    for (let i = 0; i < count; i++) {
      const { running } = this.#cluster!;
      const done = await running[i % running.length]!.ask('RPUSH', key, `${key}:${i}`).catch(
        () => 0,
      );
      if (done !== 0) pushed.push(`${key}:${i}`);
      if (pause > 0) await sleep(pause);
    }
    return pushed;
  }

  /** Workers that take one job after another. */
  async #checkFairness(pause: number): Promise<void> {
    const clients = SIZE * WORKERS_PER_NODE;
    const key = `jobs:${pause}`;
    const blocked = await this.#blockClients({
      clients,
      command: ['BLPOP', key, '0'],
      once: false,
    });
    const { length } = await this.#push(key, JOBS, pause);
    await this.#cluster!.eventually('all jobs are taken', WAIT_MS_MAX, () => {
      return blocked.elements.length === length;
    });
    await blocked.stop();
    const shares = blocked.shares.map((count) => `${((100 * count) / length).toFixed(0)} %`);
    const least = Math.min(...blocked.shares) / length;
    const leader = (await this.#cluster!.leader()).number;
    const text = `shares of the nodes: ${shares.join(', ')}; the leader is node ${leader}`;
    this.#report(least >= SHARE_MIN, `${text}; one job every ${pause} ms`);
  }

  /** Kills the leader, then pushes one element per blocked client. */
  async #killBeforePushes(): Promise<void> {
    const { clients } = this.#options;
    const cluster = this.#cluster!;
    const blocked = await this.#blockClients({
      clients,
      command: ['BLPOP', 'before', '0'],
      once: true,
    });
    const leader = await cluster.leader();
    await leader.kill();
    const started = performance.now();
    let pushed = 0;
    while (pushed < clients) pushed += (await this.#push('before', clients - pushed, 0)).length;
    await cluster.eventually('every client has an element', WAIT_MS_MAX, () => blocked.left === 0);
    const took = ((performance.now() - started) / 1000).toFixed(1);
    const different = new Set(blocked.elements).size;
    const text = `${different} elements for ${clients} clients, ${blocked.broken} of them at the leader`;
    this.#report(different === clients, `${text} that was killed before; ${took} s`);
    leader.launch();
    await cluster.ready(WAIT_MS_MAX);
  }

  /**
   * The leader is killed while elements are pushed. Replies to its clients may be lost with it:
   * their elements are in the list to which BLMOVE has moved them.
   */
  async #killDuringPushes(): Promise<void> {
    const { clients } = this.#options;
    const cluster = this.#cluster!;
    const command = ['BLMOVE', 'during', 'taken', 'LEFT', 'RIGHT', '0'];
    const blocked = await this.#blockClients({ clients, command, once: false });
    const leader = await cluster.leader();
    const pushing = this.#push('during', clients, 0);
    await sleep(200);
    await leader.kill();
    const pushed = await pushing;
    leader.launch();
    await cluster.ready(WAIT_MS_MAX);
    await cluster.eventually('all elements are taken', WAIT_MS_MAX, async () => {
      return (await leader.ask('LLEN', 'during')) === 0;
    });
    const taken = (await leader.ask('LRANGE', 'taken', '0', '-1')) as string[];
    await cluster.eventually('the replies have come', WAIT_MS_MAX, () => {
      return blocked.elements.length + blocked.broken >= taken.length;
    });
    await blocked.stop();
    const got = new Set(blocked.elements);
    const all = new Set(taken);
    const lost = taken.filter((element) => !got.has(element)).length;
    const good =
      got.size === blocked.elements.length &&
      all.size === taken.length &&
      pushed.every((element) => all.has(element)) &&
      blocked.elements.every((element) => all.has(element)) &&
      lost <= blocked.broken;
    const text = `${taken.length} elements taken once each while the leader was killed`;
    this.#report(good, `${text}; ${lost} replies lost with ${blocked.broken} connections`);
  }

  async #partitionNode(): Promise<void> {
    const { clients } = this.#options;
    const cluster = this.#cluster!;
    const blocked = await this.#blockClients({
      clients,
      command: ['BLPOP', 'cut', '0'],
      once: true,
    });
    const [node, ...others] = cluster.nodes;
    const blockedCount = await waitingAt(node!);
    for (const other of others) {
      cluster.network.setPacketLoss(node!.number, other.number, 1);
      cluster.network.setPacketLoss(other.number, node!.number, 1);
    }
    await cluster.network.apply();
    const started = performance.now();
    await cluster.eventually('the clients are unblocked', WAIT_MS_MAX, () => {
      return blocked.refusals.length >= blockedCount;
    });
    const took = (performance.now() - started) / 1000;
    await blocked.stop();
    await cluster.heal();
    const good = blocked.refusals.every((error) => error.startsWith('UNBLOCKED '));
    this.#report(
      good,
      `a partitioned node unblocked ${blockedCount} clients; ${took.toFixed(1)} s`,
    );
  }
}

/** Number of clients that wait at a node. */
async function waitingAt(node: ChaosNode): Promise<number> {
  return Number(parseInfo(String(await node.ask('INFO', 'clients'))).blocked_clients);
}

function parse(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      clients: { type: 'string', default: '2000' },
      keep: { type: 'boolean', default: false },
    },
  });
  const clients = Number(values.clients);
  if (!(Number.isSafeInteger(clients) && clients >= SIZE && clients <= 10_000)) {
    throw new Error(`--clients takes a number from ${SIZE} to 10000, not ${values.clients}`);
  }
  return { clients, keep: values.keep };
}

await runIsolated({
  file: fileURLToPath(import.meta.url),
  usage: USAGE,
  parse,
  argumentsOf: (_, args) => args,
  title: ({ clients }) => `blocked clients at ${SIZE} nodes, up to ${clients}`,
  work: (options, environment) => new BlockingRun(options, environment),
});
