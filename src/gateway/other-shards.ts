// Runs commands whose keys another group has (docs/operate/sharding.md). The caller was allowed to
// run them here, and the groups trust each other: there they run as the node.

import { pause } from '../platform/deadline.js';
import type { Server } from '../store/server/server.js';
import { Shards } from '../store/server/sharding/shards.js';
import { type Argument, CLOSED, Exchange, type RawAnswer, ReplyError } from './exchange.js';

/** While slots move, two groups may send a command to and fro for a moment. */
const ATTEMPTS = 50;
const PAUSE_MS = 20;

export class OtherShards {
  readonly #server: Server;
  /** By shard and oldest valid secret: the other side closes links whose secret is retired. */
  readonly #exchanges = new Map<string, Promise<Exchange>>();
  readonly #close = new Set<() => void>();
  #open = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Commands without an answer. */
  get open(): number {
    return this.#open;
  }

  /** Sends a command where its keys are, `here` first. */
  async send(
    args: readonly Argument[],
    here: (args: readonly Argument[]) => Promise<RawAnswer>,
  ): Promise<RawAnswer> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await here(args);
      } catch (error) {
        const slot = slotOf(error);
        if (slot === null || attempt > ATTEMPTS) throw error;
        const answer = await this.#sendTo(slot, args);
        if (answer !== undefined) return answer;
      }
      await pause(this.#server.clock, PAUSE_MS);
    }
  }

  close(): void {
    for (const close of this.#close) close();
  }

  /** Undefined if the slot is not there either. */
  async #sendTo(slot: number, args: readonly Argument[]): Promise<RawAnswer | undefined> {
    this.#open += 1;
    try {
      const group = this.#server.group.machine.slots.map?.ownerOf(slot) ?? '';
      const exchange = await this.#exchangeWith(group);
      return await exchange.send(args);
    } catch (error) {
      if (slotOf(error) !== null) return undefined;
      throw error;
    } finally {
      this.#open -= 1;
    }
  }

  #exchangeWith(group: string): Promise<Exchange> {
    const key = `${group} ${this.#server.group.machine.slots.secrets.oldestId}`;
    const known = this.#exchanges.get(key);
    if (known !== undefined) return known;
    const made = this.#connect(group, key);
    this.#exchanges.set(key, made);
    made.catch(() => this.#exchanges.delete(key));
    return made;
  }

  async #connect(group: string, key: string): Promise<Exchange> {
    const groups = Shards.of(this.#server);
    if (groups === null) throw new ReplyError('CLUSTERDOWN the other groups cannot be reached');
    const link = await groups.openLink(group).catch((error: Error) => {
      throw new ReplyError(`CLUSTERDOWN the group of the key cannot be reached: ${error.message}`);
    });
    const exchange = new Exchange((bytes) => link.write(bytes));
    const close = (): void => link.close();
    link.pass((bytes) => exchange.take(bytes));
    link.onEnd(() => {
      exchange.end(new ReplyError(CLOSED));
      this.#exchanges.delete(key);
      this.#close.delete(close);
    });
    this.#close.add(close);
    return exchange;
  }
}

/** The slot that another group has, if that is the error. */
function slotOf(error: unknown): number | null {
  const [, slot] = (error instanceof ReplyError && /^MOVED (\d+) /.exec(error.message)) || [];
  return slot === undefined ? null : Number(slot);
}
