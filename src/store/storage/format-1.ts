// Converts the data of 0.1.0 (format 1) to format 4. That release had no member keys, users,
// cluster settings or feature levels.
//
//   record     #HELIOS/1 ..., without oom= and without users in the runs (record.ts reads both)
//   config     a roster without removedKeys, level and vouchers, of members without a key
//   snapshot   AUX fields helios-origins, helios-touches and helios-scripts
//   stable     HELIOS-STABLE/2, whose membership is a list `id=host:port,...` (stable-state.ts)

import { BASE_LEVEL } from '../../base/feature-levels.js';
import type { LoggedRecord, LogRecord } from '../base/log-entry.js';
import type { AuxFields } from './rdb/format.js';
import { encodeRecord } from './record.js';

interface JsonObject {
  readonly [name: string]: unknown;
}

/** The parts of the machine that a snapshot of format 1 lacks, as they are in a new cluster. */
const DEFAULT_STATE_PARTS: JsonObject = {
  level: BASE_LEVEL,
  settings: [],
  users: {
    next: 2,
    users: [
      {
        number: 0,
        name: 'default',
        passwordSince: 0,
        rules: {
          enabled: true,
          noPassword: true,
          sanitizes: true,
          passwords: [],
          selectors: [{ allCommands: true, commands: [], keys: null, channels: null }],
        },
      },
    ],
  },
};

export function recordToFormat4(record: LogRecord): LoggedRecord {
  const isConfig = record.kind === 'config';
  const payload = isConfig ? membershipToFormat4(record.payload) : record.payload;
  const converted = { ...record, payload };
  return { record: converted, bytes: encodeRecord(converted, [payload]) };
}

function membershipToFormat4(json: Uint8Array | string): Buffer {
  const { roster, ...lists } = JSON.parse(json.toString()) as JsonObject & {
    readonly roster: JsonObject;
  };
  const members = (roster.members as JsonObject[]).map((member) => ({ ...member, key: '' }));
  const added = { removedKeys: [], level: BASE_LEVEL, vouchers: [] };
  return Buffer.from(JSON.stringify({ ...lists, roster: { ...roster, members, ...added } }));
}

/** The AUX fields of a snapshot. */
export function auxToFormat4(aux: AuxFields): AuxFields {
  const converted = new Map(aux);
  converted.set('helios-format', '4');
  const membership = aux.get('helios-membership');
  if (membership !== undefined) {
    converted.set('helios-membership', membershipToFormat4(String(membership)).toString());
  }
  for (const name of ['origins', 'touches', 'scripts']) {
    converted.delete(`helios-${name}`);
    converted.set(`helios-part-${name}`, aux.get(`helios-${name}`) ?? '[]');
  }
  for (const [name, part] of Object.entries(DEFAULT_STATE_PARTS)) {
    converted.set(`helios-part-${name}`, JSON.stringify(part));
  }
  return converted;
}
