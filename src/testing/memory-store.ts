// An in-process job store that runs the real commands and scripts, without network or disk.

import RedisParser from 'redis-parser';
import { argumentError } from '../base/library/options.js';
import { type RedisClient, RedisJobStore, type StoreValue } from '../client/jobs/store.js';
import { libraryClock } from '../client/platform/library-clock.js';
import { readLuaBinary } from '../platform/lua-binary.js';
import type { Clock } from '../platform/time/clock.js';
import { LuaInterpreter } from '../store/lua/lua-vm.js';
import { Machine } from '../store/machine/machine.js';
import { encodeReply } from '../store/resp/encoder.js';
import { decodeReply, latin1Of, type RawReply } from '../store/resp/pipeline.js';
import type { Reply } from '../store/resp/reply.js';
import { encodeCommand } from '../store/resp/request.js';
import { allCommands } from '../store/server/commands/registry.js';

const ORIGIN = { node: 'memory', incarnation: 1 };

export class MemoryJobStore extends RedisJobStore {
  readonly isAlone = true;

  /**
   * Creates an empty store. Its queues and workers use `clock`, by default the system clock.
   *
   * @example
   * const clock = new TestClock();
   * const queue = new JobQueue(new MemoryJobStore(clock), 'emails');
   * await queue.enqueue({ payload: 'hello', delayMs: 60_000 });
   * await clock.advance(60_000);
   */
  constructor(clock: Clock = libraryClock) {
    if (typeof clock?.monotonic !== 'function') {
      throw argumentError('E_CONFIG', 'new MemoryJobStore(clock)', clock, 'a TestClock');
    }
    super(new MemoryClient(new InMemoryServer(clock)), clock);
  }
}

/** Applies commands directly to a state machine, without a log. */
class InMemoryServer {
  readonly clock: Clock;
  readonly #machine: Machine;
  /** Blocked commands, which are woken after the next non-blocking command. */
  readonly waiting = new Set<() => void>();
  #seq = 0;

  constructor(clock: Clock) {
    this.clock = clock;
    this.#machine = new Machine(ORIGIN, LuaInterpreter.of(readLuaBinary()), allCommands);
    this.#machine.beginCluster();
  }

  run(args: readonly string[], waits: boolean): Reply {
    let reply: Reply = null;
    this.#seq += 1;
    const run = { ...ORIGIN, firstSeq: this.#seq, count: 1, watchIndex: 0, user: 0 };
    const index = this.#machine.appliedIndex + 1;
    const entry = {
      index,
      term: 1,
      kind: 'batch',
      time: Math.floor(this.clock.now()),
      seed: index,
    } as const;
    this.#machine.apply(
      { ...entry, outOfMemory: false, runs: [run], payload: encodeCommand(args) },
      { beforeApply: () => {}, applied: (_, result) => (reply = result) },
    );
    if (waits) return reply;
    const woken = [...this.waiting];
    this.waiting.clear();
    for (const wake of woken) this.clock.endOfTurn(wake);
    return reply;
  }
}

class MemoryClient implements RedisClient {
  readonly #server: InMemoryServer;
  /** Aborts this connection's blocked commands. */
  #disconnectController = new AbortController();

  constructor(memory: InMemoryServer) {
    this.#server = memory;
  }

  async call(command: string, ...args: readonly StoreValue[]): Promise<unknown> {
    return decodeReply(await this.#execute([command, ...args].map(latin1Of)));
  }

  async getBuffer(key: string): Promise<Buffer | null> {
    return (await this.#execute(['get', latin1Of(key)])) as Buffer | null;
  }

  duplicate(): MemoryClient {
    return new MemoryClient(this.#server);
  }

  disconnect(): void {
    this.#disconnectController.abort();
    this.#disconnectController = new AbortController();
  }

  on(): this {
    return this;
  }

  /** Emulates TIME, and the two blocking commands that queues use. */
  async #execute(args: readonly string[]): Promise<RawReply> {
    const [name = ''] = args;
    if (name === 'time') return this.#timeReply();
    if (name === 'bzpopmin') {
      return this.#runBlocking(['zpopmin', ...args.slice(1, -1)], Number(args.at(-1)) * 1_000);
    }
    const block = name === 'xread' ? args.indexOf('BLOCK') : -1;
    if (block < 0) return this.#run(args);
    return this.#runBlocking(args.toSpliced(block, 2), Number(args[block + 1]));
  }

  #timeReply(): RawReply {
    const now = Math.floor(this.#server.clock.now());
    return [String(Math.floor(now / 1_000)), `${now % 1_000}000`];
  }

  async #runBlocking(args: readonly string[], ms: number): Promise<RawReply> {
    const { clock, waiting } = this.#server;
    const { signal } = this.#disconnectController;
    const deadline = clock.monotonic() + ms;
    for (;;) {
      const found = this.#run(args, true);
      if (Array.isArray(found) && found.length > 0) return found;
      const left = deadline - clock.monotonic();
      if (left <= 0) return null;
      await new Promise<void>((resolve) => {
        const go = (): void => {
          timer.cancel();
          waiting.delete(go);
          signal.removeEventListener('abort', go);
          resolve();
        };
        const timer = clock.after(left, go);
        waiting.add(go);
        signal.addEventListener('abort', go);
      });
      if (signal.aborted) throw new Error('the connection was closed');
    }
  }

  #run(args: readonly string[], waits = false): RawReply {
    let answer: RawReply = null;
    let failure: Error | null = null;
    const parser = new RedisParser({
      returnBuffers: true,
      returnReply: (reply: RawReply) => (answer = reply),
      returnError: (error: Error) => (failure = error),
    });
    parser.execute(Buffer.from(encodeReply(this.#server.run(args, waits), 2), 'latin1'));
    if (failure !== null) throw failure;
    return answer;
  }
}
