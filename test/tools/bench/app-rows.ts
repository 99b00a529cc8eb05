// The applications of apps.ts: common ways of using a client library, which waits for each reply.

import { once } from 'node:events';
import { RespClient } from '../../harness/resp-client.js';
import type { AppClients } from './app-clients.js';

/** One user of an application. It is called in a loop, and returns the operations to count. */
export type AppUser = (iteration: number) => Promise<number>;

export interface Application {
  readonly what: string;
  /** `otherPort` belongs to the second follower, or to the primary of the reference server. */
  start(clients: AppClients, otherPort: number): Promise<AppUser[]>;
}

const DOCUMENT = JSON.stringify({ user: 1, cart: 'x'.repeat(600) });
const SESSIONS = 1000;
const CONCURRENT_REQUESTS = 20;

export const APPLICATIONS: Readonly<Record<string, Application>> = {
  'bullmq-one-job': {
    what: 'BullMQ, one job at a time',
    start: (clients) => jobBatches(clients, 1, 1),
  },
  'bullmq-backlog': {
    what: 'BullMQ, a backlog of jobs',
    start: (clients) => jobBatches(clients, 1000, 50),
  },
  'web-requests': { what: 'web requests with sessions', start: webRequests },
  'reads-beside-writes': {
    what: 'reads beside four writers',
    start: (clients) => readsBesideWrites(clients, clients.port),
  },
  'reads-at-third-member': {
    what: 'reads at the third member beside four writers',
    start: readsBesideWrites,
  },
  'mixed-pipeline': { what: 'pipelines of reads and writes', start: mixedPipeline },
  'list-workers': { what: 'LPUSH to ten waiting workers', start: listWorkers },
  'check-and-set': { what: 'WATCH, GET and EXEC', start: checkAndSet },
  'chat-messages': { what: 'messages to four subscribers', start: chatMessages },
  'connect-per-request': { what: 'a new connection per request', start: connectPerRequest },
};

/** Adds a batch of jobs, and waits until the worker has completed it. */
async function jobBatches(
  clients: AppClients,
  size: number,
  concurrency: number,
): Promise<AppUser[]> {
  const { queue, worker } = await clients.bullmq({ concurrency, removeOnComplete: { count: 100 } });
  const jobs = Array.from({ length: size }, (_, i) => ({
    name: 'mail',
    data: { i, to: 'ann@example.org' },
  }));
  let onCompleted = (): void => {};
  worker.on('completed', () => onCompleted());
  const runBatch: AppUser = async () => {
    let left = size;
    const completed = new Promise<void>((resolve) => {
      onCompleted = () => {
        if (--left === 0) resolve();
      };
    });
    await Promise.all([queue.addBulk(jobs), completed]);
    return size;
  };
  return [runBatch];
}

/**
 * A web server shares one connection among its requests. Each request counts against a rate limit,
 * loads its session and three other keys, and extends the session.
 */
async function webRequests(clients: AppClients): Promise<AppUser[]> {
  const redis = await clients.connect();
  await redis.mset(new Map(Array.from({ length: SESSIONS }, (_, i) => [`s:${i}`, DOCUMENT])));
  return Array.from({ length: CONCURRENT_REQUESTS }, (_, visitor) => async (iteration) => {
    const session = `s:${(iteration * CONCURRENT_REQUESTS + visitor) % SESSIONS}`;
    const limit = `limit:${visitor}`;
    await redis.multi().incr(limit).expire(limit, 60).exec();
    for (const key of [session, 's:1', 's:2', 's:3']) await redis.get(key);
    await redis.expire(session, 3600);
    return 1;
  });
}

/** Only the reads count. */
async function readsBesideWrites(clients: AppClients, readerPort: number): Promise<AppUser[]> {
  const reader = await clients.connect(readerPort);
  await reader.set('page', DOCUMENT);
  const writers = (await clients.connectMany(4)).map(
    (writer): AppUser =>
      (iteration) =>
        writer.set(`k:${iteration % 100}`, DOCUMENT).then(() => 0),
  );
  return [() => reader.get('page').then(() => 1), ...writers];
}

async function mixedPipeline(clients: AppClients): Promise<AppUser[]> {
  const redis = await clients.connect();
  const run: AppUser = async () => {
    const pipeline = redis.pipeline();
    for (let i = 0; i < 50; i++) pipeline.incr(`c:${i}`).ttl(`c:${i}`);
    return (await pipeline.exec())!.length;
  };
  return [run];
}

async function listWorkers(clients: AppClients): Promise<AppUser[]> {
  const producers = await clients.connectMany(10);
  const workers = await clients.connectMany(10);
  return workers.map((worker, i) => async () => {
    await Promise.all([worker.brpop(`q:${i}`, 2), producers[i]!.lpush(`q:${i}`, DOCUMENT)]);
    return 1;
  });
}

async function checkAndSet(clients: AppClients): Promise<AppUser[]> {
  return (await clients.connectMany(5)).map((redis, i) => async () => {
    const account = `account:${i}`;
    await redis.watch(account);
    const balance = Number(await redis.get(account)) + 1;
    await redis.multi().set(account, balance).exec();
    return 1;
  });
}

async function chatMessages(clients: AppClients): Promise<AppUser[]> {
  const publisher = await clients.connect();
  const subscribers = await clients.connectMany(4);
  for (const subscriber of subscribers) await subscriber.subscribe('room');
  const send: AppUser = async () => {
    const deliveries = subscribers.map((subscriber) => once(subscriber, 'message'));
    await Promise.all([publisher.publish('room', DOCUMENT), ...deliveries]);
    return 1;
  };
  return [send];
}

/** PHP works this way unless it has persistent connections. */
function connectPerRequest({ port }: AppClients): Promise<AppUser[]> {
  const request: AppUser = async () => {
    const client = await RespClient.connect('127.0.0.1', port, 30_000);
    for (const command of [['SELECT', '1'], ['GET', 'page'], ['QUIT']]) await client.call(command);
    client.close();
    return 1;
  };
  return Promise.resolve(Array.from({ length: 5 }, () => request));
}
