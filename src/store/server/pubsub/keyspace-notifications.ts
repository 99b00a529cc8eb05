// notify-keyspace-events: messages about changes of keys. They do not go through the log: each
// member makes them out of the entries that it applies. Those about keys that were read and not
// found (class `m`) come from the node whose client has read them. Without a selected class nothing
// listens.

import { EVENTS, type EventName, type KeyspaceListener } from '../../keyspace/events.js';
import type { Server } from '../server.js';
import type { PubSub } from './pubsub.js';

const CLASSES = new Map<string, readonly string[]>(Object.entries(EVENTS));
/** What `A` stands for. */
const COMMON = [...CLASSES.keys()].filter((letter) => letter !== 'none' && letter !== 'n');

export class KeyspaceNotifications implements KeyspaceListener {
  readonly #server: Server;
  readonly #pubsub: PubSub;
  #selected: ReadonlySet<string> = new Set();
  /** A message with the event in the channel of the key, and the other way round. */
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
    // The copy of a key that moves may expire while its owner has given it more time.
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
