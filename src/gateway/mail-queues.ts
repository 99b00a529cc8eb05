// The mail queue for the HTTP API, which is that of helios-cli. Commands run as the caller, so both
// take the same rights. A list of all messages may take long; those who ask for the same share it.

import { evaluate, type JobStore, repeated } from '../client/jobs/store.js';
import type { MailList, MailPage, MailState } from '../mail/queue/mail-entry.js';
import { type MailFilter, QueueControl } from '../mail/queue/queue-control.js';
import type { Server } from '../store/server/server.js';
import type { ApiCaller } from './access/authentication.js';
import { CachedValue } from './cached-value.js';
import type { DataClient } from './data-client.js';
import { readable } from './group-calls.js';
import { LocalReads } from './local-reads.js';

/** A request about the mail nodes with these keys. */
export interface About {
  readonly caller: ApiCaller | null;
  readonly data: DataClient;
  readonly input: { readonly namespace: string };
}

/** Of the time of a node, for lists that pages ask for all the time. */
const SHARE = 0.05;
const KEPT_MS_MAX = 300_000;
/** Lists that are kept, one for each question. */
const LISTS_MAX = 50;
/** Messages among which the oldest are looked for without a filter. */
const COMPARED_MAX = 20_000;
const WAITING: readonly MailState[] = ['active', 'incoming', 'deferred', 'hold'];

export class MailQueues {
  readonly #server: Server;
  /** By question; the one that was not used for longest goes first. */
  readonly #lists = new Map<string, CachedValue<MailList>>();
  /** Changes that this node has made. */
  #changes = 0;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Rejects with a ReplyError if the caller may not read the queue. */
  async read(call: About): Promise<QueueControl> {
    if (this.#server.group.machine.slots.map !== null)
      return this.#control(call, this.#store(call));
    await readable(this.#server);
    const local = new LocalReads(this.#server, call.caller!.user.permissions);
    const refuse = (): never => {
      throw new Error('the queue is only read here');
    };
    return this.#control(call, {
      command: (name, ...args) => local.command(name, ...args),
      bytes: (key) => local.bytes(key),
      script: refuse,
      openWaiter: refuse,
    });
  }

  change(call: About): QueueControl {
    this.#changes += 1;
    return this.#control(call, this.#store(call));
  }

  #store({ data }: About): JobStore {
    const { clock } = this.#server;
    return {
      command: (name, ...args) => data.call(name, ...args),
      bytes: (key) => data.bytes('get', key),
      script: (script, keys, args, withinMs) =>
        repeated(() => evaluate(data, script, keys, args), withinMs, clock),
      openWaiter: () => {
        throw new Error('nobody waits for mail here');
      },
    };
  }

  async list(call: About, filter: MailFilter, limit: number): Promise<MailPage> {
    const control = await this.read(call);
    const counts = await control.counts();
    const { states = WAITING, from, to, olderThanMs } = filter;
    const total = states.reduce((sum, state) => sum + counts[state], 0);
    const isWhole = from === undefined && to === undefined && olderThanMs === undefined;
    if (isWhole && total > COMPARED_MAX) {
      return { total, counts, messages: await control.next(states, limit), is_partial: true };
    }
    const found = await this.#listed(call, filter, limit).get();
    return { ...found, total: isWhole ? total : found.total, counts, is_partial: false };
  }

  #listed(call: About, filter: MailFilter, limit: number): CachedValue<MailList> {
    const question = JSON.stringify([call.caller!.user.name, call.input.namespace, filter, limit]);
    const make = async (): Promise<MailList> => (await this.read(call)).list(filter, limit);
    const list =
      this.#lists.get(question) ??
      new CachedValue(this.#server.clock, make, {
        share: SHARE,
        keptMax: KEPT_MS_MAX,
        subject: () => this.#changes,
      });
    this.#lists.delete(question);
    this.#lists.set(question, list);
    const [oldest] = this.#lists.keys();
    if (this.#lists.size > LISTS_MAX && oldest !== undefined) this.#lists.delete(oldest);
    return list;
  }

  #control({ input }: About, store: JobStore): QueueControl {
    const { clock, group } = this.#server;
    // Times of messages are compared with that of the store.
    return new QueueControl(store, input.namespace, { ...clock, now: () => group.now() });
  }
}
