// `npm run bench -- --only mail`: the fixed costs of a mail node, beside those of version 0.4.0 on
// the same store. `--only mail/PART` selects one of PARTS.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { largeMessage, SmtpClient, sendOne } from '../../e2e/smtp/client.js';
import { refuse, startSink } from '../../e2e/smtp/next-hop.js';
import { certificate } from '../../harness/certificates.js';
import { BUILD_UNDER_TEST, type Daemon } from '../../harness/daemon.js';
import { builtRelease } from '../../harness/releases.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { serveSmtp } from '../../harness/smtp-server.js';
import { eventually } from '../../harness/waiting.js';
import { atMost, type Bench, type Figure, type Goal, median, medianPair } from './figure.js';
import { prepareNode } from './relay.js';
import { cpuMs, selectParts } from './replicated-pair.js';
import { startHeliosCluster, type Target } from './targets.js';

interface Setup {
  readonly store: Target;
  /** Starts a mail node with these sections of its configuration. */
  readonly start: (sections: object) => Promise<Daemon>;
}

interface Part extends Pick<Figure, 'what' | 'unit' | 'goal'> {
  readonly measure: (setup: Setup) => Promise<number>;
}

const PARTS: Readonly<Record<string, Part>> = {
  idle: {
    what: 'fsyncs of three store nodes for an idle mail node',
    unit: '/s',
    goal: atMost(0.5),
    measure: idleFsyncs,
  },
  deferral: {
    what: 'log per deferral of a 60 KB message, after the first',
    unit: 'B',
    goal: below(4_096),
    measure: deferralBytes,
  },
  greeting: {
    what: 'wait for the greeting, from mynetworks',
    unit: 'ms',
    goal: below(10),
    measure: greetingMs,
  },
  tls: {
    what: 'CPU time per connection with tls_ca / without',
    unit: 'x',
    goal: below(1.2),
    measure: tlsCaFactor,
  },
};
const IDLE_SECONDS = 20;
const DEFERRALS = 50;
const CONNECTIONS = 30;

function below(limit: number): Goal {
  return { text: `< ${limit}`, met: (ours) => ours < limit };
}

export async function* mailCosts({ rounds, part }: Bench): AsyncGenerator<Figure> {
  const released = builtRelease('0.4.0');
  const store = await startHeliosCluster('every');
  for (const { measure, ...figure } of selectParts(PARTS, part)) {
    const ours: number[] = [];
    const base: number[] = [];
    for (let round = 0; round < rounds; round += 1) {
      ours.push(await measureVersion(store, BUILD_UNDER_TEST, measure));
      base.push(await measureVersion(store, released, measure));
    }
    yield { ...figure, ...medianPair(ours, base) };
  }
}

async function measureVersion(
  store: Target,
  checkout: string,
  measure: Part['measure'],
): Promise<number> {
  let node: Daemon | undefined;
  const start = async (sections: object): Promise<Daemon> => {
    await node?.kill();
    await ask(store.port, 'FLUSHALL');
    node = await prepareNode(store, sections, checkout);
    await node.start();
    return node;
  };
  return measure({ store, start }).finally(() => node?.kill());
}

async function infoNumber(port: number, field: string): Promise<number> {
  return Number((await infoAt(port, 'everything'))[field]);
}

async function idleFsyncs({ store, start }: Setup): Promise<number> {
  const fsyncs = async (): Promise<number> => {
    const counts = await Promise.all(
      store.ports.map((port) => infoNumber(port, 'raft_fsync_usec_count')),
    );
    return counts.reduce((sum, count) => sum + count);
  };
  await start({});
  await sleep(1_000);
  const before = await fsyncs();
  await sleep(IDLE_SECONDS * 1_000);
  return ((await fsyncs()) - before) / IDLE_SECONDS;
}

/** Includes everything else that the node logs meanwhile, such as leases and heartbeats. */
async function deferralBytes({ store, start }: Setup): Promise<number> {
  const sizes: number[] = [];
  const sink = await startSink({
    async rcpt() {
      // An attempt may send RCPT twice, so the queue's own count of deferrals is the index.
      const count = await ask(store.port, 'HGET helios:mail:{q}:counts nacked');
      sizes[Number(count)] ??= await infoNumber(store.port, 'aof_current_size');
      refuse(450, '4.2.0 Greylisted');
    },
  });
  try {
    const node = await start({
      next_hop: { host: `127.0.0.1:${sink.port}` },
      queue: { retry_schedule: '10ms,...' },
    });
    await sendOne(node.port, { body: largeMessage(60_000) });
    await eventually(
      'the message is deferred repeatedly',
      () => sizes.length > DEFERRALS + 2,
      120_000,
    );
    return (sizes[DEFERRALS + 2]! - sizes[2]!) / DEFERRALS;
  } finally {
    await sink.close();
  }
}

async function greetingMs({ start }: Setup): Promise<number> {
  const { port } = await start({});
  const waits: number[] = [];
  while (waits.length < CONNECTIONS) {
    const startedAt = performance.now();
    const client = SmtpClient.open(port);
    if (!(await client.reply()).startsWith('220 ')) throw new Error('the node did not greet');
    waits.push(performance.now() - startedAt);
    client.end();
  }
  return median(waits);
}

async function tlsCaFactor({ store, start }: Setup): Promise<number> {
  const files = certificate(dirname(store.daemons[0]!.logFile), 'localhost');
  let received = 0;
  const server = await serveSmtp({
    cert: readFileSync(files.cert),
    key: readFileSync(files.key),
    onData(stream, { secure }, done) {
      if (secure) received += 1;
      stream.resume().on('end', () => done());
    },
  });
  const host = `127.0.0.1:${server.port}`;
  const limits = [{ mx: '127.0.0.1', messages_per_connection: 1 }];
  const relay = async (node: Daemon): Promise<number> => {
    const before = cpuMs([node]);
    const expected = received + CONNECTIONS;
    await Promise.all(Array.from({ length: CONNECTIONS }, () => sendOne(node.port)));
    await eventually('all messages arrive over TLS', () => received >= expected, 120_000);
    return cpuMs([node]) - before;
  };
  const warmCost = async (settings: object): Promise<number> => {
    const node = await start({ next_hop: { host, limits, ...settings } });
    await relay(node);
    return (await relay(node)) + (await relay(node));
  };
  try {
    return (await warmCost({ tls_ca: files.cert })) / (await warmCost({}));
  } finally {
    await server.close();
  }
}
