// Remembers which revision changed each entry of a host's files, and tells which of those changes a
// copy of the deployment directory would undo.

import type { EntryHistory, FileHistory, Revision } from '../hosts/protocol.js';
import type { FileEntry } from './file-entries.js';

const ABSENT = '';
const FORMER_VALUES_MAX = 20;

type Entries = ReadonlyMap<string, FileEntry>;

export const NO_HISTORY: FileHistory = { entries: {}, revisions: [] };

export interface NodeCopy {
  readonly id: string;
  /** Includes the files that the host has now. */
  readonly history: FileHistory;
  /** The entries of the node's folder. */
  readonly wanted: Entries;
}

export interface UndoneChange {
  readonly id: string;
  readonly label: string;
  readonly revision: Revision;
  /** True if the copy has a later change, so its author has seen this one. */
  readonly isDeliberate: boolean;
}

/**
 * Attributes the differences between the history and the installed files to `revision`. A change
 * that was rolled back, or never reached the host, is therefore not recorded.
 */
export function withInstalled(
  history: FileHistory,
  installed: Entries,
  revision: Revision,
): FileHistory {
  const isFirst = Object.keys(history.entries).length === 0;
  const entries: Record<string, EntryHistory> = { ...history.entries };
  for (const key of new Set([...Object.keys(entries), ...installed.keys()])) {
    const old = entries[key];
    const entry = installed.get(key);
    const value = entry?.value ?? ABSENT;
    if (old?.value === value) continue;
    // A password that the copy lacks may have been replaced by a newer one.
    const atFirst = isFirst || entry?.kind === 'password' ? [] : [ABSENT];
    const former = old === undefined ? atFirst : [...new Set([...old.former, old.value])];
    entries[key] = {
      label: (entry ?? old!).label,
      value,
      former: former.slice(-FORMER_VALUES_MAX),
      isSecret: old?.isSecret ?? entry!.kind !== 'setting',
      revision: revision.id,
    };
  }
  const used = new Set(Object.values(entries).map((entry) => entry.revision));
  const others = history.revisions.filter(({ id }) => id !== revision.id);
  return { entries, revisions: [...others, revision].filter(({ id }) => used.has(id)) };
}

/**
 * Versions before 0.8.0 recorded only whole files. `older` has the entries of files that the host
 * had before its present ones, and they count as changed when the history began.
 */
export function withOlderFiles(
  history: FileHistory,
  older: Entries,
  installed: Entries,
): FileHistory {
  const [first] = history.revisions;
  if (first === undefined) return history;
  const paths = new Set([...older.values()].map(({ path }) => path));
  const entries = { ...history.entries };
  for (const [key, { path, label, kind }] of new Map([...older, ...installed])) {
    const value = installed.get(key)?.value ?? ABSENT;
    const former = older.get(key)?.value ?? ABSENT;
    const isRecorded = entries[key] !== undefined && entries[key].former.length > 0;
    if (!paths.has(path) || value === former || kind === 'password' || isRecorded) continue;
    const isSecret = kind !== 'setting';
    entries[key] = { label, value, former: [former], isSecret, revision: first.id };
  }
  return { ...history, entries };
}

/**
 * The entries that the copy would set back to an earlier value. `known` lists the revisions that
 * the copy has made or adopted, whose changes it may revert.
 */
export function undoneChanges(
  nodes: readonly NodeCopy[],
  known: ReadonlySet<string>,
): UndoneChange[] {
  const changes = nodes.flatMap(({ id, history, wanted }) =>
    Object.entries(history.entries).map(([key, entry]) => ({
      id,
      entry,
      copy: wanted.get(key)?.value ?? ABSENT,
      revision: history.revisions.find((each) => each.id === entry.revision)!,
    })),
  );
  const latestSeen = changes
    .filter(({ entry, copy }) => copy === entry.value && isNewValue(entry))
    .reduce((latest, { revision }) => Math.max(latest, revision.number), 0);
  return changes
    .filter(({ revision }) => !known.has(revision.id))
    .filter(({ entry, copy }) => copy !== entry.value && entry.former.includes(copy))
    .map(({ id, entry, copy, revision }) => {
      // Two operators can make the same edit, which must not bring back a revoked password.
      const restoresSecret = entry.isSecret && copy !== ABSENT;
      const isDeliberate = revision.number < latestSeen && !restoresSecret;
      return { id, label: entry.label, revision, isDeliberate };
    });
}

/** True if no copy from before the entry's last change can have its value. */
function isNewValue({ value, former }: EntryHistory): boolean {
  return value !== ABSENT && former.length > 0 && !former.includes(value);
}
