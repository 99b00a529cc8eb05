// `npm run tool -- one-address`: programs of mail servers work behind HAProxy while the node that
// they use, the leader, is killed. They run without a network of the machine.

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
import { type BoxedWork, type Place, runBoxed } from '../chaos/boxed-program.js';
import { type MailProgram, PROGRAMS, type Work } from './programs.js';

interface Options {
  readonly only: string;
  readonly keep: boolean;
}

const FRONT = 6370;
const PASSWORD = 'long-password-of-the-store';
const PIECES_BEFORE = 10;
const PIECES_AFTER = 30;

class Trial implements BoxedWork {
  readonly #options: Options;
  readonly #place: Place;
  #cluster: Cluster | null = null;
  #faults = 0;

  constructor(options: Options, place: Place) {
    this.#options = options;
    this.#place = place;
  }

  async execute(): Promise<number> {
    const { directory, network } = this.#place;
    if (!network.cuttable || spawnSync('haproxy', ['-v']).status !== 0) {
      console.log('skipped: it needs haproxy and network namespaces');
      return 0;
    }
    await DnsServer.start({}, { host: '127.0.0.1', port: 53 });
    writeFileSync(join(directory, 'resolv.conf'), 'nameserver 127.0.0.1\n');
    await run('mount', ['--bind', join(directory, 'resolv.conf'), '/etc/resolv.conf']);
    this.#cluster = await Cluster.start(3);
    const client = await RespClient.connect('127.0.0.1', this.#cluster.ports[0]!, 10_000);
    await client.call(['CONFIG', 'SET', 'requirepass', PASSWORD]);
    client.close();
    for (const program of PROGRAMS) {
      if (program.name.toLowerCase().includes(this.#options.only)) await this.#try(program);
    }
    await this.stop();
    return this.#faults > 0 ? 1 : 0;
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
    this.#cluster = null;
  }

  async #try(program: MailProgram): Promise<void> {
    const { name, needs, marker } = program;
    if (spawnSync('sh', ['-c', needs]).status !== 0) {
      console.log(`skip  ${name}: it is not installed`);
      return;
    }
    const directory = join(this.#place.directory, name);
    mkdirSync(directory);
    const leader = await this.#leader();
    const balancer = await this.#balance(directory, leader);
    const page = blockWith('docs/use/load-balancer.md', marker);
    const settings = page.replaceAll('PASSWORD', PASSWORD);
    try {
      const work = await program.start({ directory, settings });
      const before = await failuresOf(work, 0, PIECES_BEFORE);
      await leader.kill();
      const after = await failuresOf(work, PIECES_BEFORE, PIECES_AFTER);
      this.#report(name, before, after);
    } catch (error) {
      this.#faults += 1;
      const { message, cause } = error as Error;
      console.log(`WRONG ${name}: ${message} ${String(cause ?? '')}`);
    }
    balancer.kill('SIGKILL');
    await leader.start();
  }

  /** Good if all worked before, and nothing was wrong in the end. */
  #report(name: string, before: readonly Failure[], after: readonly Failure[]): void {
    const last = after.at(-1)?.number ?? 0;
    const isGood = before.length === 0 && last < PIECES_BEFORE + PIECES_AFTER / 2;
    if (!isGood) this.#faults += 1;
    const reasons = [...new Set([...before, ...after].map(({ reason }) => reason))];
    const text = `${after.length} of ${PIECES_AFTER} failed after the kill`;
    console.log(`${isGood ? 'ok   ' : 'WRONG'} ${name}: ${text} ${reasons.join('; ')}`);
  }

  /** The password keeps Cluster.leader from asking. */
  #leader(): Promise<Daemon> {
    return eventually('one leads, and all are ready', async () => {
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
  async #balance(directory: string, leader: Daemon): Promise<ChildProcess> {
    const others = this.#cluster!.others(leader);
    const ports = [leader, ...others].map(({ port }) => port);
    const file = join(directory, 'haproxy.cfg');
    const text = balancerConfig(FRONT, ports).replace('balance leastconn', 'balance first');
    writeFileSync(file, text);
    const balancer = spawn('haproxy', ['-db', '-f', file], { stdio: 'ignore' });
    await eventually('HAProxy answers', async () => {
      const client = await RespClient.connect('127.0.0.1', FRONT, 10_000);
      const reply = await client.call(['RAFT.READY']);
      client.close();
      return reply === 'OK';
    });
    return balancer;
  }
}

interface Failure {
  readonly number: number;
  readonly reason: string;
}

async function failuresOf(work: Work, from: number, count: number): Promise<Failure[]> {
  const failures: Failure[] = [];
  for (let number = from; number < from + count; number++) {
    const reason = await work(number).catch(String);
    if (reason !== '') failures.push({ number, reason });
    await sleep(100);
  }
  return failures;
}

await runBoxed<Options>({
  file: fileURLToPath(import.meta.url),
  usage: 'npm run tool -- one-address [--only NAME] [--keep]',
  parse(args) {
    const at = args.indexOf('--only');
    const only = at < 0 ? '' : (args[at + 1] ?? '').toLowerCase();
    return { only, keep: args.includes('--keep') };
  },
  argumentsOf: (_options, args) => args,
  title: () => 'Programs of mail servers behind HAProxy, while the leader is killed',
  work: (options, place) => new Trial(options, place),
});
