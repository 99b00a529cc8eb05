// `npm run tool -- bench-views`: how long the requests of the dashboard's views delay another
// client, on a node with a million keys, a hash of a million fields and 60,000 queued messages.
// The mail history is empty here; `npm run bench -- --only history/search` measures a full one.

import { loadavg } from 'node:os';
import { Redis } from 'ioredis';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { MailQueue } from '../../../src/mail/queue/queue.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ShardNodes } from '../../harness/shards.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { LatencyProbe } from './latency-probe.js';

const KEYS = 1_000_000;
const FIELDS = 1_000_000;
const MESSAGES = 60_000;
const BATCH = 1000;
const STALL_MS_MAX = 50;

const PATHS = [
  '/v1/overview',
  '/v1/diagnosis',
  '/v1/history',
  '/v1/cluster/shards',
  '/admin/audit',
  '/v1/keys',
  '/v1/keys?pattern=*absent*',
  '/v1/keys?type=stream',
  '/v1/keys/value?key=app:hash',
  '/v1/keys/value?key=app:hash&cursor=999950',
  '/v1/keys/memory',
  '/v1/keys/memory?prefix=app:',
  '/v1/activity/slowlog',
  '/v1/activity/clients',
  '/v1/activity/cpu?duration_ms=2000',
  '/v1/mail/queue?scan=5000',
  '/v1/mail/queue?state=hold&scan=5000',
  '/v1/mail/queue?to=d7.example&scan=5000',
  '/v1/mail/queue/m7',
  '/v1/mail/summary?scan=5000',
  '/v1/mail/destinations',
  '/v1/mail/nodes',
  '/v1/mail/history?to=d7.example',
  '/v1/mail/activity',
  '/v1/limits',
  '/v1/queues/?stats=true',
  '/v1/queues/work/stats',
  '/v1/queues/work/jobs',
];

const nodes = new ShardNodes();
const daemon = await nodes.start('node', {}, [FREE_HTTP_PORT]);
const redis = new Redis(daemon.port, '127.0.0.1');

async function inBatches(
  total: number,
  write: (numbers: number[]) => Promise<unknown>,
): Promise<void> {
  for (let first = 0; first < total; first += BATCH) {
    await write(Array.from({ length: BATCH }, (_, at) => first + at));
  }
}

function seedMail(): Promise<void> {
  const queue = new MailQueue(new RedisJobStore(redis), 'helios:mail:', {
    destinationOf: (to) => to.split('@')[1]!,
    commitTimeoutMs: 60_000,
    orphanTtlMs: 60_000,
    failedRetentionMs: 60_000,
    onDamage: () => {},
  });
  const body = Buffer.from('Subject: test\r\n\r\nHello\r\n');
  const enqueue = (number: number): Promise<string> => {
    const to = [`user${number}@d${number % 100}.example`];
    const facts = {
      envelope: { from: 'app@example.com', to, eightBit: false, smtpUtf8: false },
      sizeBytes: body.length,
      receivedAt: Date.now(),
      node: 'mx',
      clientIp: '127.0.0.1',
      helo: 'app',
      user: '',
    };
    return queue.commit(`m${number}`, facts, body);
  };
  return inBatches(MESSAGES, (numbers) => Promise.all(numbers.map(enqueue)));
}

async function seed(): Promise<void> {
  await inBatches(KEYS, (numbers) => redis.mset(numbers.flatMap((at) => [`app:${at}:name`, 'v'])));
  await inBatches(FIELDS, (numbers) =>
    redis.hset('app:hash', ...numbers.flatMap((at) => [`f${at}`, 'v'])),
  );
  await seedMail();
  await request('POST', '/v1/queues/work/enqueue', { payload: 1 });
  await redis.call(
    'ACL',
    'SETUSER',
    'restricted',
    'on',
    '>pw',
    '+@all',
    '~app:*7:name',
    '~app:hash',
  );
  const isIdle = async (): Promise<boolean> =>
    (await redis.info('persistence')).includes('rdb_bgsave_in_progress:0');
  await eventually('no snapshot is running', isIdle, 120_000);
}

async function request(method: string, path: string, body?: object, token = ''): Promise<unknown> {
  const answer = await http(daemon, method, path, body, token);
  if (answer.status >= 300) throw new Error(`${path}: ${JSON.stringify(answer.body)}`);
  return answer.body;
}

async function measureAll(probe: LatencyProbe): Promise<void> {
  const login = { username: 'restricted', password: 'pw' };
  const { token } = (await request('POST', '/api/v1/auth/login', login)) as { token: string };
  const measure = async (label: string, work: () => Promise<unknown>): Promise<number> => {
    await probe.longestWait();
    const started = performance.now();
    await work().catch((error: Error) => {
      console.error(error.message);
      process.exitCode = 1;
    });
    const elapsed = performance.now() - started;
    const stall = await probe.longestWait();
    console.log(
      `${label.padEnd(56)}${elapsed.toFixed(0).padStart(12)}${stall.toFixed(1).padStart(18)}`,
    );
    return stall;
  };
  console.log(
    `${`load average ${loadavg()[0]!.toFixed(1)}`.padEnd(56)}  request ms    slowest SET ms`,
  );
  await measure('no request', () => sleep(3000));
  const stalls: number[] = [];
  for (const path of PATHS) {
    stalls.push(await measure(path, () => request('GET', path)));
    if (!/^\/v1\/(?:keys|activity)/.test(path)) continue;
    stalls.push(
      await measure('  as a restricted user', () => request('GET', path, undefined, token)),
    );
  }
  stalls.push(
    await measure('delete the hash', () => request('POST', '/v1/keys/delete', { key: 'app:hash' })),
  );
  const longest = Math.max(...stalls);
  console.log(`longest stall: ${longest.toFixed(1)} ms; goal: at most ${STALL_MS_MAX} ms`);
  if (longest > STALL_MS_MAX) process.exitCode = 1;
}

try {
  await seed();
  const probe = new LatencyProbe(daemon.port);
  await measureAll(probe).finally(() => probe.stop());
} finally {
  redis.disconnect();
  await nodes.stop();
}
