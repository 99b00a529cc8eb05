// Reads the local keyspace directly, for requests that touch thousands of keys. The cluster must be
// unsharded, and the caller must first await `untilReadable` (group-calls.ts).

import RedisParser from 'redis-parser';
import type { JobStore } from '../client/jobs/store.js';
import { pause } from '../platform/time/deadline.js';
import type { User } from '../store/machine/acl/users.js';
import { type DataReply, latin1Of, ReplyError } from '../store/resp/pipeline.js';
import {
  DoubleReply,
  EncodedList,
  ErrorReply,
  ItemsReply,
  type Reply,
} from '../store/resp/reply.js';
import type { Server } from '../store/server/server.js';

/** How long to run before yielding to the event loop. */
const SLICE_MS = 5;
const COMMANDS_PER_CLOCK_CHECK = 50;
/** One of these can take a whole slice, so the clock is checked before each. */
const BULK_COMMANDS = new Set(['hscan', 'mget']);
/** So can a command with more arguments than this. */
const BULK_ARGUMENTS = 100;
/** ASCII text is the same in Latin-1 and UTF-8, so it needs no conversion. */
const ASCII = /^[ -~]*$/;

export class LocalReads implements Pick<JobStore, 'command'> {
  readonly #server: Server;
  readonly #permissions: User['permissions'];
  #commandCount = 0;
  /** Monotonic ms. */
  #yieldAt = 0;

  /** Null `permissions` allow everything. */
  constructor(server: Server, permissions: User['permissions'] = null) {
    this.#server = server;
    this.#permissions = permissions;
  }

  async command(name: string, ...args: readonly (string | Buffer | number)[]): Promise<DataReply> {
    return toPlainValue(await this.#read(name, args));
  }

  async bytes(key: string): Promise<Buffer | null> {
    const reply = await this.#read('get', [key]);
    return typeof reply === 'string' ? Buffer.from(reply, 'latin1') : null;
  }

  async #read(name: string, args: readonly (string | Buffer | number)[]): Promise<Reply> {
    const { commands, group, clock } = this.#server;
    this.#commandCount += 1;
    const isCheckDue =
      BULK_COMMANDS.has(name) ||
      args.length > BULK_ARGUMENTS ||
      this.#commandCount % COMMANDS_PER_CLOCK_CHECK === 0;
    if (isCheckDue && clock.monotonic() > this.#yieldAt) {
      await pause(clock, 0);
      this.#yieldAt = clock.monotonic() + SLICE_MS;
    }
    const now = group.now();
    if (name === 'time') return [String(Math.floor(now / 1000)), String((now % 1000) * 1000)];
    const words = [name, ...args.map(latin1Of)];
    const reply = group.machine.read(commands.get(name)!, words, 0, now, 0, this.#permissions);
    if (reply instanceof ErrorReply) throw new ReplyError(reply.text);
    return reply;
  }
}

/** Converts a reply to plain values. Handles only the reply types of read commands. */
function toPlainValue(reply: Reply): DataReply {
  if (typeof reply === 'string') {
    return ASCII.test(reply) ? reply : Buffer.from(reply, 'latin1').toString();
  }
  if (reply instanceof DoubleReply) return String(reply.value);
  if (reply instanceof ItemsReply) return reply.items.map(toPlainValue);
  if (reply instanceof EncodedList) return decodeList(reply);
  if (Array.isArray(reply)) return (reply as readonly Reply[]).map(toPlainValue);
  return reply as number | null;
}

function decodeList({ type, wire }: EncodedList): DataReply {
  const items: DataReply[] = [];
  const parser = new RedisParser({
    returnReply: (item: DataReply) => items.push(item),
    returnError(error) {
      throw error;
    },
  });
  parser.execute(Buffer.concat(wire.toBuffers()));
  return type === 'bulk' ? items[0]! : items;
}
