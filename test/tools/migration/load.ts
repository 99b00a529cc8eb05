// Throttled random traffic over all data types. Each round also appends to a ledger, which shows
// whether an acknowledged write was lost or applied twice.

import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import type { Command } from '../../compat/comparison.js';
import { commandNames, commandSequences, KEYS, LIBRARY } from '../../compat/mixture.js';
import { HAS_FIELD_TIMES } from '../../harness/redis-server.js';
import { sleep } from '../../harness/waiting.js';

const ROUND_MS = 25;
const RANDOM_STEPS = 10;
const SCRIPT = `
  redis.call('SADD', KEYS[1], ARGV[1], 'x' .. ARGV[1])
  redis.call('SET', KEYS[2], redis.call('SPOP', KEYS[1]) .. redis.call('TIME')[2])`;

/** What the random generator avoids because the result depends on time or chance. */
function timedCommands(tag: string, round: number): Command[] {
  const stream = `${tag}events`;
  const ttl = 1 + ((round * 37) % 400);
  const hash = `${tag}session:${round % 20}`;
  const lines = [
    `SET ${tag}rate:${round} 1 PX ${ttl}`,
    `INCR ${tag}window`,
    `PEXPIRE ${tag}window ${ttl} NX`,
    `PFADD ${tag}visitors ${round}`,
    `PFCOUNT ${tag}visitors`,
    `XGROUP CREATE ${stream} workers 0 MKSTREAM`,
    `XADD ${stream} MAXLEN ~ 100 LIMIT 500 * limit ${round}`,
    `XREADGROUP GROUP workers w${round % 3} ${round % 4 === 0 ? 'NOACK ' : ''}STREAMS ${stream} >`,
    `XREADGROUP GROUP workers w${round % 5} COUNT 2 STREAMS ${stream} 0`,
    `XAUTOCLAIM ${stream} workers rescuer 100 0 COUNT 2`,
    `PUBLISH news ${round}`,
    `HSET ${hash} token ${round} n${round % 3} 1`,
    `HINCRBYFLOAT ${hash} n0 0.5`,
    `COPY ${hash} ${hash} DB 3 REPLACE`,
  ];
  if (HAS_FIELD_TIMES) {
    lines.push(`HPEXPIRE ${hash} ${ttl} FIELDS 2 token n1`);
    lines.push(`HSETEX ${hash} EX 9000 FIELDS 1 n0 1`);
    lines.push(`HGETEX ${hash} PX ${ttl} FIELDS 1 n2`);
  }
  const script = ['EVAL', SCRIPT, '2', `${tag}pool`, `${tag}drawn`, String(round)];
  return [...lines.map((line) => line.split(' ')), script];
}

export class Load {
  /** Commands that succeeded. */
  commands = 0;
  readonly #tag: string;
  readonly #seed: number;
  readonly #steps: fc.Arbitrary<readonly Command[]>;
  readonly #acknowledged: string[] = [];
  #round = 0;

  private constructor(tag: string, seed: number, known: ReadonlySet<string>) {
    this.#tag = tag;
    this.#seed = seed;
    this.#steps = commandSequences({ newer: false, known }).filter(
      ([first]) => first![0] !== 'auth',
    );
  }

  /** Uses the commands that this server has. `tag`: a hash tag of one of its slots. */
  static async prepare(client: Redis, seed: number, tag = ''): Promise<Load> {
    await client.call('FUNCTION', 'LOAD', LIBRARY);
    const names = await commandNames();
    const infos = (await client.call('COMMAND', 'INFO', ...names)) as unknown[];
    return new Load(tag, seed, new Set(names.filter((_, at) => infos[at] !== null)));
  }

  /** Resolves with the error that ended it: a refused ledger write, or a closed connection. */
  async run(client: Redis): Promise<string> {
    for (;;) {
      const round = ++this.#round;
      const random = await fc.sample(this.#steps, {
        numRuns: RANDOM_STEPS,
        seed: this.#seed * 1e6 + round,
      });
      // Without the tag, some random commands leave a key on a primary that does not own its slot.
      const tagged = random
        .flat()
        .map((args) => args.map((arg) => (KEYS.includes(arg) ? this.#tag + arg : arg)));
      const replies = await Promise.allSettled(
        [...tagged, ...timedCommands(this.#tag, round)].map(([name, ...args]) =>
          client.callBuffer(
            name!,
            args.map((arg) => Buffer.from(arg, 'latin1')),
          ),
        ),
      );
      this.commands += replies.filter(({ status }) => status === 'fulfilled').length;
      try {
        await client.rpush(`${this.#tag}ledger`, round);
      } catch (error) {
        return (error as Error).message;
      }
      this.#acknowledged.push(String(round));
      await sleep(ROUND_MS);
    }
  }

  get rounds(): number {
    return this.#acknowledged.length;
  }

  async checkLedger(client: Redis): Promise<void> {
    assert.deepEqual(await client.lrange(`${this.#tag}ledger`, 0, -1), this.#acknowledged);
  }
}
