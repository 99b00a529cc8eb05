// A store for tests of queues: a real server, a clock that the test sets, and lost replies.

import { Redis } from 'ioredis';
import { type Script, script } from '../../../../src/client/jobs/lua.js';
import {
  type JobStore,
  RedisJobStore,
  type StoreValue,
  type Waiter,
} from '../../../../src/client/jobs/store.js';
import { readLuaBinary } from '../../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../../src/store/lua/lua-vm.js';
import { HAS_REDIS, RedisServer } from '../../../harness/redis-server.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { startServer } from '../../store/server/test-server.js';

const CLOCK_KEY = 'test:clock';

export class TestStore implements JobStore {
  readonly redis: Redis;
  readonly #store: RedisJobStore;
  readonly #scripts = new Map<Script, Script>();
  #time: number | null = null;
  /** Returns true to simulate a lost reply, which runs the script a second time. */
  losesReply: () => boolean = () => false;
  /** Called with each step and its reply. */
  onStep: (script: Script, reply: string) => void = () => {};

  constructor(port: number) {
    this.redis = new Redis(port, '127.0.0.1');
    this.#store = new RedisJobStore(this.redis);
  }

  /** Freezes the clock at the given time. Null restores the server's clock. */
  async setTime(ms: number | null): Promise<void> {
    this.#time = ms;
    if (ms !== null) await this.redis.set(CLOCK_KEY, ms);
  }

  async script(
    script: Script,
    keys: readonly string[],
    args: readonly StoreValue[],
  ): Promise<unknown> {
    const run = (): Promise<unknown> => this.#store.script(this.#timed(script), keys, args);
    const first = await run();
    const reply = this.losesReply() ? await run() : first;
    // Only the first element of an array reply is compared.
    const textOf = (each: unknown): string => String(Array.isArray(each) ? each[0] : each);
    const text = textOf(first);
    const again = textOf(reply);
    // The libraries would take a plain Error for a broken connection, and repeat the call.
    if (again !== text) throw new TypeError(`${script.name}: ${text}, then ${again}`);
    this.onStep(script, again);
    return reply;
  }

  command(name: string, ...args: readonly StoreValue[]): Promise<unknown> {
    if (name === 'time' && this.#time !== null) {
      return Promise.resolve([String(Math.floor(this.#time / 1_000)), `${this.#time % 1_000}000`]);
    }
    return this.#store.command(name, ...args);
  }

  bytes(key: string): Promise<Buffer | null> {
    return this.#store.bytes(key);
  }

  openWaiter(): Waiter {
    return this.#store.openWaiter();
  }

  #timed(original: Script): Script {
    if (this.#time === null) return original;
    const known = this.#scripts.get(original);
    if (known !== undefined) return known;
    const clock = `{ 0, call('GET', '${CLOCK_KEY}') * 1000 }`;
    const timed = script(original.name, original.lua.replaceAll("call('TIME')", clock));
    this.#scripts.set(original, timed);
    return timed;
  }
}

/** The servers that queues are tested with. */
export const SERVERS: readonly (readonly [string, () => Promise<TestServer>])[] = [
  ['Helios', startHelios],
  ...(HAS_REDIS ? [['redis-server', startRedis] as const] : []),
];

export interface TestServer {
  readonly store: TestStore;
  close(): Promise<void>;
}

async function startHelios(): Promise<TestServer> {
  const server = await startServer([], LuaInterpreter.of(readLuaBinary()));
  const store = new TestStore(server.port);
  return {
    store,
    async close() {
      store.redis.disconnect();
      await server.close();
    },
  };
}

async function startRedis(): Promise<TestServer> {
  const server = await RedisServer.start(temporaryDirectory());
  const store = new TestStore(server.port);
  return {
    store,
    async close() {
      store.redis.disconnect();
      await server.kill();
    },
  };
}
