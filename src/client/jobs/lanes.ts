// Fair leasing within a job group, which the mail queue uses. See lua/lanes.lua. All jobs of a queue
// with lanes must have the same priority, and ids that sort by age.

import { createHash } from 'node:crypto';

/** The property of a new job that holds its lane. It is not part of the public API. */
export const LANE = Symbol('lane');

/** Turns on lanes for the leases of a queue. */
export interface LanePolicy {
  /** The groups that this process leaves to other workers for now. */
  avoidedGroups(): readonly string[];
  /** Delays the next lease, so that workers that avoid a group do not keep waking each other. */
  backOff(): Promise<void>;
}

/** The part of a job's position after its priority. Names whose hashes collide share a turn. */
export function laneOf(owner: string, name: string): string {
  return `9${digitsOf(owner, 7)}${digitsOf(name, 5)}0`;
}

function digitsOf(text: string, count: number): string {
  const hash = createHash('sha1').update(text).digest().readUInt32BE();
  return String(hash % 10 ** count).padStart(count, '0');
}
