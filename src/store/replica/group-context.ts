// Dependencies shared by the components of a Raft group, and by the code that starts it.

import type { Logger } from '../../observe/logger.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Clock } from '../../platform/time/clock.js';
import type { LoggedRecord } from '../base/log-entry.js';
import type { Catalogue } from '../commands/catalogue.js';
import type { Machine } from '../machine/machine.js';
import type { PeerLinks } from '../peer/links.js';
import type { Platform } from '../platform/platform.js';
import type { RaftCore } from '../raft/core.js';
import type { Config } from '../settings/load.js';
import type { LogStore } from '../storage/log-store.js';

/** What a member has before it has opened its files. */
export interface MemberOptions {
  readonly config: Config;
  /** All commands; scripts may call some of them. */
  readonly commands: Catalogue;
  /** The highest feature level this program supports. */
  readonly level: number;
  readonly platform: Platform;
  readonly logger: Logger;
  readonly fatal: (error: unknown) => void;
}

export interface GroupContext {
  readonly nodeId: string;
  readonly core: RaftCore<LoggedRecord>;
  readonly machine: Machine;
  readonly store: LogStore;
  readonly links: PeerLinks;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly logger: Logger;
  /** Schedules a turn. Call it after giving the core, the links or a queue new work. */
  readonly schedule: () => void;
  /** Stops this node, or makes it rejoin if the error is recoverable. */
  readonly fatal: (error: unknown) => void;
}
