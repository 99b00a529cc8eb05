// Reads the log segments of backups in order, and downloads the next ones meanwhile.

import type { StoredBackup } from './catalogue.js';
import { decryptSegment, requireKey } from './encryption.js';
import type { StoredSegment } from './names.js';
import { overlap, REQUESTS_MAX } from './overlap.js';
import { explainReadError } from './removal.js';
import { pathIn, readWhole } from './target.js';

export interface BackupSegment {
  readonly backup: StoredBackup;
  readonly piece: StoredSegment;
}

const READ_AHEAD_BYTES = 16 * 2 ** 20;

/** Yields each segment with its contents in clear text. Rejects with an OperationalError. */
export async function* readSegments(
  segments: readonly BackupSegment[],
): AsyncGenerator<BackupSegment & { readonly bytes: Buffer }, void, void> {
  for (const { backup } of segments) requireKey(backup);
  const memory = { bytes: READ_AHEAD_BYTES, sizeOf: ({ piece }: BackupSegment) => piece.bytes };
  const downloads = overlap(segments, { tasks: REQUESTS_MAX, memory }, ({ backup, piece }) =>
    readWhole(backup.place, pathIn(backup.folder, piece.name)),
  );
  try {
    for (const { backup, piece } of segments) {
      const { value } = await downloads.next().catch((error) => explainReadError(backup, error));
      // Decryption does not overlap, because each job would start a thread.
      yield { backup, piece, bytes: await decryptSegment(backup, piece.name, value!) };
    }
  } finally {
    await downloads.return();
  }
}
