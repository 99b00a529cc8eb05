// Converts log records, from disk or from peers, into Raft entries.

import type { LoggedRecord, LogRecord } from '../../base/log-entry.js';
import { membershipFrom } from '../../raft/membership-json.js';
import type { Entry, Membership } from '../../raft/types.js';
import { decodeRecord } from '../../storage/record.js';

export function entryOf(logged: LoggedRecord): Entry<LoggedRecord> {
  const { record } = logged;
  return {
    index: record.index,
    term: record.term,
    kind: record.kind,
    size: record.kind === 'batch' ? Math.max(1, record.payload.length) : 1,
    body: logged,
    membership: record.kind === 'config' ? membershipIn(record) : null,
  };
}

/** Decodes an entry from a peer, or returns an error message. */
export function decodeEntry(bytes: Buffer): Entry<LoggedRecord> | string {
  const found = decodeRecord(bytes, 0);
  if (found === 'incomplete') return 'the record is cut short';
  if (!('record' in found)) return found.corrupt;
  if (found.end !== bytes.length) return 'bytes after the record';
  try {
    return entryOf({ record: found.record, bytes });
  } catch {
    return 'a config entry without a membership';
  }
}

function membershipIn(record: LogRecord): Membership {
  const membership = membershipFrom(JSON.parse(Buffer.from(record.payload).toString('utf8')));
  if (membership === null) throw new Error(`config entry ${record.index} has no membership`);
  return membership;
}
