// Builds queue scripts from lua/*.lua, which scripts/embed-lua.mjs embeds as strings. A script
// reads `state` first, and updates the indexes before the job record. A WRONGTYPE error halfway
// through a script therefore loses no job.

import { hash } from 'node:crypto';
import { DETAILS_PREFIX } from './failure-reason.js';
import { KEY_NAMES } from './keys.js';

/** The failure reason of an attempt whose worker died. */
export const LEASE_EXPIRED = 'the lease expired';

/** The stored reason after several expiries in a row, before their count (lua/expiries.lua). */
const EXPIRED_COUNT = `${LEASE_EXPIRED}\\t${DETAILS_PREFIX}expired leases in a row: `;
/** The stored reason of a suspect (isolation.ts). */
const EXPIRED_AGAIN = `${LEASE_EXPIRED}\\t${DETAILS_PREFIX}so did the lease of the previous attempt`;

/** The due time of a held job in ms: never. Short enough for Lua to print every digit. */
export const HELD_UNTIL = 9_999_999_999_999;

/** How often an idle worker polls, in case it has missed a wake-up. */
export const LOOK_MS = 5_000;

/** For how long refused jobs count as recent. */
export const RECENT_MINUTES = 10;

/** Payload and headers up to this size are stored inline in the job's state record. */
export const INLINE_BYTES_MAX = 1_000;

export interface Script {
  /** For metrics and error messages. */
  readonly name: string;
  readonly lua: string;
  readonly sha: string;
}

type Substitutions = Readonly<Record<string, string | number>>;

/** Replaces each upper-case word in `text` that is a key of `values`. */
export function script(name: string, text: string, values: Substitutions = {}): Script {
  const lua = text.trimEnd().replace(/\b[A-Z_]+\b/g, (word) => String(values[word] ?? word));
  return { name, lua, sha: hash('sha1', lua, 'hex') };
}

/** KEYS index of the key that caches the reply for retries. Per-job keys follow it. */
const REPLY_KEY_INDEX = KEY_NAMES.length + 1;
export const FIRST_KEY = REPLY_KEY_INDEX + 1;

const QUEUE_SUBSTITUTIONS = {
  KEY_NAMES: KEY_NAMES.map((name) => name.toUpperCase()).join(', '),
  KEY_COUNT: KEY_NAMES.length,
  STEP_KEY: REPLY_KEY_INDEX,
  FIRST_KEY,
  /** Arguments per job (lua/adding.lua). */
  JOB_ARGS: 6,
  READ_STEP: 'GETEX',
  LEASE_EXPIRED: `'${LEASE_EXPIRED}'`,
  EXPIRED_COUNT: `'${EXPIRED_COUNT}'`,
  EXPIRED_AGAIN: `'${EXPIRED_AGAIN}'`,
  /** How long a suspect is parked while other jobs pass it (lua/suspects.lua). */
  PARK_MS: 5_000,
  HELD_UNTIL,
  /** The count of unfinished children of a parent that can never run (lua/links.lua). */
  CHILD_LOST: 1_000_000,
  LOOK_MS,
  RECENT_MINUTES,
  INLINE_BYTES_MAX,
  /** Approximate length limit of the event stream. */
  EVENTS_MAX: 10_000,
  /** TTL of the event stream. While the stream exists, every script checks for subscribers. */
  EVENTS_MS: 600_000,
  /** A larger result is left out of its event and must be read separately. */
  EVENT_BYTES_MAX: 1_000,
} as const;

/** Substitutions for scripts that add data, so that an out-of-memory store refuses them. */
export const REFUSE_IF_FULL = { READ_STEP: 'GET' } as const;

/** Builds a script over a queue's keys. By default it runs even if the store is out of memory. */
export function queueScript(name: string, text: string, more: Substitutions = {}): Script {
  return script(name, text, { ...QUEUE_SUBSTITUTIONS, ...more });
}
