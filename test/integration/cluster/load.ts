// Clients that write through ioredis and record which writes were acknowledged, refused, or have an
// unknown outcome, so that the data can be checked at the end.

import { Redis } from 'ioredis';
import { isDefinite } from '../../harness/definite-errors.js';
import { sleep } from '../../harness/waiting.js';

export interface WriteTally {
  /** Values returned by acknowledged INCRs. */
  readonly counts: number[];
  readonly pushed: Set<string>;
  readonly maybePushed: Set<string>;
  readonly set: Map<string, string>;
  unknownIncrements: number;
}

/** A client that never repeats a command by itself. */
export function strictClient(port: number): Redis {
  const client = new Redis({
    port,
    host: '127.0.0.1',
    retryStrategy: () => 20,
    autoResendUnfulfilledCommands: false,
    maxRetriesPerRequest: 0,
    enableOfflineQueue: true,
  });
  client.on('error', () => {});
  return client;
}

/** The reply as text, or the message of the error. */
export async function replyOrError(reply: Promise<unknown>): Promise<string> {
  try {
    return String(await reply);
  } catch (error) {
    return (error as Error).message;
  }
}

/** Time limit for pending commands at the end, before their connections are closed. */
const STOP_MS_MAX = 15_000;

/** Pause between a client's commands, which leaves CPU time for the nodes. */
const PAUSE_MS = 2;

export class Load {
  readonly tally: WriteTally = {
    counts: [],
    pushed: new Set(),
    maybePushed: new Set(),
    set: new Map(),
    unknownIncrements: 0,
  };
  readonly #clients: Redis[] = [];
  readonly #loops: Promise<void>[] = [];
  #running = true;
  #next = 0;

  /** Starts `perNode` clients on each port. */
  constructor(ports: readonly number[], perNode: number) {
    for (const port of ports) {
      for (let i = 0; i < perNode; i++) {
        const client = strictClient(port);
        this.#clients.push(client);
        this.#loops.push(this.#loop(client));
      }
    }
  }

  get acknowledged(): number {
    return this.tally.counts.length + this.tally.pushed.size + this.tally.set.size;
  }

  /** Ends the loops. Pending commands end as acknowledged or unknown. */
  async stop(): Promise<WriteTally> {
    this.#running = false;
    await Promise.race([Promise.all(this.#loops), sleep(STOP_MS_MAX)]);
    for (const client of this.#clients) client.disconnect();
    await Promise.all(this.#loops);
    return this.tally;
  }

  async #loop(client: Redis): Promise<void> {
    while (this.#running) {
      const n = this.#next++;
      const step = [this.#increment, this.#push, this.#store][n % 3]!;
      await step.call(this, client, n);
      await sleep(PAUSE_MS);
    }
  }

  async #increment(client: Redis): Promise<void> {
    try {
      this.tally.counts.push(await client.incr('count'));
    } catch (error) {
      if (!isRefusal(error)) this.tally.unknownIncrements++;
    }
  }

  async #push(client: Redis, n: number): Promise<void> {
    const value = `v${n}`;
    try {
      await client.rpush('list', value);
      this.tally.pushed.add(value);
    } catch (error) {
      if (!isRefusal(error)) this.tally.maybePushed.add(value);
    }
  }

  async #store(client: Redis, n: number): Promise<void> {
    try {
      await client.set(`key:${n}`, `value:${n}`);
      this.tally.set.set(`key:${n}`, `value:${n}`);
    } catch {
      // Only acknowledged values are compared.
    }
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof Error && isDefinite(error.message);
}

export interface Verdict {
  readonly lost: string[];
  readonly doubled: string[];
}

/** Compares the data of one node with the replies that clients received. */
export async function verifyWrites(port: number, tally: WriteTally): Promise<Verdict> {
  const client = strictClient(port);
  const lost: string[] = [];
  const doubled: string[] = [];
  const count = Number(await client.get('count'));
  const { counts, unknownIncrements, pushed, maybePushed } = tally;
  if (count < counts.length) lost.push(`count is ${count}, acknowledged ${counts.length}`);
  if (count > counts.length + unknownIncrements) {
    doubled.push(`count is ${count}, at most ${counts.length} + ${unknownIncrements} were sent`);
  }
  if (new Set(counts).size !== counts.length) doubled.push('two INCRs had the same reply');
  const list = await client.lrange('list', 0, -1);
  const seen = new Set(list);
  if (seen.size !== list.length)
    doubled.push(`${list.length - seen.size} values are twice in the list`);
  for (const value of pushed) if (!seen.has(value)) lost.push(`${value} is not in the list`);
  for (const value of seen) {
    if (!pushed.has(value) && !maybePushed.has(value)) doubled.push(`${value} was never pushed`);
  }
  const names = [...tally.set.keys()];
  for (let i = 0; i < names.length; i += 500) {
    const part = names.slice(i, i + 500);
    const values = await client.mget(part);
    part.forEach((name, at) => {
      if (values[at] !== tally.set.get(name)) lost.push(`${name} is ${values[at]}`);
    });
  }
  client.disconnect();
  return { lost, doubled };
}
