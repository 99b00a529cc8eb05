// `npm run tool -- one-address`: runs real applications behind HAProxy while the leader is killed.
// They run in a private network namespace, so they cannot reach other hosts.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { blockWith } from '../../harness/manual.js';
import { run } from '../../harness/programs.js';
import { RespClient } from '../../harness/resp-client.js';
import { balancerConfig } from '../../harness/store-balancer.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { type IsolatedRun, type RunEnvironment, runIsolated } from '../chaos/isolated-program.js';
import type { Application, Operation } from './application.js';
import { APPLICATIONS } from './programs.js';

interface Options {
  readonly only: string;
  readonly keep: boolean;
  readonly reportPrimary: boolean;
}

const BALANCER_PORT = 6370;
const PASSWORD = 'long-password-of-the-store';
const OPERATIONS_BEFORE = 10;
const OPERATIONS_AFTER = 30;

class Drill implements IsolatedRun {
  readonly #options: Options;
  readonly #environment: RunEnvironment;
  #cluster: Cluster | null = null;
  #failures = 0;

  constructor(options: Options, environment: RunEnvironment) {
    this.#options = options;
    this.#environment = environment;
  }

  async execute(): Promise<number> {
    const { directory, network } = this.#environment;
    if (!network.cuttable || spawnSync('haproxy', ['-v']).status !== 0) {
      console.log('skipped: it needs haproxy and network namespaces');
      return 0;
    }
    await DnsServer.start({}, { host: '127.0.0.1', port: 53 });
    writeFileSync(join(directory, 'resolv.conf'), 'nameserver 127.0.0.1\n');
    await run('mount', ['--bind', join(directory, 'resolv.conf'), '/etc/resolv.conf']);
    this.#cluster = await Cluster.start(3, this.#options.reportPrimary ? ['-report-primary'] : []);
    const client = await RespClient.connect('127.0.0.1', this.#cluster.ports[0]!, 10_000);
    await client.call(['CONFIG', 'SET', 'requirepass', PASSWORD]);
    client.close();
    for (const program of selected(this.#options)) await this.#testApplication(program);
    await this.stop();
    return this.#failures > 0 ? 1 : 0;
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
    this.#cluster = null;
  }

  async #testApplication(program: Application): Promise<void> {
    const { name, marker } = program;
    if (!isInstalled(program)) {
      console.log(`skip  ${name}: it is not installed`);
      return;
    }
    const directory = join(this.#environment.directory, name);
    mkdirSync(directory);
    const leader = await this.#leader();
    const balancer = await this.#startBalancer(directory, leader);
    const page = blockWith('docs/use/load-balancer.md', marker);
    const settings = page.replaceAll('PASSWORD', PASSWORD);
    try {
      const setup = { directory, settings, store };
      const work = await program.start(setup);
      const before = await failuresOf(work, 0, OPERATIONS_BEFORE);
      await leader.kill();
      const after = await failuresOf(work, OPERATIONS_BEFORE, OPERATIONS_AFTER);
      this.#report(name, before, after);
      if (program.verify) console.log(`ok    ${name}: ${await program.verify(setup)}`);
    } catch (error) {
      this.#failures += 1;
      const { message, cause } = error as Error;
      console.log(`WRONG ${name}: ${message} ${String(cause ?? '')}`);
    }
    balancer.kill('SIGKILL');
    await leader.kill();
    await leader.start();
  }

  /** Passes if nothing failed before the kill, and the application recovered soon after it. */
  #report(name: string, before: readonly Failure[], after: readonly Failure[]): void {
    const last = after.at(-1)?.number ?? 0;
    const isGood = before.length === 0 && last < OPERATIONS_BEFORE + OPERATIONS_AFTER / 2;
    if (!isGood) this.#failures += 1;
    const reasons = [...new Set([...before, ...after].map(({ reason }) => reason))];
    const text = `${after.length} of ${OPERATIONS_AFTER} failed after the kill`;
    console.log(`${isGood ? 'ok   ' : 'WRONG'} ${name}: ${text} ${reasons.join('; ')}`);
  }

  /** Replaces Cluster.leader, which cannot authenticate. */
  #leader(): Promise<Daemon> {
    return eventually('all nodes are ready and have a leader', async () => {
      let leader: Daemon | null = null;
      for (const daemon of this.#cluster!.daemons) {
        const client = await RespClient.connect('127.0.0.1', daemon.port, 10_000);
        const ready = await client.call(['RAFT.READY']).catch(String);
        await client.call(['AUTH', PASSWORD]);
        const info = String(await client.call(['INFO', 'raft']));
        client.close();
        if (ready !== 'OK') return null;
        if (info.includes('raft_state:Leader')) leader = daemon;
      }
      return leader;
    });
  }

  /** All connections go to the leader as long as it runs: that is the worst case. */
  async #startBalancer(directory: string, leader: Daemon): Promise<ChildProcess> {
    const others = this.#cluster!.others(leader);
    const ports = [leader, ...others].map(({ port }) => port);
    const file = join(directory, 'haproxy.cfg');
    const text = balancerConfig(BALANCER_PORT, ports).replace('balance leastconn', 'balance first');
    writeFileSync(file, text);
    const balancer = spawn('haproxy', ['-db', '-f', file], { stdio: 'ignore' });
    await eventually('HAProxy answers', async () => {
      const client = await RespClient.connect('127.0.0.1', BALANCER_PORT, 10_000);
      const reply = await client.call(['RAFT.READY']);
      client.close();
      return reply === 'OK';
    });
    return balancer;
  }
}

function selected({ only }: Options): readonly Application[] {
  return APPLICATIONS.filter(({ name }) => name.toLowerCase().includes(only));
}

function isInstalled({ needs }: Application): boolean {
  return spawnSync('sh', ['-c', needs]).status === 0;
}

async function store(...command: string[]): Promise<string> {
  const client = await RespClient.connect('127.0.0.1', BALANCER_PORT, 30_000);
  try {
    await client.call(['AUTH', PASSWORD]);
    return String((await client.call(command)) ?? '');
  } finally {
    client.close();
  }
}

interface Failure {
  readonly number: number;
  readonly reason: string;
}

async function failuresOf(work: Operation, from: number, count: number): Promise<Failure[]> {
  const failures: Failure[] = [];
  for (let number = from; number < from + count; number++) {
    const reason = await work(number).catch(String);
    if (reason !== '') failures.push({ number, reason });
    await sleep(100);
  }
  return failures;
}

await runIsolated<Options>({
  file: fileURLToPath(import.meta.url),
  usage: 'npm run tool -- one-address [--only NAME] [--report-primary] [--keep]',
  parse(args) {
    const at = args.indexOf('--only');
    const only = at < 0 ? '' : (args[at + 1] ?? '').toLowerCase();
    return {
      only,
      keep: args.includes('--keep'),
      reportPrimary: args.includes('--report-primary'),
    };
  },
  prepare(options) {
    for (const program of selected(options)) if (!isInstalled(program)) program.install?.();
  },
  argumentsOf: (_options, args) => args,
  title: () => 'Applications behind HAProxy, while the leader is killed',
  work: (options, environment) => new Drill(options, environment),
});
