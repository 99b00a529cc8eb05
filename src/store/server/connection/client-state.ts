// What a connection knows about its client: identity, settings, counters and transaction state.

import type { Connection } from '../../../platform/net.js';
import type { User } from '../../machine/acl/users.js';
import type { ReadObserver } from '../../machine/machine.js';
import type { TrackingState } from '../client.js';
import type { Server } from '../server.js';
import type { CommandEntry } from './command-table.js';
import type { Transaction } from './transaction.js';
import type { Watch } from './watches.js';

export class ClientState {
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  readonly connectedAt: number;
  lastActiveAt: number;
  receivedBytes = 0;
  name = '';
  libName = '';
  libVersion = '';
  db = 0;
  protocol: 2 | 3 = 2;
  user: User;
  givenHash = '';
  lastCommand = 'NULL';
  noEvict = false;
  noTouch = false;
  followsRedirects = false;
  readOnlyMode: boolean;
  replyMode: 'on' | 'off' | 'skip' = 'on';
  monitoring = false;
  isReplica = false;
  closesAfterReply = false;
  closesWhenAnswered = false;
  /** Bytes of the server command that runs now. */
  runningBytes = 0;
  commandsProcessed = 0;
  featureBytes = 0;
  readonly subscriptions = { channels: 0, patterns: 0, shardChannels: 0 };
  tracking: TrackingState | null = null;
  /** Receives the keys that the current command reads, for client-side caching. */
  observer: ReadObserver | null = null;
  lastWriteIndex = 0;
  /** When a command first had to wait for the data to load (loading.ts), in monotonic ms. */
  dataWantedAt: number | null = null;
  inExec = false;
  onUnblock: ((how: 'timeout' | 'error') => void) | null = null;

  /** Between MULTI and EXEC. */
  transaction: Transaction | null = null;
  watch: Watch | null = null;

  constructor(server: Server, connection: Connection, id: number, now: number) {
    this.id = id;
    this.remote = connection.remote;
    this.local = connection.local;
    this.connectedAt = now;
    this.lastActiveAt = now;
    this.readOnlyMode = server.settings.values.readLevel === 'local';
    this.user = server.access.users.default;
  }

  get inMulti(): boolean {
    return this.transaction !== null || this.inExec;
  }

  get queuedCommands(): number {
    return this.transaction?.length ?? 0;
  }

  get queuedBytes(): number {
    return this.transaction?.heldBytes ?? 0;
  }

  get watchedKeys(): number {
    return this.watch?.keys.length ?? 0;
  }

  get subscribed(): boolean {
    const { channels, patterns, shardChannels } = this.subscriptions;
    return channels + patterns + shardChannels > 0;
  }

  /** Whether a command that is about to begin goes through the log. */
  writes({ route }: CommandEntry): boolean {
    return route === 'write' || this.transaction?.mayWrite === true;
  }

  /** Detaches the watch. The caller must remove it from the WatchTable. */
  takeWatch(): Watch | null {
    const { watch } = this;
    this.watch = null;
    return watch;
  }

  /** Restores the client's settings when another server in this process takes the connection. */
  inheritFrom({
    name,
    libName,
    libVersion,
    protocol,
    db,
    dataWantedAt,
    readOnlyMode,
  }: ClientState): void {
    Object.assign(this, { name, libName, libVersion, protocol, db, dataWantedAt, readOnlyMode });
  }
}
