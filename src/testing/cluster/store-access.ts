// The supervisor's own commands to the store of a test cluster.

import { connect } from 'node:net';
import { keyCounts, parseInfo } from '../../base/protocol/info-reply.js';
import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import { COUNTS_FIELD, COUNTS_KEY, HASH_TAG_END } from '../../base/protocol/queue-rules.js';
import { QueueLayout } from '../../mail/queue-layout.js';
import { type Argument, type RawReply, RespPipeline } from '../../store/resp/pipeline.js';
import { HOST } from './protocol.js';
import { MAIL_DATABASE } from './test-plan.js';

export interface StoreLogin {
  readonly port: number;
  readonly password: string;
}

export type NodeCommand = (...words: Argument[]) => Promise<RawReply>;

const COMMAND_TIMEOUT_MS = 30_000;
const UNUSED_KEY = 'helios:testing:tick';

export function flushAll(login: StoreLogin): Promise<unknown> {
  return withClient(login, (send) => send('FLUSHALL'));
}

/** Replaces the node's log with a snapshot, so that a restart replays only what follows. */
export function compactLog(login: StoreLogin): Promise<void> {
  return withClient(login, async (send) => {
    // A follower answers a read once it has applied the writes before it.
    await send('EXISTS', UNUSED_KEY);
    await send('SAVE');
  });
}

export function isMailQueueEmpty(login: StoreLogin): Promise<boolean> {
  return withClient(login, async (send) => {
    await send('SELECT', MAIL_DATABASE);
    const keys = new QueueLayout(DEFAULT_MAIL_NAMESPACE).messages;
    // Separate counts of ready and leased jobs could miss a job that moves between them.
    const dead = Number(await send('ZCARD', keys.named('dead')));
    return Number(await send('HLEN', keys.named('state'))) <= dead;
  });
}

/**
 * Call after a step of the clock. The workers of our job queues wait by their own clocks, so they
 * are woken to look for the jobs that have become due.
 */
export function runDueWork(login: StoreLogin): Promise<void> {
  return withClient(login, async (send) => {
    // Keys expire by the time of the latest log entry, so the step needs a write.
    await send('DEL', UNUSED_KEY);
    for (const database of await databasesInUse(send)) {
      await send('SELECT', database);
      const counts = (await send('KEYS', `*${HASH_TAG_END}${COUNTS_KEY}`)) as readonly Buffer[];
      await Promise.all(counts.map((key) => wakeWorkers(send, key)));
    }
  });
}

export async function databasesInUse(send: NodeCommand): Promise<string[]> {
  const keyspace = parseInfo(await send('INFO', 'keyspace'));
  return [...keyCounts([keyspace]).keys()].map(String);
}

async function wakeWorkers(send: NodeCommand, countsKey: Buffer): Promise<void> {
  const prefix = countsKey.subarray(0, -COUNTS_KEY.length);
  const keyOf = (name: string): Buffer => Buffer.concat([prefix, Buffer.from(name)]);
  // The key may belong to the application, and have another type.
  if ((await send('HEXISTS', countsKey, COUNTS_FIELD).catch(() => 0)) === 0) return;
  if ((await send('EXISTS', keyOf('delayed'), keyOf('leased'), keyOf('held'))) === 0) return;
  // If a full store refuses this write, the workers find the jobs at their next poll.
  await send('ZADD', keyOf('wake'), 0, 1).catch(() => {});
}

/** No connection stays open, so that a test sees only its own clients. */
export async function withClient<T>(
  { port, password }: StoreLogin,
  use: (send: NodeCommand) => Promise<T>,
): Promise<T> {
  const socket = connect({ host: HOST, port, noDelay: true });
  const pipeline = new RespPipeline((bytes) => socket.write(bytes));
  socket.setTimeout(COMMAND_TIMEOUT_MS, () => socket.destroy(new Error('the store is silent')));
  socket.on('data', (chunk: Buffer) => pipeline.receive(chunk));
  socket.on('error', (error) => pipeline.end(error));
  socket.on('close', () => pipeline.end(new Error('the store has closed the connection')));
  try {
    if (password !== '') await pipeline.send(['AUTH', password]);
    return await use((...words) => pipeline.send(words));
  } finally {
    socket.destroy();
  }
}
