// Tracks the other members' subscriber counts, for PUBLISH and PUBSUB replies. Each member sends
// all its counts on a new link, and then only changes. The messages themselves travel through the
// log. The keys that blocked clients wait for are tracked in the same way.

import { GlobIndex } from '../base/glob-index.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { PeerLinks } from '../peer/links.js';
import {
  type CountedSubscription,
  type CountKind,
  encodeSubscribers,
  SUBSCRIPTION_KINDS,
  type SubscriberCount,
  type SubscriberUpdate,
} from '../peer/subscribers-codec.js';
import type { RaftCore } from '../raft/core.js';
import { allMembers } from '../raft/membership.js';
import type { OwnSubscribers, RemoteSubscribers } from './group.js';

export interface SubscriberCountsDeps {
  readonly core: Pick<RaftCore<LoggedRecord>, 'id' | 'membership'>;
  readonly links: Pick<PeerLinks, 'isUp' | 'isSending' | 'sendFrame'>;
  /** Asks for a call of `flush`. */
  readonly schedule: () => void;
}

const NAMES_PER_FRAME = 4096;

/** The counts reported by one member. */
class MemberCounts {
  readonly channels = new Map<string, number>();
  readonly patterns = new GlobIndex<number>();
  readonly shardChannels = new Map<string, number>();
  readonly waitedKeys = new Map<string, number>();

  note({ kind, name, count }: SubscriberCount): void {
    if (count === 0) this[kind].delete(name);
    else this[kind].set(name, count);
  }
}

export class SubscriberCounts implements RemoteSubscribers {
  own: OwnSubscribers = () => [];
  ownWaitedKeys: () => Iterable<string> = () => [];
  onChange: RemoteSubscribers['onChange'] = () => {};
  hasWaitedKeys = false;
  readonly #deps: SubscriberCountsDeps;
  readonly #countsByMember = new Map<string, MemberCounts>();
  #unsentChanges: SubscriberCount[] = [];
  /** The counts still to be sent to each newly connected member. */
  readonly #initialSyncs = new Map<string, Iterator<SubscriberCount>>();

  constructor(deps: SubscriberCountsDeps) {
    this.#deps = deps;
  }

  changed(kind: CountKind, name: string, count: number): void {
    if (this.#unsentChanges.length === 0) this.#deps.schedule();
    this.#unsentChanges.push({ kind, name, count });
  }

  countOf(kind: CountKind, name: string): number {
    let sum = 0;
    for (const member of this.#countsByMember.values()) sum += member[kind].get(name) ?? 0;
    return sum;
  }

  /** True if any other member has a subscriber or a blocked client. */
  get hasRemote(): boolean {
    for (const { channels, patterns, shardChannels, waitedKeys } of this.#countsByMember.values()) {
      if (channels.size + patterns.size + shardChannels.size + waitedKeys.size > 0) return true;
    }
    return false;
  }

  countMatching(channel: string): number {
    let sum = 0;
    for (const { patterns } of this.#countsByMember.values()) {
      if (patterns.size === 0) continue;
      patterns.forEachMatch(channel, (count) => {
        sum += count;
      });
    }
    return sum;
  }

  *names(kind: CountedSubscription): IterableIterator<string> {
    for (const member of this.#countsByMember.values()) {
      for (const [name] of member[kind].entries()) yield name;
    }
  }

  onPeer(from: string, { fresh, counts }: SubscriberUpdate): void {
    if (fresh) this.onLinkDown(from);
    const member = this.#countsByMember.getOrInsertComputed(from, () => new MemberCounts());
    for (const count of counts) {
      member.note(count);
      if (count.kind !== 'waitedKeys') this.onChange(count.kind, count.name);
    }
    this.#updateWaitedKeys();
  }

  #updateWaitedKeys(): void {
    const members = [...this.#countsByMember.values()];
    this.hasWaitedKeys = members.some(({ waitedKeys }) => waitedKeys.size > 0);
  }

  /** True while a new link has not received all counts. */
  get isSyncing(): boolean {
    return this.#initialSyncs.size > 0;
  }

  onLinkUp(to: string): void {
    this.#deps.links.sendFrame(to, encodeSubscribers({ fresh: true, counts: [] }));
    this.#initialSyncs.set(to, this.#localCounts());
    this.#deps.schedule();
  }

  /** Subscribers on an unreachable member are not counted. */
  onLinkDown(from: string): void {
    const member = this.#countsByMember.get(from);
    if (member === undefined) return;
    this.#countsByMember.delete(from);
    this.#updateWaitedKeys();
    for (const kind of SUBSCRIPTION_KINDS) {
      for (const [name] of member[kind].entries()) this.onChange(kind, name);
    }
  }

  /** Sends pending updates. Call once per turn. */
  flush(): void {
    if (this.#unsentChanges.length > 0) this.#sendChanges();
    if (this.#initialSyncs.size > 0) this.#continueInitialSyncs();
  }

  #sendChanges(): void {
    const changes = this.#unsentChanges;
    this.#unsentChanges = [];
    const { core, links } = this.#deps;
    const members = allMembers(core.membership).filter((id) => id !== core.id && links.isUp(id));
    if (members.length === 0) return;
    for (let at = 0; at < changes.length; at += NAMES_PER_FRAME) {
      const counts = changes.slice(at, at + NAMES_PER_FRAME);
      for (const id of members) this.#send(id, counts);
    }
  }

  #send(to: string, counts: readonly SubscriberCount[]): void {
    const { links } = this.#deps;
    if (counts.length > 0) links.sendFrame(to, encodeSubscribers({ fresh: false, counts }));
  }

  /** One frame for each member at a time: there may be a million names. */
  #continueInitialSyncs(): void {
    const { links, schedule } = this.#deps;
    for (const [id, left] of this.#initialSyncs) {
      if (links.isSending(id)) continue;
      const counts: SubscriberCount[] = [];
      let next = left.next();
      while (next.done !== true) {
        counts.push(next.value);
        if (counts.length === NAMES_PER_FRAME) break;
        next = left.next();
      }
      if (next.done === true) this.#initialSyncs.delete(id);
      this.#send(id, counts);
      schedule();
    }
  }

  /** Iterates over the local counts. Concurrent changes are sent separately. */
  *#localCounts(): IterableIterator<SubscriberCount> {
    for (const kind of SUBSCRIPTION_KINDS) {
      for (const [name, { size }] of this.own(kind)) yield { kind, name, count: size };
    }
    for (const name of this.ownWaitedKeys()) yield { kind: 'waitedKeys', name, count: 1 };
  }
}
