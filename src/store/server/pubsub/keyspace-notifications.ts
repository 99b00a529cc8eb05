// Keyspace notifications (notify-keyspace-events). Each member generates them from the entries that
// it applies. Key-miss events (class `m`) come only from the node that served the read. No listener
// is registered while notifications are off.

import { type EventName, eventsOfClasses, type KeyspaceListener } from '../../keyspace/events.js';
import type { Server } from '../server.js';
import type { PubSub } from './pubsub.js';

export class KeyspaceNotifications implements KeyspaceListener {
  readonly #server: Server;
  readonly #pubsub: PubSub;
  #enabledEvents: ReadonlySet<string> = new Set();
  /** Whether to publish on `__keyspace@` channels (K) and on `__keyevent@` channels (E). */
  #sendsKeyspace = false;
  #sendsKeyevent = false;

  constructor(server: Server, pubsub: PubSub) {
    this.#server = server;
    this.#pubsub = pubsub;
    server.settings.onChange(() => this.#applySetting());
    this.#applySetting();
  }

  #applySetting(): void {
    const { machine } = this.#server.group;
    const { keyspace } = machine;
    const letters = this.#server.settings.values.notifyKeyspaceEvents;
    this.#sendsKeyspace = letters.includes('K');
    this.#sendsKeyevent = letters.includes('E');
    const isSent = this.#sendsKeyspace || this.#sendsKeyevent;
    keyspace.removeListener(this);
    this.#enabledEvents = eventsOfClasses(isSent ? letters : '');
    if (this.#enabledEvents.size > 0) keyspace.addListener(this);
    const missed = (db: number, key: string): void => {
      if (!machine.appliesForeign) this.#send(db, key, 'keymiss');
    };
    keyspace.onMiss = isSent && letters.includes('m') ? missed : null;
  }

  keyChanged(db: number, key: string, event: EventName): void {
    if (!this.#enabledEvents.has(event)) return;
    // Skip copies of migrating keys, which may expire although the owner has extended their TTL.
    if (!this.#server.group.machine.keyspace.isElsewhere?.(key)) this.#send(db, key, event);
  }

  databaseChanged(): void {}

  #send(db: number, key: string, event: string): void {
    const pubsub = this.#pubsub;
    if (pubsub.channels === 0 && pubsub.patterns === 0) return;
    if (this.#sendsKeyspace) pubsub.publish(`__keyspace@${db}__:${key}`, event);
    if (this.#sendsKeyevent) pubsub.publish(`__keyevent@${db}__:${event}`, key);
  }
}
