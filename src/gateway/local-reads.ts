// Reads the data of this node without a client, for what looks at thousands of keys. The node has
// to be up to date before (group-calls.ts), and to have all keys: there is one group.

import type { JobStore } from '../client/jobs/store.js';
import { pause } from '../platform/deadline.js';
import type { User } from '../store/machine/acl/users.js';
import { DoubleReply, ErrorReply, ItemsReply, type Reply } from '../store/resp/reply.js';
import type { Server } from '../store/server/server.js';
import { ReplyError } from './exchange.js';

type Value = string | number | null | readonly Value[];

/** ms until others have their turn. The clock is not read for each command. */
const SLICE_MS = 5;
const COMMANDS_TO_LOOK = 50;
/** Needs no encoding. */
const ASCII = /^[ -~]*$/;

export class LocalReads implements Pick<JobStore, 'command'> {
  readonly #server: Server;
  readonly #permissions: User['permissions'];
  #commands = 0;
  /** Monotonic ms. */
  #sliceEnd = 0;

  /** `permissions`: of the user who asks; null for everything. */
  constructor(server: Server, permissions: User['permissions'] = null) {
    this.#server = server;
    this.#permissions = permissions;
  }

  async command(name: string, ...args: readonly (string | Buffer | number)[]): Promise<Value> {
    return plain(await this.#read(name, args));
  }

  async bytes(key: string): Promise<Buffer | null> {
    const reply = await this.#read('get', [key]);
    return typeof reply === 'string' ? Buffer.from(reply, 'latin1') : null;
  }

  async #read(name: string, args: readonly (string | Buffer | number)[]): Promise<Reply> {
    const { commands, group, clock } = this.#server;
    this.#commands += 1;
    if (this.#commands % COMMANDS_TO_LOOK === 0 && clock.monotonic() > this.#sliceEnd) {
      await pause(clock, 0);
      this.#sliceEnd = clock.monotonic() + SLICE_MS;
    }
    const now = group.now();
    if (name === 'time') return [String(Math.floor(now / 1000)), String((now % 1000) * 1000)];
    const words = [name, ...args.map((arg) => latin1Of(String(arg)))];
    const reply = group.machine.read(commands.get(name)!, words, 0, now, 0, this.#permissions);
    if (reply instanceof ErrorReply) throw new ReplyError(reply.text);
    return reply;
  }
}

function latin1Of(text: string): string {
  return ASCII.test(text) ? text : Buffer.from(text).latin1Slice();
}

/** Of the replies that reads of keys have. */
function plain(reply: Reply): Value {
  if (typeof reply === 'string') {
    return ASCII.test(reply) ? reply : Buffer.from(reply, 'latin1').toString();
  }
  if (reply instanceof DoubleReply) return String(reply.value);
  if (reply instanceof ItemsReply) return reply.items.map(plain);
  if (Array.isArray(reply)) return (reply as readonly Reply[]).map(plain);
  return reply as number | null;
}
