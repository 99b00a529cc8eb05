// `npm run tool -- kubernetes`: the manifests of examples/kubernetes with real processes. Keys are
// written and mail is sent while pods are updated, evicted and killed. Nothing acknowledged may be
// missing.

import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { sendOne } from '../../e2e/smtp/client.js';
import { type Sink, startSink } from '../../e2e/smtp/next-hop.js';
import { fieldsOf, passwordAt, RespClient } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { type IsolatedRun, type RunEnvironment, runIsolated } from '../chaos/isolated-program.js';
import { Emulator } from './emulator.js';
import { manifestsOf } from './manifests.js';
import type { Pod } from './pod.js';

interface Options {
  readonly keep: boolean;
}

/** This process's address on the pod network bridge. */
const BRIDGE_ADDRESS = '10.77.0.254';
const MAILBOXES = 'mailboxes.example.org';
const REPLY_MS_MAX = 10_000;

class Run implements IsolatedRun {
  readonly #environment: RunEnvironment;
  #failures = 0;
  #isOver = false;

  constructor(environment: RunEnvironment) {
    this.#environment = environment;
  }

  async execute(): Promise<number> {
    const { directory, network } = this.#environment;
    if (!network.cuttable) {
      console.log('skipped: it needs network namespaces');
      return 0;
    }
    mkdirSync(directory, { recursive: true });
    const sink = await startSink({ at: { host: BRIDGE_ADDRESS, port: 25 } });
    const emulator = await Emulator.start({
      directory,
      network,
      address: BRIDGE_ADDRESS,
      names: { [MAILBOXES]: { addresses: [BRIDGE_ADDRESS] } },
      manifests: [...manifestsOf('store.yaml'), ...manifestsOf('mail.yaml')],
      secret: { password: passwordAt(BRIDGE_ADDRESS)!, 'cluster-secret': 'a secret of this run' },
    });
    await emulator.create(emulator.workload('helios'));
    this.#report(true, 'three nodes find each other by name, and are ready');
    await emulator.create(emulator.workload('helios-smtp'));
    this.#report(true, 'mail nodes find the store by its SRV records');

    const keys = this.#write(emulator);
    const mail = this.#send(emulator);
    const graceful = await emulator.update('helios');
    this.#report(graceful, 'a rolling update of the store: each node shuts down gracefully');
    await this.#evictLeader(emulator);
    await this.#crashLeader(emulator);
    this.#report(await emulator.update('helios-smtp'), 'a rolling update of the mail nodes');
    this.#isOver = true;
    await this.#check(emulator, await keys);
    await this.#checkMail(sink, await mail);
    return this.#failures > 0 ? 1 : 0;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
  }

  #report(isGood: boolean, text: string): void {
    console.log(`${isGood ? 'ok   ' : 'WRONG'} ${text}`);
    if (!isGood) this.#failures += 1;
  }

  async #leader(emulator: Emulator): Promise<Pod> {
    return eventually('a leader is elected', async () => {
      for (const pod of emulator.readyOf('helios')) {
        const client = await RespClient.connect(pod.plan.address, 6379, REPLY_MS_MAX);
        const info = fieldsOf(String(await client.call(['INFO', 'raft'])));
        client.close();
        if (info.raft_state === 'Leader') return pod;
      }
      return null;
    });
  }

  async #evictLeader(emulator: Emulator): Promise<void> {
    const leader = await this.#leader(emulator);
    const isGraceful = await emulator.replace(leader);
    await emulator.allReady('helios');
    this.#report(isGraceful, `${leader.plan.name}, which led, was evicted and is back elsewhere`);
  }

  async #crashLeader(emulator: Emulator): Promise<void> {
    const leader = await this.#leader(emulator);
    leader.crash();
    await eventually('the killed pod is no longer ready', () => !leader.isReady);
    await emulator.allReady('helios');
    const others = emulator.podsOf('helios').filter((pod) => pod !== leader && pod.restarts > 0);
    this.#report(others.length === 0, `${leader.plan.name}, which led, was killed and is back`);
  }

  /**
   * Appends numbers to a list through any ready pod, as the helios-redis Service would route them.
   */
  async #write(
    emulator: Emulator,
  ): Promise<{ acknowledged: number[]; longest: number; lost: number }> {
    const acknowledged: number[] = [];
    let client: RespClient | null = null;
    let longest = 0;
    let lost = 0;
    let last = performance.now();
    for (let next = 0; !this.#isOver; next++) {
      try {
        if (client?.usable !== true) {
          const ready = emulator.readyOf('helios');
          const { address } = ready[next % ready.length]!.plan;
          client = await RespClient.connect(address, 6379, REPLY_MS_MAX);
        }
        await client.call(['RPUSH', 'numbers', String(next)]);
        acknowledged.push(next);
        longest = Math.max(longest, performance.now() - last);
        last = performance.now();
      } catch {
        lost += 1;
        client?.close();
      }
      await sleep(5);
    }
    client?.close();
    return { acknowledged, longest, lost };
  }

  async #check(
    emulator: Emulator,
    { acknowledged, longest, lost }: { acknowledged: number[]; longest: number; lost: number },
  ): Promise<void> {
    const { address } = emulator.readyOf('helios')[0]!.plan;
    const client = await RespClient.connect(address, 6379, REPLY_MS_MAX);
    const kept = (await client.call(['LRANGE', 'numbers', '0', '-1'])) as readonly string[];
    client.close();
    const missing = acknowledged.filter((number) => !kept.includes(String(number)));
    const twice = kept.length - new Set(kept).size;
    const facts = `${lost} without an answer, longest pause ${Math.round(longest)} ms`;
    const isGood = acknowledged.length > 0 && missing.length === 0 && twice === 0;
    this.#report(isGood, `${acknowledged.length} writes: ${missing.length} missing; ${facts}`);
  }

  /** Sends mail until the run ends. Returns the recipients of the accepted messages. */
  async #send(emulator: Emulator): Promise<string[]> {
    const accepted: string[] = [];
    for (let next = 0; !this.#isOver; next++) {
      const ready = emulator.readyOf('helios-smtp');
      const to = `user${next}@example.org`;
      const host = ready[next % ready.length]?.plan.address ?? '';
      const reply = await sendOne(2525, { host, to: [to] }).catch(String);
      if (reply.startsWith('250')) accepted.push(to);
      await sleep(100);
    }
    return accepted;
  }

  async #checkMail(sink: Sink, accepted: readonly string[]): Promise<void> {
    const arrived = (): string[] => sink.received.flatMap(({ to }) => to);
    const missing = (): string[] => accepted.filter((to) => !arrived().includes(to));
    await eventually('all mail has arrived', () => missing().length === 0).catch(() => {});
    const isGood = accepted.length > 0 && missing().length === 0;
    this.#report(isGood, `${accepted.length} messages accepted: ${missing().length} missing`);
  }
}

await runIsolated<Options>({
  file: fileURLToPath(import.meta.url),
  usage: 'npm run tool -- kubernetes [--keep]',
  parse: (args) => ({ keep: args.includes('--keep') }),
  argumentsOf: (_options, args) => args,
  title: () => 'Kubernetes, emulated with the manifests of examples/kubernetes',
  work: (_options, environment) => new Run(environment),
});
