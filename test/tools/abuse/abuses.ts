// The abuse cases: behaviours of careless or hostile clients. Sizes apply to a full run.

import { readFileSync } from 'node:fs';
import { cpus } from 'node:os';
import type { Daemon } from '../../harness/daemon.js';
import { ask, type Command, encodeCommand } from '../../harness/resp-client.js';
import type { AbuseContext } from './context.js';
import {
  type DataLoader,
  hash,
  keys,
  list,
  pendingStream,
  set,
  sortedSet,
  values,
} from './data.js';
import { LoadClients, send } from './load-clients.js';

export interface Abuse {
  readonly name: string;
  readonly data?: (scaled: (count: number) => number) => readonly DataLoader[];
  /** Setup that runs before the well-behaved clients connect. */
  readonly before?: (context: AbuseContext) => Promise<void>;
  readonly run: (context: AbuseContext) => Promise<void>;
  /** The longest single command: others may wait 1.5 times as long as Redis takes for it. */
  readonly longest?: Command;
  /** Overrides the latency limit for well-behaved clients. */
  readonly waitMsMax?: number;
  /** Clients of the follower may be disconnected, or told that nothing was executed. */
  readonly followerMayRefuse?: true;
}

/** Every node runs a script, and the nodes share CPU cores here. */
const NODES_PER_CORE = Math.max(1, 3 / cpus().length);
/** The limits of docs/use/compatibility.md#scripts. Only the first call gets overtime. */
const FIRST_CALL_MS_MAX = 60_000;
const REPEATED_CALL_MS_MAX = 1000 + 5000 * NODES_PER_CORE;

/** A script that calls a command again and again. */
function loopScript(context: AbuseContext, call: string): Command {
  return ['EVAL', `for i=1,${context.scaled(100_000)} do redis.call(${call}) end`, '0'];
}

/** The cases for the first call of a script that exhausts its budget, and for the second. */
function script(name: string, data: NonNullable<Abuse['data']>, call: string): Abuse[] {
  const run: Abuse['run'] = async (context) => {
    const [ms, error] = await send(context.leader.port, loopScript(context, call));
    context.notes.push(`the script ended after ${ms} ms ${error}`);
  };
  const before: Abuse['before'] = async (context) => {
    await run(context);
    // A follower answers a read once it has run the script too.
    for (const { port } of context.followers) await ask(port, 'GET none', FIRST_CALL_MS_MAX);
  };
  return [
    { name: `script: ${name} (first call)`, data, run, waitMsMax: FIRST_CALL_MS_MAX },
    { name: `script: ${name} (second call)`, data, before, run, waitMsMax: REPEATED_CALL_MS_MAX },
  ];
}

/** Many clients repeat one command for ten seconds, followed by five idle seconds. */
function manyClients(size: number, command: Command, at: 'leader' | 'follower'): Abuse['run'] {
  return async (context) => {
    const clients = new LoadClients(context[at].port, size, command);
    await context.sleepSeconds(10);
    clients.close();
    context.notes.push(`${clients.replies} replies`);
    await context.sleepSeconds(5);
  };
}

function once(command: Command): Abuse['run'] {
  return async ({ leader, notes }) => {
    const [ms, error] = await send(leader.port, command);
    notes.push(`took ${ms} ms ${error}`);
  };
}

/** SET of the largest value that the node accepts, or of `bytes`. */
async function setLarge({ port }: Daemon, context: AbuseContext, bytes?: number): Promise<void> {
  const limit = Number((await ask(port, 'CONFIG GET proto-max-bulk-len')).split(',')[1]);
  const size = context.scaled(bytes ?? limit);
  const [ms, error] = await send(port, ['SET', 'large', 'v'.repeat(size)]);
  context.notes.push(`${Math.round(size / 1e6)} MB took ${ms} ms ${error}`);
  await context.sleepSeconds(3);
}

function residentMegabytes({ pid }: Daemon): number {
  return Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024;
}

function names(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `name:${i}`);
}

const incompleteSet = encodeCommand(['SET', 'announced', '']).replace('$0\r\n\r\n', '');

const CLAIM_ALL = ['XAUTOCLAIM', 'stream', 'group', 'two', '0', '-', 'COUNT', '1000000'];

export const ABUSES: readonly Abuse[] = [
  ...script(
    'LPOS on a list of 1 M elements',
    (scaled) => [list('list', scaled(1_000_000))],
    "'LPOS','list','nope'",
  ),
  ...script(
    'SUNIONSTORE of 200,000',
    (scaled) => [set('set', scaled(200_000))],
    "'SUNIONSTORE','copy','set'",
  ),
  ...script(
    'SORT of 200,000',
    (scaled) => [set('set', scaled(200_000))],
    "'SORT','set','ALPHA','LIMIT','0','1'",
  ),
  {
    name: 'a member restarts after a long script',
    data: (scaled) => [list('list', scaled(1_000_000))],
    before: async (context) => {
      await send(context.leader.port, loopScript(context, "'LPOS','list','nope'"));
      await context.follower.kill();
    },
    run: async ({ follower, notes }) => {
      const started = performance.now();
      await follower.start();
      while ((await ask(follower.port, 'GET none', 60_000)) !== '');
      notes.push(`first answer after ${Math.round(performance.now() - started)} ms`);
    },
    followerMayRefuse: true,
    waitMsMax: FIRST_CALL_MS_MAX,
  },
  {
    name: 'SET of the largest value at the leader',
    run: (context) => setLarge(context.leader, context),
  },
  {
    name: 'SET of the largest value at a follower',
    run: (context) => setLarge(context.follower, context),
  },
  {
    name: 'SET of 400 MB at the leader',
    run: (context) => setLarge(context.leader, context, 400_000_000),
  },
  {
    name: 'a member returns after 30 s, 40 MB/s of writes',
    before: async (context) => {
      context.write(context.leader, 40);
      context.follower.pause();
      await context.sleepSeconds(30);
    },
    run: async (context) => {
      context.follower.resume();
      await context.sleepSeconds(20);
    },
    followerMayRefuse: true,
  },
  {
    name: '100 clients read hashes of 50,000 fields',
    data: (scaled) => [hash('hash', scaled(50_000))],
    run: manyClients(100, ['HGETALL', 'hash'], 'leader'),
  },
  {
    name: '60 clients read a hash of 1 M fields',
    data: (scaled) => [hash('hash', scaled(1_000_000))],
    run: manyClients(60, ['HGETALL', 'hash'], 'follower'),
    longest: ['HGETALL', 'hash'],
  },
  {
    name: '10 clients send KEYS * over 1 M keys',
    data: (scaled) => [keys(scaled(1_000_000))],
    run: manyClients(10, ['KEYS', '*'], 'leader'),
    longest: ['KEYS', '*'],
  },
  {
    name: '100 clients send 30 MB each of a large value',
    run: async (context) => {
      const before = residentMegabytes(context.follower);
      const bytes = Buffer.alloc(context.scaled(30_000_000), 'v');
      const length = context.scaled(33_000_000);
      context.connect(context.follower, 100, Buffer.from(`${incompleteSet}$${length}\r\n${bytes}`));
      await context.sleepSeconds(10);
      context.notes.push(`memory +${Math.round(residentMegabytes(context.follower) - before)} MB`);
    },
  },
  {
    name: 'a client waits for 1 M keys, again, and leaves',
    run: async (context) => {
      const wait = ['BLPOP', ...names(context.scaled(1_000_000))];
      const [ms, error] = await send(context.leader.port, [...wait, '0.1']);
      context.notes.push(`BLPOP took ${ms} ms ${error}`);
      const waiting = new LoadClients(context.leader.port, 1, [...wait, '0']);
      await context.sleepSeconds(8);
      waiting.close();
      await context.sleepSeconds(4);
    },
  },
  {
    name: 'a client subscribes to 1 M channels, three times',
    run: async (context) => {
      const subscribe = ['SUBSCRIBE', ...names(context.scaled(1_000_000))];
      const commands = [subscribe, ['UNSUBSCRIBE'], subscribe, ['RESET'], subscribe];
      const [ms, error] = await send(context.leader.port, ...commands);
      context.notes.push(`took ${ms} ms ${error}`);
      await context.sleepSeconds(4);
    },
  },
  {
    name: '100 subscribers read none of 200 MB',
    run: async (context) => {
      const before = residentMegabytes(context.follower);
      context.connect(context.follower, 100, encodeCommand(['SUBSCRIBE', 'news']));
      await context.sleepSeconds(1);
      const message = 'm'.repeat(100_000);
      for (let i = context.scaled(2000); i > 0; i--) {
        await send(context.leader.port, ['PUBLISH', 'news', message]);
      }
      context.notes.push(`memory +${Math.round(residentMegabytes(context.follower) - before)} MB`);
    },
  },
  {
    name: 'a stream with 1 M pending entries',
    data: (scaled) => [pendingStream('stream', scaled(1_000_000))],
    run: async (context) => {
      const commands: Command[] = [
        ['XPENDING', 'stream', 'group', '-', '+', '1000000'],
        CLAIM_ALL,
        ['XINFO', 'STREAM', 'stream', 'FULL', 'COUNT', '0'],
        ['XGROUP', 'DESTROY', 'stream', 'group'],
      ];
      for (const command of commands) {
        const [ms, error] = await send(context.leader.port, command);
        context.notes.push(`${command[0]} took ${ms} ms ${error}`);
      }
    },
    longest: CLAIM_ALL,
  },
  {
    name: 'ZREMRANGEBYRANK of 1.5 M members',
    data: (scaled) => [sortedSet('sorted', scaled(1_600_000))],
    run: once(['ZREMRANGEBYRANK', 'sorted', '0', '1499999']),
    longest: ['ZREMRANGEBYRANK', 'sorted', '0', '1499999'],
  },
  {
    name: 'LRANGE of 5 M elements',
    data: (scaled) => [list('list', scaled(5_000_000))],
    run: once(['LRANGE', 'list', '0', '-1']),
    longest: ['LRANGE', 'list', '0', '-1'],
  },
  {
    name: 'SIGTERM with 0.9 GB of data',
    data: (scaled) => [values(scaled(900), 1_000_000)],
    run: async ({ follower, notes }) => {
      const started = performance.now();
      await follower.end('SIGTERM');
      notes.push(`ended after ${Math.round(performance.now() - started)} ms`);
      await follower.start();
    },
    followerMayRefuse: true,
    // Commands wait up to 5 s for a loading node, plus the usual latency limit for the error.
    waitMsMax: 5000 + 1000,
  },
  {
    name: '300,000 keys expire at once',
    run: async (context) => {
      const many = `for i=1,1000 do redis.call('SET',ARGV[1]..i,'v','PXAT',ARGV[2]) end`;
      const at = String(Date.now() + 5000);
      for (let n = 0; n < context.scaled(300); n++) {
        await send(context.leader.port, ['EVAL', many, '0', `expires:${n}:`, at]);
      }
      await context.sleepSeconds(8);
    },
  },
  {
    name: '5,000 connections, half of them with garbage',
    run: async (context) => {
      context.connect(context.leader, context.scaled(2500), '');
      context.connect(
        context.leader,
        context.scaled(2500),
        '*3\r\n$-7\r\n\u0000garbage\r\n\r\n$$$',
      );
      await context.sleepSeconds(5);
    },
  },
  {
    name: '200 clients do not read their replies',
    data: () => [values(1, 1_000_000)],
    run: async (context) => {
      const request = encodeCommand(['GET', 'value:0']).repeat(context.scaled(500));
      context.connect(context.follower, 200, request);
      await context.sleepSeconds(10);
    },
  },
  {
    name: '200 clients send 10 MB of commands and read nothing',
    data: () => [values(1, 1_000_000)],
    run: async (context) => {
      const before = residentMegabytes(context.follower);
      const request = encodeCommand(['GET', 'value:0']).repeat(context.scaled(350_000));
      context.connect(context.follower, 200, request);
      await context.sleepSeconds(20);
      const more = Math.round(residentMegabytes(context.follower) - before);
      context.notes.push(`memory +${more} MB`);
      // 512 MB is the default of maxmemory-clients.
      if (more > 512) throw new Error('the clients used more memory than maxmemory-clients allows');
    },
  },
];
