// Runs random blocking commands from several connections against redis-server and Helios. After
// each command, each connection must have received the same bytes from both.

import { rmSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { type Daemon, startAlone } from '../harness/daemon.js';
import { RawClient, resp } from '../harness/raw-client.js';
import { HAS_REDIS_7_2, IS_REDIS_7, RedisServer } from '../harness/redis-server.js';
import { SCALE, tries } from '../harness/scale.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { sleep, until } from '../harness/waiting.js';
import { recordComparedCommands } from './compared.js';
import type { Command } from './comparison.js';
import { command, someOf } from './generators.js';

const CLIENTS = 5;
const REPLY_TIMEOUT_MS = 20_000;
const PONG = '+PONG\r\n';

/** A step with several commands runs as a transaction. */
interface Step {
  readonly client: number;
  readonly commands: readonly Command[];
}

const key = fc.constantFrom('a', 'b', 'c');
/**
 * SORT and ZUNIONSTORE get their own keys, because Redis does not wake blocked clients when these
 * commands replace a value of another type.
 */
const sortKey = 'd';
const unionKey = 'e';
const keys = command(key, someOf(2, fc.constantFrom('a', 'b', sortKey, unionKey)));
const value = fc.constantFrom('x', 'y', 'z');
const score = fc.constantFrom('1', '2.5', '-1');
const end = fc.constantFrom('left', 'right');
const edge = fc.constantFrom('min', 'max');
/** A timeout in seconds. The next step waits for it to expire. */
const SHORT_TIMEOUT = '0.001';
const timeout = fc.constantFrom('0', '0', '0', SHORT_TIMEOUT);

const blockingCommands = [
  command(fc.constantFrom('blpop', 'brpop', 'bzpopmin', 'bzpopmax'), keys, timeout),
  command('blmove', key, key, end, end, timeout),
  command('brpoplpush', key, key, timeout),
  command('blmpop', timeout, '1', key, end, someOf(1, command('count', '2'))),
  command('blmpop', timeout, '2', key, key, end),
  command('bzmpop', timeout, '2', key, key, edge, 'count', '2'),
];
const nonBlockingCommands = [
  command(fc.constantFrom('rpush', 'lpush'), key, value, someOf(3, value)),
  command('zadd', key, score, value, someOf(2, command(score, value))),
  command(fc.constantFrom('lpop', 'zpopmin', 'del', 'persist', 'llen'), key),
  command('set', key, value),
  command('rename', key, key),
  command('copy', key, key, 'replace'),
  command('copy', key, key, 'db', '1', 'replace'),
  command('move', key, '1'),
  command('sort', key, 'alpha', 'store', sortKey),
  command('lmove', key, key, end, end),
  command('zunionstore', unionKey, '2', key, key),
  command('linsert', key, 'before', value, value),
  command('eval', "return redis.call('rpush', KEYS[1], 'x', 'y')", '1', key),
];
const anyClient = fc.nat(CLIENTS - 1);
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ client: anyClient, commands: fc.oneof(...blockingCommands).map((one) => [one]) }),
  fc.record({ client: anyClient, commands: fc.oneof(...nonBlockingCommands).map((one) => [one]) }),
  fc.record({
    client: anyClient,
    commands: fc.array(fc.oneof(...nonBlockingCommands, ...blockingCommands), {
      minLength: 2,
      maxLength: 4,
    }),
  }),
);

/** The connections of one conversation to one server. */
class ClientSet {
  readonly clients: readonly RawClient[];
  readonly #control: RawClient;

  constructor(port: number) {
    this.clients = Array.from({ length: CLIENTS }, () => new RawClient(port));
    this.#control = new RawClient(port);
  }

  get received(): string[] {
    return this.clients.map(({ received }) => received);
  }

  /** Waits until the server has executed all earlier commands and their replies have arrived. */
  async settle(): Promise<void> {
    for (let i = 0; i < 2; i++) await this.#control.send(resp('PING')).expect(PONG);
    await new Promise(setImmediate);
  }

  async start(): Promise<void> {
    await this.#control.send(resp('FLUSHALL')).expect('+OK\r\n');
    for (const client of this.clients) await client.send(resp('PING')).expect(PONG);
  }

  end(): void {
    for (const client of [...this.clients, this.#control]) client.destroy();
  }
}

// Redis 7.0 serves a blocked client from the key that was filled first.
describe.skipIf(!IS_REDIS_7 || !HAS_REDIS_7_2)('blocked clients against redis-server', () => {
  let ours: Daemon;
  let theirs: RedisServer;

  beforeAll(async () => {
    ours = await startAlone(temporaryDirectory(), ['-aof-fsync=none']);
    theirs = await RedisServer.start(temporaryDirectory());
  });

  afterAll(async () => {
    await recordComparedCommands(theirs.port);
    for (const server of [ours, theirs]) {
      await server.kill();
      rmSync(server.dataDir, { recursive: true });
    }
  });

  async function compareSteps(steps: readonly Step[]): Promise<void> {
    const redis = new ClientSet(theirs.port);
    const helios = new ClientSet(ours.port);
    try {
      await Promise.all([redis.start(), helios.start()]);
      const blockedClients = new Set<number>();
      const history: string[] = [];
      for (const { client, commands } of steps) {
        if (blockedClients.has(client)) continue;
        const isOne = commands.length === 1;
        const sent = isOne ? commands : [['multi'], ...commands, ['exec']];
        history.push(`${client}: ${sent.map((args) => args.join(' ')).join('; ')}`);
        const before = redis.received;
        for (const { clients } of [redis, helios]) {
          clients[client]!.send(sent.map((args) => resp(...args)).join(''));
        }
        blockedClients.add(client);
        const isShort = sent.some((args) => args.includes(SHORT_TIMEOUT));
        if (isShort) await until(() => redis.received[client] !== before[client]);
        // Otherwise the next step could overtake a command that blocks, since that gets no reply.
        await Promise.all([redis.settle(), helios.settle()]);
        redis.received.forEach((text, i) => {
          if (text !== before[i]) blockedClients.delete(i);
        });
        await expectSameReplies(redis, helios, history);
      }
    } finally {
      redis.end();
      helios.end();
    }
  }

  async function expectSameReplies(
    redis: ClientSet,
    helios: ClientSet,
    history: readonly string[],
  ): Promise<void> {
    const same = () => helios.received.every((text, i) => text === redis.received[i]);
    const deadline = performance.now() + REPLY_TIMEOUT_MS;
    while (!same() && performance.now() < deadline) await sleep(1);
    if (same()) return;
    const shown = [history.join('\n'), 'redis:', ...redis.received, 'ours:', ...helios.received];
    throw new Error(shown.join('\n').replaceAll('\r\n', ' '));
  }

  it('get the same elements in the same order', async () => {
    const steps = fc.array(step, { minLength: 5, maxLength: 40, size: 'max' });
    const runs = { numRuns: tries(60), seed: 7 + SCALE };
    await fc.assert(fc.property(steps, compareSteps), runs);
  });
});
