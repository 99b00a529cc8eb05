// What the parts of a group have in common.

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
  /** Runs a turn soon: the core, the links or a queue has something new. */
  readonly schedule: () => void;
  /** Ends this node, or lets it rejoin if that helps. */
  readonly fatal: (error: unknown) => void;
}
