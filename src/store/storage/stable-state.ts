// The state a node must keep apart from the log, and its encoding as a line of text, used in both
// copies of the stable store:
//   HELIOS-STABLE/4 {"counter":12,"term":7,...} crc=1a2b3c4d\n
// `crc` is the CRC-32 of everything before it. It must stay at the end in all later versions, so
// that a damaged version number is not mistaken for a newer one. Decoding never throws: a line is
// valid, torn or damaged.

import { parseJson } from '../../base/text/json.js';
import { isCount } from '../../base/text/numbers.js';
import { crc32 } from '../../platform/crypto/checksum.js';
import type { ClockLag } from '../base/clock-lag.js';
import { DATA_FORMAT } from './data-format.js';

export interface StoredHardState {
  readonly term: number;
  /** The node that got this node's vote in `term`; empty for none. */
  readonly vote: string;
}

/**
 * The UUID is created with the directory, and again when damaged data was set aside. The UUID of a
 * removed member is never used again.
 */
export interface NodeIdentity {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly uuid: string;
}

/**
 * `recovery`: the cluster was recovered without this node. `duplicate`: this node bootstrapped a
 * cluster although it is a member of another one. `diverged`: the leader lacks entries that this
 * node knows to be committed.
 */
export type FenceCause = 'recovery' | 'duplicate' | 'diverged';

/** The state of the log after the final sync of a clean shutdown. */
export interface ShutdownMark {
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The entries up to this index are known to be committed. */
  readonly commitIndex: number;
}

export interface StableState {
  readonly hardState: StoredHardState;
  /** Null until the first start has completed. */
  readonly identity: NodeIdentity | null;
  /** Number of the last start; 0 before the first. */
  readonly incarnation: number;
  /** The text given to saveMembership; null for none. */
  readonly membership: string | null;
  /** A committed membership has included this UUID. */
  readonly admitted: boolean;
  /**
   * Data that may have been acknowledged was set aside. This node does not vote or create a cluster
   * until a leader has added it again.
   */
  readonly rejoining: boolean;
  /** Why this node must not serve its data. Versions before 0.5.0 ignore it and `bootstrapped`. */
  readonly fence?: FenceCause | undefined;
  /** This node started its cluster alone, from an empty directory, and was never unfenced. */
  readonly bootstrapped?: boolean | undefined;
  /** Set from a clean shutdown to the next start. Versions before 0.6.0 drop it when they start. */
  readonly shutdown?: ShutdownMark | undefined;
  /** How far cluster time is behind the voters' clocks. Versions before 0.6.0 drop it too. */
  readonly clockLag?: ClockLag | undefined;
  /** The log may be incomplete without its commit ring. */
  readonly usesRing?: boolean | undefined;
}

export type FenceState = Pick<StableState, 'fence' | 'bootstrapped'>;

/** A state with the number of its save. */
export interface SealedState {
  /** Increases by one with each save; 0 before the first. */
  readonly counter: number;
  readonly state: StableState;
}

/** A decoded line. `format` reports another version; a `torn` line was cut short by a crash. */
export type SealedLine = SealedState | { readonly format: number } | 'torn' | 'damaged';

export const NO_STATE: StableState = {
  hardState: { term: 0, vote: '' },
  identity: null,
  incarnation: 0,
  membership: null,
  admitted: false,
  rejoining: false,
};

/** The version of the first release, which has a list of addresses as the membership. */
const FIRST_VERSION = 2;
/** Stands for `usesRing`. Versions before 0.9.0 refuse it before they change any file. */
const RING_VERSION = 5;

const LINE_PATTERN = /^(HELIOS-STABLE\/([1-9][0-9]{0,5}) (.*) crc=)([0-9a-f]{8})\n$/s;

export function encodeSealed({ counter, state }: SealedState): string {
  const { hardState, identity, fence, usesRing, ...rest } = state;
  // The format has a field of its own for this cause. Readers take another `fence` for damage.
  const fenceField = fence === 'diverged' ? { diverged: true } : { fence };
  const json = JSON.stringify({ counter, ...hardState, ...identity, ...rest, ...fenceField });
  const covered = `HELIOS-STABLE/${usesRing ? RING_VERSION : DATA_FORMAT} ${json} crc=`;
  return `${covered}${crcOf(covered)}\n`;
}

/** `line` includes its line feed; without one it is torn. */
export function decodeSealed(line: string): SealedLine {
  if (!line.endsWith('\n')) return 'torn';
  const match = LINE_PATTERN.exec(line);
  if (match === null || crcOf(match[1]!) !== match[4]) return 'damaged';
  const format = Number(match[2]);
  if (![FIRST_VERSION, DATA_FORMAT, RING_VERSION].includes(format)) return { format };
  const sealed = fromJson(match[3]!);
  if (sealed === null) return 'damaged';
  if (format !== RING_VERSION) return sealed;
  return { counter: sealed.counter, state: { ...sealed.state, usesRing: true } };
}

/** The checksum is correct, so unexpected content means that another program wrote the line. */
function fromJson(json: string): SealedState | null {
  const fields: Record<string, unknown> = { ...(parseJson(json) as object) };
  const { counter, term, vote, clusterId, nodeId, uuid } = fields;
  const { incarnation, membership, admitted, rejoining } = fields;
  if (!isCount(counter) || !isCount(term) || !isCount(incarnation)) return null;
  if (typeof vote !== 'string' || typeof admitted !== 'boolean' || typeof rejoining !== 'boolean') {
    return null;
  }
  if (membership !== null && typeof membership !== 'string') return null;
  const hardState = { term, vote };
  if (uuid === undefined) {
    const state = { hardState, identity: null, incarnation, membership, admitted, rejoining };
    return { counter, state };
  }
  if (typeof clusterId !== 'string' || typeof nodeId !== 'string' || typeof uuid !== 'string') {
    return null;
  }
  const identity = { clusterId, nodeId, uuid };
  const { fence, bootstrapped, diverged, shutdown, clockLag } = fields;
  if (clockLag !== undefined && !isClockLag(clockLag)) return null;
  if (shutdown !== undefined && !isShutdownMark(shutdown)) return null;
  if (fence !== undefined && fence !== 'recovery' && fence !== 'duplicate') return null;
  if (bootstrapped !== undefined && typeof bootstrapped !== 'boolean') return null;
  const state = { hardState, identity, incarnation, membership, admitted, rejoining };
  const cause = diverged === true ? 'diverged' : fence;
  return { counter, state: { ...state, fence: cause, bootstrapped, shutdown, clockLag } };
}

function isShutdownMark(value: unknown): value is ShutdownMark {
  const { lastIndex, lastTerm, commitIndex } = (value ?? {}) as Record<string, unknown>;
  return isCount(lastIndex) && isCount(lastTerm) && isCount(commitIndex);
}

function isClockLag(value: unknown): value is ClockLag {
  const { ms, measuredAt } = (value ?? {}) as Record<string, unknown>;
  return isCount(ms) && isCount(measuredAt);
}

function crcOf(text: string): string {
  return crc32(Buffer.from(text, 'utf8')).toString(16).padStart(8, '0');
}
