// `npm run bench -- --only relay`: 20 clients send mail through one SMTP node to a smarthost. The
// node's store is Helios or the reference server. `--only relay/PART` selects one of SIZES.

import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { largeMessage, SmtpClient } from '../../e2e/smtp/client.js';
import { BUILD_UNDER_TEST, Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { CountingSink } from './counting-sink.js';
import { atMost, type Bench, type Figure } from './figure.js';
import { cpuMs, measureInTurn, selectParts, startPair } from './replicated-pair.js';
import { stopTargets, type Target } from './targets.js';

interface MessageSize {
  readonly name: string;
  readonly bytes: number;
  /** Per round; a multiple of CLIENTS. */
  readonly messages: number;
  /** The goal for the store's CPU time, relative to the reference server's. */
  readonly storeRatioMax: number;
}

export interface Relay {
  readonly store: Target;
  readonly node: Daemon;
  /** The AUTH command of the clients. */
  readonly login?: string;
}

const SIZES: Readonly<Record<string, MessageSize>> = {
  '10kb': { name: '10 KB', bytes: 10 * 1024, messages: 3_000, storeRatioMax: 3.5 },
  '1mb': { name: '1 MB', bytes: 1024 * 1024, messages: 100, storeRatioMax: 2.5 },
};
const CLIENTS = 20;
const DRAIN_MS_MAX = 120_000;

export async function* relay({ rounds, part }: Bench): AsyncGenerator<Figure> {
  for (const size of selectParts(SIZES, part)) {
    yield* compare(size, rounds);
    await stopTargets();
  }
}

async function* compare(size: MessageSize, rounds: number): AsyncGenerator<Figure> {
  const stores = await startPair();
  const sink = new CountingSink();
  const sinkPort = await sink.listen();
  const nodes: Daemon[] = [];
  const start = async (store: Target): Promise<Relay> => {
    const node = await prepareNode(store, {
      next_hop: { host: `127.0.0.1:${sinkPort}`, dns: ['127.0.0.1:9'] },
    });
    nodes.push(node);
    await node.start();
    return { store, node };
  };
  try {
    const sides = { ours: await start(stores.ours), base: await start(stores.base) };
    const medianOf = await measureInTurn(sides, rounds, (side) => measureRelay(side, sink, size));
    yield { what: `relayed messages of ${size.name}`, unit: '/s', ...medianOf('rate') };
    yield {
      what: '  CPU time per message, store',
      unit: 'ms',
      ...medianOf('storeMs'),
      goal: atMost(size.storeRatioMax),
    };
    yield { what: '  CPU time per message, SMTP node', unit: 'ms', ...medianOf('nodeMs') };
  } finally {
    await Promise.all(nodes.map((node) => node.kill()));
    sink.close();
  }
}

/** A mail node that is not started yet. `sections` are added to its configuration. */
export async function prepareNode(
  store: Pick<Target, 'port' | 'daemons'>,
  sections: object,
  checkout = BUILD_UNDER_TEST,
): Promise<Daemon> {
  const port = await freePort();
  // The node's files are deleted with those of the store.
  const dataDir = join(dirname(store.daemons[0]!.logFile), 'smtp');
  const config = {
    // A stall of the machine must not abort the run.
    store: { url: `valkey://127.0.0.1:${store.port}`, command_timeout: '30s' },
    metrics: { host: '127.0.0.1', port: 0 },
    // The default of 100 connections per minute would refuse the later rounds.
    limits: [{ name: 'ip', of: 'connections', by: 'client', max: 10_000, per: '1m' }],
    ...sections,
    smtp: { host: '127.0.0.1', port, ...(sections as { smtp?: object }).smtp },
  };
  writeFileSync(`${dataDir}.yaml`, JSON.stringify(config));
  return new Daemon(
    { id: 'helios-smtp', port, raftPort: 0, dataDir },
    [`-config=${dataDir}.yaml`],
    {
      command: [join(checkout, 'bin/helios-smtp')],
      printsWhenOpen: 'Ready',
    },
  );
}

export async function measureRelay(
  { store, node, login }: Relay,
  sink: CountingSink,
  { bytes, messages }: Pick<MessageSize, 'bytes' | 'messages'>,
): Promise<{ rate: number; storeMs: number; nodeMs: number }> {
  const storeBefore = cpuMs(store.daemons);
  const nodeBefore = cpuMs([node]);
  const rate = await relayRate(node.port, sink, { bytes, messages }, login);
  return {
    rate,
    storeMs: (cpuMs(store.daemons) - storeBefore) / messages,
    nodeMs: (cpuMs([node]) - nodeBefore) / messages,
  };
}

/** Messages per second, from the first connection to the last delivery. */
export async function relayRate(
  port: number,
  sink: CountingSink,
  { bytes, messages }: Pick<MessageSize, 'bytes' | 'messages'>,
  login?: string,
): Promise<number> {
  const data = `From: ann@example.org\r\n${largeMessage(bytes)}.`;
  const expected = sink.messages + messages;
  const startedAt = performance.now();
  await Promise.all(
    Array.from({ length: CLIENTS }, () => submit(port, data, messages / CLIENTS, login)),
  );
  await eventually('all messages arrive', () => sink.messages >= expected, DRAIN_MS_MAX);
  return (1_000 * messages) / (sink.latestAt - startedAt);
}

async function submit(port: number, data: string, count: number, login?: string): Promise<void> {
  const transaction = ['MAIL FROM:<ann@example.org>', 'RCPT TO:<bob@example.net>', 'DATA', data];
  const client = SmtpClient.open(port);
  try {
    requireSuccess(await client.reply());
    requireSuccess(await client.say('EHLO client.test'));
    if (login !== undefined) requireSuccess(await client.say(login));
    for (let sent = 0; sent < count; sent += 1) {
      for (const line of transaction) requireSuccess(await client.say(line));
    }
  } finally {
    client.end();
  }
}

export function requireSuccess(reply: string): void {
  if (!/^[23]/.test(reply)) throw new Error(`the SMTP node replied: ${reply || 'nothing'}`);
}
