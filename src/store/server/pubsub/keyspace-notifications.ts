// Keyspace notifications (notify-keyspace-events). Each member generates them from the entries that
// it applies. Key-miss events (class `m`) come only from the node that served the read. No listener
// is registered while notifications are off.

import { EVENTS, type EventName, type KeyspaceListener } from '../../keyspace/events.js';
import type { Server } from '../server.js';
import type { PubSub } from './pubsub.js';

const CLASSES = new Map<string, readonly string[]>(Object.entries(EVENTS));
/** The event classes that `A` includes. */
const COMMON = [...CLASSES.keys()].filter((letter) => letter !== 'none' && letter !== 'n');

export class KeyspaceNotifications implements KeyspaceListener {
  readonly #server: Server;
  readonly #pubsub: PubSub;
  #selected: ReadonlySet<string> = new Set();
  /** Whether to publish on `__keyspace@` channels (K) and on `__keyevent@` channels (E). */
  #toKeys = false;
  #toEvents = false;

  constructor(server: Server, pubsub: PubSub) {
    this.#server = server;
    this.#pubsub = pubsub;
    server.settings.onChange(() => this.#select());
    this.#select();
  }

  #select(): void {
    const { machine } = this.#server.group;
    const { keyspace } = machine;
    const letters = [...this.#server.settings.values.notifyKeyspaceEvents];
    this.#toKeys = letters.includes('K');
    this.#toEvents = letters.includes('E');
    const isSent = this.#toKeys || this.#toEvents;
    const classes = letters.flatMap((letter) => (letter === 'A' ? COMMON : letter));
    const events = classes.flatMap((letter) => CLASSES.get(letter) ?? []);
    keyspace.removeListener(this);
    this.#selected = new Set(isSent ? events : []);
    if (this.#selected.size > 0) keyspace.addListener(this);
    const missed = (db: number, key: string): void => {
      if (!machine.appliesForeign) this.#send(db, key, 'keymiss');
    };
    keyspace.onMiss = isSent && letters.includes('m') ? missed : null;
  }

  keyChanged(db: number, key: string, event: EventName): void {
    if (!this.#selected.has(event)) return;
    // Skip copies of migrating keys, which may expire although the owner has extended their TTL.
    if (!this.#server.group.machine.keyspace.isElsewhere?.(key)) this.#send(db, key, event);
  }

  databaseChanged(): void {}

  #send(db: number, key: string, event: string): void {
    const pubsub = this.#pubsub;
    if (pubsub.channels === 0 && pubsub.patterns === 0) return;
    if (this.#toKeys) pubsub.publish(`__keyspace@${db}__:${key}`, event);
    if (this.#toEvents) pubsub.publish(`__keyevent@${db}__:${event}`, key);
  }
}
