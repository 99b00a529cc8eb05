// Imports a Redis or Valkey data directory as this node's first snapshot, at index 1 and term 1.
// Only a single-node cluster can import, because other members would lack the data. Nothing on disk
// changes until all files have been read successfully.

import { OperationalError } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import { dataCommands } from '../commands/registry.js';
import type { LuaInterpreter } from '../lua/lua-vm.js';
import { Machine } from '../machine/machine.js';
import type { Platform } from '../platform/platform.js';
import { withValueFile } from '../replica/open-value-file.js';
import { findForeignData, installStagedLog } from '../storage/foreign-data.js';
import type { Directives } from '../storage/foreign-files.js';
import type { LogStoreOptions } from '../storage/log-store.js';
import type { StableStore } from '../storage/stable-store.js';
import { writeFirstSnapshot } from './first-snapshot.js';
import { loadPlainData } from './plain-data.js';

export interface ImportOptions {
  readonly nodeId: string;
  /** There are no other members. */
  readonly alone: boolean;
  /** The ID of the new single-node cluster. */
  readonly clusterId: string;
  /** The configured Redis file names and persistence mode. */
  readonly given: Directives;
  /** The feature level of the new cluster. */
  readonly level: number;
  readonly store: LogStoreOptions;
  readonly stable: StableStore;
  readonly platform: Platform;
  /** Loads function libraries. If null, they are skipped. */
  readonly interpreter: LuaInterpreter | null;
  readonly logger: Logger;
}

/** Does nothing if the directory has no Redis data. Rejects with an OperationalError. */
export async function importPlainDirectory(options: ImportOptions): Promise<void> {
  const { platform, interpreter, logger } = options;
  const { clock } = platform;
  const { disk, directory } = options.store;
  await disk.makeDirectory(directory);
  const lock = await disk.lock(`${directory}/helios.lock`);
  try {
    await installStagedLog(disk, directory);
    const data = await findForeignData(disk, directory, options.store.used ?? false, options.given);
    if (data === null) return;
    if (!options.alone) throw multiNodeImportError(directory, data.description);
    const begun = clock.monotonic();
    const self = { node: options.nodeId, incarnation: 0 };
    const machine = new Machine(self, interpreter, dataCommands, options.level);
    const report = await withValueFile(machine.keyspace, platform, directory, async () => {
      const loaded = await loadPlainData(disk, data, machine, clock.now());
      await writeFirstSnapshot(machine, { ...options, now: clock.now() });
      return loaded;
    });
    const { commands, cutBytes, libraries } = report;
    const ms = Math.round(clock.monotonic() - begun);
    const keys = machine.keyspace.size;
    const { description: from, why } = data;
    const facts = { from, why, keys, commands, cutBytes, ms };
    logger.info('Imported Redis data files', facts);
    if (libraries.length > 0) {
      logger.warn('Skipped function libraries', { libraries: libraries.join(', ') });
    }
  } finally {
    await lock.release();
  }
}

function multiNodeImportError(directory: string, description: string): OperationalError {
  return new OperationalError(
    'E_FOREIGN_DATA',
    `${directory} holds data of a plain Redis or Valkey server (${description}), which only a ` +
      'node without other members can take over: start it with -raft=false and no peers, or give ' +
      'this member an empty directory and copy the data in as a client.',
  );
}
