// `npm run bench -- --only lists`: a mail node with 10,000 stored logins, 1,000 domains and a
// million suppressions, beside a node that has one login and one key in files, and no lists.
// `--only lists/PART` selects one of PARTS.

import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { type DomainKey, generateDkimKey } from '../../../src/mail/lists/domain-record.js';
import { loginWithoutPassword, withPassword } from '../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../src/mail/lists/sealing.js';
import { DnsServer } from '../../harness/dns-server.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { authUser } from '../../harness/smtp-user.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { CountingSink } from './counting-sink.js';
import { atMost, type Bench, type Figure } from './figure.js';
import { LatencyProbe } from './latency-probe.js';
import { measureRelay, prepareNode, type Relay } from './relay.js';
import { cpuMs, measureInTurn, selectParts } from './replicated-pair.js';
import { startHeliosCluster, stopTargets, type Target } from './targets.js';

const SECRET = 'the-secret-of-this-benchmark-0123456789';
const LOGINS = 10_000;
const DOMAINS = 1_000;
const SUPPRESSIONS = 1_000_000;
const IDLE_SECONDS = 6;

const SUPPRESSIONS_KEY = 'helios:mail:{cluster}:lists:suppressions';
const DOMAINS_OF_RECIPIENTS = 1_000;
const PARTS = { cpu: nodeCosts, stalls: commandStalls };

export async function* mailLists({ rounds, part }: Bench): AsyncGenerator<Figure> {
  const key: DomainKey = { ...(await generateDkimKey(Date.now())), state: 'active' };
  for (const measure of selectParts(PARTS, part)) {
    const store = await startHeliosCluster('every');
    await fillRecords(store, key);
    yield* measure(store, key, rounds);
    await stopTargets();
  }
}

function commandStalls(store: Target): AsyncGenerator<Figure> {
  const addresses = Array.from(
    { length: SUPPRESSIONS },
    (_, at) => `user${at}@d${at % DOMAINS_OF_RECIPIENTS}.test`,
  );
  return stalls(store, [
    ['suppressions', 'import', writeFile(store, 'suppressions.txt', addresses.join('\n'))],
    ['suppressions', 'export'],
    ['logins'],
    ['domains'],
    ['suppressions', 'remove', '--all'],
  ]);
}

/** Much faster than an import. Waits for the snapshots that it causes. */
async function fillSuppressions({ port, ports }: Target): Promise<void> {
  const store = await connectStore(`valkey://127.0.0.1:${port}`, { commandTimeoutMs: 60_000 });
  for (let domain = 0; domain < DOMAINS_OF_RECIPIENTS; domain += 1) {
    const members = Array.from({ length: SUPPRESSIONS / DOMAINS_OF_RECIPIENTS }, (_, at) => [
      0,
      `d${domain}.test user${at}\t\t${Date.now()}\timport\t`,
    ]);
    await store.command('zadd', SUPPRESSIONS_KEY, ...members.flat());
  }
  store.close();
  for (const member of ports) {
    await eventually(
      'the snapshot is written',
      async () => (await ask(member, 'INFO persistence')).includes('rdb_bgsave_in_progress:0'),
      180_000,
    );
  }
}

function writeFile({ daemons }: Target, name: string, text: string): string {
  const path = join(dirname(daemons[0]!.logFile), name);
  writeFileSync(path, text);
  return path;
}

async function fillRecords({ port }: Target, key: DomainKey): Promise<void> {
  const store = await connectStore(`valkey://127.0.0.1:${port}`, { commandTimeoutMs: 60_000 });
  const sealed = new SealedStore(store, 'helios:mail:', new Sealer([SECRET]));
  const add = async (at: number): Promise<void> => {
    const login = withPassword(loginWithoutPassword(`app${at}`), 'pw', Date.now());
    await sealed.update('login', login.name, () => login);
    const name = at === 0 ? 'example.org' : `d${at}.example`;
    if (at < DOMAINS) await sealed.update('domain', name, () => ({ name, keys: [key] }));
  };
  for (let from = 0; from < LOGINS; from += 100) {
    await Promise.all(Array.from({ length: 100 }, (_, at) => add(from + at)));
  }
  store.close();
}

async function* stalls({ port }: Target, commands: readonly string[][]): AsyncGenerator<Figure> {
  const probe = new LatencyProbe(port);
  const goal = { text: '<= 50', met: (ours: number) => ours <= 50 };
  try {
    await probe.longestWait();
    await sleep(5_000);
    const base = await probe.longestWait();
    for (const words of commands) {
      const args = [join(REPOSITORY, 'bin/helios-cli'), '-p', String(port), 'smtp', ...words];
      const options = { env: { LISTS_SECRET: SECRET }, msMax: 600_000 };
      const startedAt = performance.now();
      const { code, output } = await run('sh', ['-c', '"$@" >/dev/null', 'sh', ...args], options);
      if (code !== 0) throw new Error(`${words.join(' ')}: ${output}`);
      const seconds = Math.round((performance.now() - startedAt) / 1000);
      const what = `longest other write, ${words.slice(0, 2).join(' ')} (${seconds} s) / idle`;
      yield { what, unit: 'ms', ours: await probe.longestWait(), base, goal };
    }
  } finally {
    await probe.stop();
  }
}

async function* nodeCosts(store: Target, key: DomainKey, rounds: number): AsyncGenerator<Figure> {
  await fillSuppressions(store);
  const sink = new CountingSink();
  const dns = await DnsServer.start({});
  const nextHop = { host: `127.0.0.1:${await sink.listen()}`, dns: [dns.address] };
  const relays: Relay[] = [];
  const start = async (namespace: string, users: string[], sections: object): Promise<Relay> => {
    const node = await prepareNode(store, {
      store: { url: `valkey://127.0.0.1:${store.port}`, command_timeout: '30s', namespace },
      smtp: { auth: { allow_without_tls: true, users } },
      next_hop: nextHop,
      ...sections,
    });
    relays.push({ store, node, login: `AUTH PLAIN ${btoa('\0app0\0pw')}` });
    await node.start();
    return relays.at(-1)!;
  };
  try {
    const dkim = { keys: [`example.org:s:${writeFile(store, 'dkim.pem', key.privateKey)}`] };
    const sides = {
      ours: await start('helios:mail:', [], {
        lists: { secret: SECRET },
        suppressions: { enabled: true },
      }),
      base: await start('files:', [authUser('app0', 'pw')], { dkim }),
    };
    const busy = await measureInTurn(sides, rounds, async (side) => {
      const cost = await measureRelay(side, sink, { bytes: 10_240, messages: 1_000 });
      return { ...cost, totalMs: cost.storeMs + cost.nodeMs };
    });
    yield {
      what: 'CPU time per 10 KB message, lists / files',
      unit: 'ms',
      ...busy('totalMs'),
      goal: atMost(1.1),
    };
    yield { what: '  store', unit: 'ms', ...busy('storeMs') };
    yield { what: '  SMTP node', unit: 'ms', ...busy('nodeMs') };
    const idle = await measureInTurn(sides, rounds, async ({ node }) => {
      const before = cpuMs([node]);
      await sleep(IDLE_SECONDS * 1_000);
      return { ms: (cpuMs([node]) - before) / IDLE_SECONDS };
    });
    yield {
      what: 'CPU time per second of an idle node',
      unit: 'ms',
      ...idle('ms'),
      goal: atMost(1),
    };
  } finally {
    await Promise.all(relays.map(({ node }) => node.kill()));
    sink.close();
    dns.close();
  }
}
