// Dependencies shared by the components of a Raft group.

import type { LoggedRecord } from '../../base/log-entry.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/clock.js';
import type { Disk } from '../../platform/disk.js';
import type { Machine } from '../machine/machine.js';
import type { PeerLinks } from '../peer/links.js';
import type { PeerNet } from '../peer/peer-net.js';
import type { RaftCore } from '../raft/core.js';
import type { LogStore } from '../storage/log-store.js';

export interface GroupContext {
  readonly nodeId: string;
  readonly core: RaftCore<LoggedRecord>;
  readonly machine: Machine;
  readonly store: LogStore;
  readonly links: PeerLinks;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly net: PeerNet;
  readonly logger: Logger;
  /** Schedules a turn. Call it after giving the core, the links or a queue new work. */
  readonly schedule: () => void;
  /** Stops this node, or makes it rejoin if the error is recoverable. */
  readonly fatal: (error: unknown) => void;
}
