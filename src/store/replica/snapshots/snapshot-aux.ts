// A snapshot's AUX fields: its log position, its membership, and the state machine's parts as JSON.
// Redis skips unknown fields.

import { OperationalError } from '../../../base/errors.js';
import { BASE_LEVEL, KEY_LAYOUT_LEVEL } from '../../../base/feature-levels.js';
import { parseJson } from '../../../base/text/json.js';
import { isTermHistory } from '../../base/term-history.js';
import type { Digest } from '../../keyspace/digest.js';
import type { Machine, MachineState } from '../../machine/machine.js';
import { isPartField, mustBeKnown } from '../../machine/parts.js';
import { membershipFrom } from '../../raft/membership-json.js';
import type { SnapshotMeta } from '../../raft/types.js';
import { DATA_FORMAT, FIRST_FORMAT, unknownFormat } from '../../storage/data-format.js';
import { auxToFormat4 } from '../../storage/format-1.js';
import { type AuxFields, type AuxValue, FUNCTIONS, isJsonList } from '../../storage/rdb/format.js';
import type { LoadReport } from '../../storage/rdb/reader.js';
import type { SnapshotWriter } from '../../storage/rdb/snapshot-writer.js';

/** The AUX field with the feature level, which determines what other fields must exist. */
const LEVEL_KEY = 'helios-part-level';
/** An optional field, which versions before 0.6.0 skip. */
const TERMS_KEY = 'helios-terms';

export function auxOf(meta: SnapshotMeta, state: MachineState): AuxFields {
  const aux = new Map<string, AuxValue>([
    ['redis-ver', '7.2.4'],
    ['redis-bits', '64'],
    ['ctime', String(Math.floor(state.time / 1000))],
    ['aof-base', '1'],
    ['helios-format', String(DATA_FORMAT)],
    ['helios-index', String(meta.index)],
    ['helios-term', String(meta.term)],
    ['helios-time', String(state.time)],
    ['helios-membership', JSON.stringify(meta.membership)],
  ]);
  if (state.termHistory?.length) aux.set(TERMS_KEY, JSON.stringify(state.termHistory));
  for (const [field, part] of Object.entries(state.parts)) {
    const isList = isJsonList(field) || field === FUNCTIONS;
    aux.set(field, isList ? (part as readonly string[]) : JSON.stringify(part));
  }
  return aux;
}

/**
 * Throws E_FORMAT_VERSION for an unknown format or an unexpected set of parts, and E_RDB for a
 * missing or malformed field. `what` names the file in error messages.
 */
export function parseAux(
  found: AuxFields,
  machine: Pick<Machine, 'fieldsAt'>,
  what = 'the snapshot',
): { meta: SnapshotMeta; state: MachineState } {
  const aux = toCurrentFormat(found);
  const meta = parseMeta(aux, what);
  const time = numberField(aux, 'helios-time');
  const fields = machine.fieldsAt(
    aux.has(LEVEL_KEY) ? Number(jsonField(aux, LEVEL_KEY)) : BASE_LEVEL,
  );
  const unknown = [...aux.keys()].find((field) => mustBeKnown(field) && !fields.includes(field));
  if (unknown !== undefined)
    throw partsMismatchError(what, unknown, 'a part that this program lacks');
  const missing = fields.find((field) => !aux.has(field));
  if (missing !== undefined) throw partsMismatchError(what, missing, 'missing');
  const parts = fields.map((field) => [field, jsonField(aux, field)]);
  const { index, term } = meta;
  const terms = aux.has(TERMS_KEY) ? jsonField(aux, TERMS_KEY) : null;
  const termHistory = isTermHistory(terms) ? terms : [];
  return { meta, state: { index, term, time, termHistory, parts: Object.fromEntries(parts) } };
}

/** Throws as parseAux does. */
export function membershipOfSnapshot(found: AuxFields, what: string): SnapshotMeta['membership'] {
  return parseMeta(toCurrentFormat(found), what).membership;
}

function toCurrentFormat(found: AuxFields): AuxFields {
  return found.get('helios-format') === String(FIRST_FORMAT) ? auxToFormat4(found) : found;
}

function parseMeta(aux: AuxFields, what: string): SnapshotMeta {
  const format = numberField(aux, 'helios-format');
  if (format !== DATA_FORMAT) throw unknownFormat(what, format);
  const index = numberField(aux, 'helios-index');
  const term = numberField(aux, 'helios-term');
  const membership = membershipFrom(jsonField(aux, 'helios-membership'));
  if (membership !== null) return { index, term, membership };
  throw new OperationalError('E_RDB', 'snapshot field helios-membership is not a membership');
}

/** The checksum was valid, so unexpected parts mean a different version, not corruption. */
function partsMismatchError(what: string, field: string, problem: string): OperationalError {
  return new OperationalError(
    'E_FORMAT_VERSION',
    `${what} was written by another version of the program: ${field} is ${problem}. Start that version.`,
  );
}

/** AUX fields for the log position. They are equal on all members, so the digest covers them. */
const POSITION_FIELDS: readonly string[] = ['helios-index', 'helios-term', 'helios-time'];

/** The digest of the whole state. Call it once, when `writer` has finished. */
export function withState(writer: SnapshotWriter, aux: AuxFields): string {
  const { digest, layoutDigest, listsDigest } = writer;
  digest.merge(listsDigest);
  if (Number(aux.get(LEVEL_KEY)) >= KEY_LAYOUT_LEVEL) digest.merge(layoutDigest);
  for (const [name, text] of aux) {
    if (typeof text !== 'string') continue;
    if (POSITION_FIELDS.includes(name) || isPartField(name)) digest.addText(name, text);
  }
  return digest.toString();
}

/** Throws E_RDB if the snapshot that was read back differs from what was written. */
export function checkWritten(report: LoadReport, meta: SnapshotMeta, digest: Digest): void {
  const found = parseMeta(report.aux, 'the written snapshot');
  const differs = (what: string, is: unknown, meant: unknown): void => {
    if (String(is) === String(meant)) return;
    throw new OperationalError('E_RDB', `the written snapshot has ${what} ${is}, not ${meant}`);
  };
  differs('index', found.index, meta.index);
  differs('term', found.term, meta.term);
  differs('the number of keys', report.keys, digest.keys);
  differs('the digest', report.digest, digest);
}

function numberField(aux: AuxFields, name: string): number {
  const value = Number(aux.get(name) ?? Number.NaN);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new OperationalError('E_RDB', `snapshot field ${name} is missing or not a number`);
}

function jsonField(aux: AuxFields, name: string): unknown {
  const value = aux.get(name) ?? '';
  const parsed = typeof value === 'string' ? parseJson(value) : value;
  if (parsed !== undefined) return parsed;
  throw new OperationalError('E_RDB', `snapshot field ${name} is missing or not JSON`);
}
