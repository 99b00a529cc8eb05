// Converts a log and snapshot from an older released format. It preserves every entry, so that
// members stay identical although each converts its own data. The new files are written beside the
// old ones and then replace them. Until then, the old version can still start and an interrupted
// conversion starts over.

import { Machine } from '../../machine/machine.js';
import { writeSnapshot } from '../../offline/first-snapshot.js';
import type { MemberOptions } from '../../replica/group-context.js';
import { auxOf, parseAux } from '../../replica/snapshots/snapshot-aux.js';
import { DATA_FORMAT, oldestFormatIn } from '../../storage/data-format.js';
import { installStagedLog, StagedLogDirectory } from '../../storage/foreign-data.js';
import { AOF_DIRECTORY, MANIFEST_NAME, parseManifest } from '../../storage/manifest.js';
import { loadRdbFile } from '../../storage/rdb/reader.js';
import { readLog } from '../../storage/read-log.js';

/** Does nothing if the format is current. Rejects with an OperationalError. */
export async function upgradeData(options: MemberOptions): Promise<void> {
  const { config, commands, level, platform, logger } = options;
  const { disk, clock } = platform;
  const { dataDir } = config;
  const aof = `${dataDir}/${AOF_DIRECTORY}`;
  if (!(await isOlder())) return;
  const lock = await disk.lock(`${dataDir}/helios.lock`);
  try {
    await installStagedLog(disk, dataDir);
    if (!(await isOlder())) return;
    const begun = clock.monotonic();
    const path = `${aof}/${MANIFEST_NAME}`;
    const manifest = parseManifest(await disk.readFile(path), path);
    // The versions that wrote older formats also held the whole log in memory.
    const { snapshot, records, owner } = await readLog(disk, aof, manifest, null, Infinity);
    const adoption = await StagedLogDirectory.begin({
      disk,
      clock,
      owner,
      directory: dataDir,
      segmentBytesMax: config.logSegmentSize,
      fsync: 'every',
      onFatal: options.fatal,
    });
    if (snapshot !== null) {
      const machine = new Machine({ node: '', incarnation: 0 }, null, commands, level);
      const { aux } = await loadRdbFile(disk, snapshot.path, machine.keyspace);
      const { meta, state } = parseAux(aux, machine, snapshot.path);
      await writeSnapshot(machine.keyspace, auxOf(meta, state), adoption.sink);
    }
    await adoption.commit(snapshot, records);
    logger.info('Migrated data from an older version', {
      entries: records.length,
      ms: Math.round(clock.monotonic() - begun),
    });
  } finally {
    await lock.release();
  }

  async function isOlder(): Promise<boolean> {
    return ((await oldestFormatIn(disk, aof)) ?? DATA_FORMAT) < DATA_FORMAT;
  }
}
