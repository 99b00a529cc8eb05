// The operations of round-trips.ts, with the number of round trips that each should take.

import { once } from 'node:events';
import { largeMessage, SmtpClient } from '../../e2e/smtp/client.js';
import type { AppClients } from './app-clients.js';
import { CountingSink } from './counting-sink.js';
import { prepareNode, requireSuccess } from './relay.js';
import type { Target } from './targets.js';

export interface TimedOperation {
  /** Runs before each sample, and is not timed. */
  prepare?(): Promise<unknown>;
  run(): Promise<unknown>;
}

export interface RoundTripContext {
  readonly clients: AppClients;
  /** The cluster, with the port of the member under test. */
  readonly store: Target;
  /** Waits for this many round trips, so that earlier work can finish. */
  pause(roundTrips: number): Promise<void>;
}

export interface RoundTripRow {
  readonly what: string;
  readonly target: number;
  start(context: RoundTripContext): Promise<TimedOperation>;
}

interface MailShape {
  readonly bytes: number;
  readonly recipients: number;
}

const SMALL: MailShape = { bytes: 2000, recipients: 1 };
const LARGE: MailShape = { bytes: 1_000_000, recipients: 1 };
/** No limit is ever reached, but each one needs the store. */
const LIMITS = Object.entries({
  connections: 10_000,
  messages: 10_000,
  recipients: 100_000,
  bytes: '10gb',
}).map(([of, max]) => ({ name: of, of, by: 'client', max, per: '1m' }));

export const ROUND_TRIP_ROWS: Readonly<Record<string, RoundTripRow>> = {
  set: commandRow('SET k v'),
  get: commandRow('GET k'),
  'held-lock': commandRow('SET k v NX'),
  'check-and-set': { what: 'WATCH, GET and EXEC', target: 3, start: checkAndSet },
  'push-to-worker': { what: 'LPUSH to a waiting worker', target: 1, start: pushToWorker },
  'bullmq-to-worker': { what: 'BullMQ job to a waiting worker', target: 3, start: jobToWorker },
  'accept-mail': {
    what: 'accept a message, with four limits',
    target: 5,
    start: (context) => acceptance(context, SMALL),
  },
  'accept-20-recipients': {
    what: 'accept a message for 20 pipelined recipients',
    target: 6,
    start: (context) => acceptance(context, { ...SMALL, recipients: 20 }),
  },
  'accept-1-mb': {
    what: 'accept a message of 1 MB',
    target: 8,
    start: (context) => acceptance(context, LARGE),
  },
  'deliver-mail': {
    what: 'deliver an accepted message',
    target: 3.5,
    start: (context) => delivery(context, SMALL),
  },
  'deliver-1-mb': {
    what: 'deliver an accepted message of 1 MB',
    target: 6,
    start: (context) => delivery(context, LARGE),
  },
};

function commandRow(line: string): RoundTripRow {
  const [name, ...args] = line.split(' ');
  return {
    what: line,
    target: 1,
    async start({ clients }) {
      const redis = await clients.connect();
      await redis.set('k', 'v');
      return { run: () => redis.call(name!, args) };
    },
  };
}

async function checkAndSet({ clients }: RoundTripContext): Promise<TimedOperation> {
  const redis = await clients.connect();
  return {
    async run() {
      await redis.watch('n');
      const next = Number(await redis.get('n')) + 1;
      await redis.multi().set('n', next).exec();
    },
  };
}

async function pushToWorker({ clients, pause }: RoundTripContext): Promise<TimedOperation> {
  const producer = await clients.connect();
  const worker = await clients.connect();
  let popped: Promise<unknown>;
  return {
    prepare() {
      popped = worker.brpop('jobs', 0);
      return pause(3);
    },
    run: () => Promise.all([producer.lpush('jobs', 'job'), popped]),
  };
}

async function jobToWorker({ clients, pause }: RoundTripContext): Promise<TimedOperation> {
  const { queue, worker } = await clients.bullmq();
  return {
    prepare: () => pause(10),
    run: () => Promise.all([once(worker, 'active'), queue.add('job', {})]),
  };
}

async function acceptance(context: RoundTripContext, shape: MailShape): Promise<TimedOperation> {
  const { send, delivered } = await startRelay(context, shape);
  // A message left in the queue would reach the next row's sink.
  context.clients.onClose(delivered);
  return { prepare: () => delivered().then(() => context.pause(5)), run: send };
}

async function delivery(context: RoundTripContext, shape: MailShape): Promise<TimedOperation> {
  const { send, delivered } = await startRelay(context, shape);
  return { prepare: () => context.pause(5).then(send), run: delivered };
}

/** Starts a mail node and its next hop. `delivered` waits for all messages that were sent. */
async function startRelay(
  { clients, store }: RoundTripContext,
  shape: MailShape,
): Promise<Record<'send' | 'delivered', () => Promise<void>>> {
  const sink = new CountingSink();
  const nextHop = { host: `127.0.0.1:${await sink.listen()}`, dns: ['127.0.0.1:9'] };
  clients.onClose(() => sink.close());
  const node = await prepareNode(store, { next_hop: nextHop, limits: LIMITS });
  clients.onClose(() => node.end('SIGTERM'));
  await node.start();
  let sent = 0;
  return {
    async send() {
      await submitPipelined(node.port, shape);
      sent++;
    },
    delivered: () => sink.received(sent),
  };
}

/** Each message has its own connection, so that the limit on connections is checked too. */
async function submitPipelined(port: number, { bytes, recipients }: MailShape): Promise<void> {
  const envelope = [
    'MAIL FROM:<ann@example.org>',
    ...Array.from({ length: recipients }, (_, i) => `RCPT TO:<bob${i}@example.net>`),
    'DATA',
  ];
  const client = SmtpClient.open(port);
  try {
    requireSuccess(await client.reply());
    requireSuccess(await client.say('EHLO client.test'));
    client.write(`${envelope.join('\r\n')}\r\n`);
    for (const _ of envelope) requireSuccess(await client.reply());
    requireSuccess(await client.say(`From: ann@example.org\r\n${largeMessage(bytes)}.`));
  } finally {
    client.end();
  }
}
