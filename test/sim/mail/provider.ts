// A mail provider or a smarthost: its hosts, and the behaviours with which it judges mail.
// provider-session.ts speaks the protocol. Tests may change a behaviour at any time.

import type { SimLoop } from '../runtime/loop.js';
import { Chance } from './chance.js';
import { type Copy, type Ledger, mailboxState, type RefusalCause } from './ledger.js';
import type { SimSocket } from './socket.js';
import { replyFor, type Wording } from './wording.js';

export const SPAM_MARK = 'Buy cheap watches';

export type SessionStep = 'greeting' | 'EHLO' | 'MAIL' | 'RCPT' | 'DATA' | 'dot' | 'final reply';

/** How a receiver sees a mail node. */
export interface Caller {
  readonly process: string;
  readonly address: string;
  readonly isListed: boolean;
  readonly hasReverseDns: boolean;
}

export interface MailHost {
  readonly name: string;
  readonly address: string;
  readonly priority: number;
  /** A `down` host refuses connections, and a `silent` one never answers. */
  state: 'up' | 'down' | 'silent';
  /** A backup MX with an outdated table, which knows no mailbox. */
  isStale: boolean;
}

export class Behaviour {
  wording: Wording = 'postfix';
  /** Replaces the wording of every refusal. */
  reply: string | null = null;
  offersPipelining = true;
  /** How long a new triple of client, sender and recipient is deferred. */
  greylistMs = 0;
  /** Defers MAIL above this many messages per client in 10 s. */
  throttle = Infinity;
  /** Defers MAIL above this many messages of all clients in 20 s. */
  sharedThrottle = Infinity;
  /** Refuses RCPT above this many recipients per `quotaMs`, as an hourly limit does. */
  quota = Infinity;
  quotaMs = 20_000;
  connectionsMax = Infinity;
  messagesPerConnection = Infinity;
  /** The step at which a listed client is refused. */
  refusesListedAt: 'greeting' | 'RCPT' = 'RCPT';
  refusesAccount = false;
  /** Refuses every recipient for this cause. */
  refusesAll: RefusalCause | null = null;
  /** Takes precedence over the state of the mailbox. */
  scriptedRefusal: (to: string, caller: Caller) => RefusalCause | null = () => null;
  /** Takes precedence over all other behaviours. `text` is the message, and empty before the dot. */
  refusalAt: (step: SessionStep, caller: Caller, text: string) => RefusalCause | null = () => null;
  /** The probability of a hang-up at each step. */
  hangUpRate = 0;
  /** How long the reply to a step takes. With Infinity it never comes. */
  delayMs: (step: SessionStep, caller: Caller) => number = () => 0;
}

const THROTTLE_WINDOW_MS = 10_000;

export class Provider extends Behaviour {
  readonly name: string;
  readonly hosts: readonly MailHost[];
  readonly loop: SimLoop;
  readonly ledger: Ledger;
  readonly chance: Chance;
  /** The callers of the open connections. */
  readonly connections = new Map<SimSocket, Caller>();
  /** Called for each new connection. */
  onConnection: () => void = () => {};
  /** Called after each step that a node has sent, before the reply. */
  onStep: (step: SessionStep, caller: Caller) => void = () => {};
  /** Called with the copies of each accepted transaction, before the reply. */
  onCopies: (copies: readonly Copy[]) => void = () => {};
  readonly #firstSeenAt = new Map<string, number>();
  readonly #usesByKey = new Map<string, number[]>();

  constructor(name: string, hosts: readonly MailHost[], loop: SimLoop, ledger: Ledger) {
    super();
    this.name = name;
    this.hosts = hosts;
    this.loop = loop;
    this.ledger = ledger;
    this.chance = new Chance(loop.newRng());
  }

  set state(state: MailHost['state']) {
    this.loop.note(this.name, `all hosts are ${state}`);
    for (const host of this.hosts) host.state = state;
  }

  /** Ends the behaviours that could keep mail out for ever. */
  heal(): void {
    for (const host of this.hosts) host.state = 'up';
    this.hangUpRate = 0;
    this.quota = Infinity;
    this.throttle = Infinity;
    this.sharedThrottle = Infinity;
    this.refusesAccount = false;
    this.refusesAll = null;
  }

  isBackup({ priority }: MailHost): boolean {
    return priority > this.hosts[0]!.priority;
  }

  judgeConnection(caller: Caller): RefusalCause | null {
    if (caller.isListed && this.refusesListedAt === 'greeting') return 'listed';
    return this.connections.size > this.connectionsMax ? 'connections' : null;
  }

  judgeSender({ address }: Caller): RefusalCause | null {
    if (this.refusesAccount) return 'account';
    if (!this.#take('messages', this.sharedThrottle, 2 * THROTTLE_WINDOW_MS)) return 'throttled';
    return this.#take(address, this.throttle, THROTTLE_WINDOW_MS) ? null : 'throttled';
  }

  judgeRecipient(caller: Caller, host: MailHost, from: string, to: string): RefusalCause | null {
    if (caller.isListed) return 'listed';
    if (!caller.hasReverseDns) return 'no reverse DNS';
    const scripted = this.refusesAll ?? this.scriptedRefusal(to, caller);
    if (scripted !== null) return scripted;
    const state = host.isStale ? 'stale' : mailboxState(to);
    if (state !== 'live') return state;
    const triple = `${caller.address} ${from} ${to}`;
    const firstSeenAt = this.#firstSeenAt.get(triple) ?? this.loop.now;
    this.#firstSeenAt.set(triple, firstSeenAt);
    if (this.loop.now < firstSeenAt + this.greylistMs) return 'greylisted';
    return this.#take('recipients', this.quota, this.quotaMs) ? null : 'quota';
  }

  judgeContent(text: string): RefusalCause | null {
    return text.includes(SPAM_MARK) ? 'spam' : null;
  }

  /** Records a refusal, and returns its reply. */
  refuse(cause: RefusalCause, caller: Caller, host: MailHost, to = ''): string {
    const reply = this.reply ?? replyFor(this.wording, cause, to, caller.address);
    this.ledger.refusals.push({
      cause,
      to,
      process: caller.process,
      address: caller.address,
      at: this.loop.now,
      provider: this.name,
      isFromBackup: this.isBackup(host),
      reply,
    });
    this.ledger.count(cause);
    this.loop.note(this.name, `refuses ${to || caller.process} (${cause}): ${reply}`);
    return reply;
  }

  #take(key: string, max: number, windowMs: number): boolean {
    const recent = (this.#usesByKey.get(key) ?? []).filter((at) => at > this.loop.now - windowMs);
    const hasRoom = recent.length < max;
    this.#usesByKey.set(key, hasRoom ? [...recent, this.loop.now] : recent);
    return hasRoom;
  }
}
