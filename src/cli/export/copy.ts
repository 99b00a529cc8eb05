// Copies a read-only part to the destination, and compares both sides.

import { CliError } from '../frame/errors.js';
import { isSameValue } from '../import/comparison.js';
import { serverTime } from '../import/info.js';
import type { DumpedPage } from '../import/key-scan.js';
import { quoteKey } from '../import/large-values.js';
import { addLibraries } from '../import/libraries.js';
import { CLOCK_TOLERANCE_MS, librarySides } from './checks.js';
import type { ExportJob } from './job.js';
import { MemoryWatch } from './target-memory.js';

/** Returns the number of keys. */
export async function copyPart(job: ExportJob): Promise<number> {
  const { shards, destination, part, replaces } = job;
  await shards.begin(part, destination.name);
  try {
    await destination.checkStable();
    if (replaces) await deleteOldKeys(job);
    await addLibraries(librarySides(job));
    const memory = await MemoryWatch.start(destination);
    const copied = await copyKeys(job, memory);
    await destination.awaitReplicas();
    await compareKeys(job);
    await memory.checkNoEviction();
    await refuseOtherKeys(job, copied);
    await destination.checkStable();
    await shards.finish();
    return copied;
  } catch (error) {
    throw new CliError(
      `${(error as Error).message}\nHelios has all its keys, and the part is still read-only. ` +
        'Repeat the command with --replace, or make the part writable with --release.',
      { cause: error },
    );
  }
}

async function deleteOldKeys({ destination, progress }: ExportJob): Promise<void> {
  let deleted = 0;
  for await (const keys of destination.keys()) {
    await destination.askAll([['DEL', ...keys]]);
    deleted += keys.length;
    progress(`${deleted} old keys deleted`);
  }
}

async function copyKeys(job: ExportJob, memory: MemoryWatch): Promise<number> {
  const { shards, destination, part, progress } = job;
  let copied = 0;
  for await (const page of shards.pages(part)) {
    await memory.checkRoomFor(page);
    await destination.write(page);
    copied += page.filter(({ dump }) => dump !== null).length;
    progress(`${copied} keys copied`);
  }
  return copied;
}

/** Keys and fields go on expiring on both sides, and Helios may evict keys. */
async function compareKeys({ shards, destination, part, progress }: ExportJob): Promise<void> {
  let compared = 0;
  for await (const page of shards.pages(part)) {
    const copies = await destination.read(page.map(({ key }) => key));
    // Whatever expires within the clocks' tolerance may be gone on either side.
    const now = serverTime(await destination.server.info()) + CLOCK_TOLERANCE_MS;
    const differing = page.find((original, at) => !isCopyOf(original, copies[at]!, now));
    if (differing !== undefined) {
      throw new CliError(
        `the key ${quoteKey(differing.key.latin1Slice())} differs on ${destination.name}: stop ` +
          'the clients that write the part there, and check that the server evicts nothing',
      );
    }
    compared += page.length;
    progress(`${compared} keys compared`);
  }
}

function isCopyOf(original: DumpedPage[number], copy: DumpedPage[number], now: number): boolean {
  if (original.dump === null || (original.expiry ?? Infinity) <= now) return true;
  const hasSameExpiry = copy.dump === null || copy.expiry === original.expiry;
  return hasSameExpiry && isSameValue(original.dump, copy.dump, now);
}

async function refuseOtherKeys({ destination }: ExportJob, copied: number): Promise<void> {
  let count = 0;
  for await (const { length } of destination.keys()) count += length;
  if (count <= copied) return;
  throw new CliError(
    `${destination.name} has ${count} keys in the part, but ${copied} were copied: stop the ` +
      'clients that write the part there',
  );
}
