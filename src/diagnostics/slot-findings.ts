// For `doctor` and `status`: slots without an owner, slots with two, and migrations that are stuck.
// A shard is authoritative only about its own slots, so every shard is asked.

import { formatSlots, parseSlots, SLOTS } from '../base/protocol/key-slot.js';
import type { Clock } from '../platform/time/clock.js';
import { pause } from '../platform/time/deadline.js';
import type { Finding } from './findings.js';

/** The fields of a line of GROUPS MOVES. */
export type MigrationStatus = Readonly<Record<string, string>>;

export interface ShardReport {
  readonly id: string;
  readonly address: string;
  /** False if the shard is unreachable. `slots` then comes from the connected node's slot map. */
  readonly answers: boolean;
  readonly slots: ReadonlySet<number>;
  readonly moves: readonly MigrationStatus[];
}

type Survey = readonly ShardReport[];

/** A healthy handover looks wrong for a moment, so a finding must last this long. */
const RECHECK_DELAY_MS = 2500;
const ALL_SLOTS = Array.from({ length: SLOTS }, (_, slot) => slot);

/** `survey` asks every shard. It is called a second time if something looks wrong. */
export async function slotFindings(
  survey: () => Promise<Survey>,
  clock: Clock,
): Promise<Finding[]> {
  const before = await survey();
  if (before.length === 0) return [];
  const isIdle = before.every(({ moves }) => moves.length === 0);
  if (isIdle && persistentFindings(before, before).length === 0) return [];
  await pause(clock, RECHECK_DELAY_MS);
  return persistentFindings(before, await survey());
}

/** Reports problems that persist across two polls, which must list the shards in the same order. */
export function persistentFindings(before: Survey, now: Survey): Finding[] {
  const both = [before, now];
  const unowned = ALL_SLOTS.filter((slot) => both.every((shards) => isUnowned(shards, slot)));
  const doubled = ALL_SLOTS.filter((slot) =>
    both.every((shards) => ownersOf(shards, slot).length > 1),
  );
  const stuck = now.flatMap((shard, at) =>
    shard.moves
      .filter((move) => before[at]!.moves.some((earlier) => isStuck(earlier, move, now)))
      .map((move) => ({ shard, move })),
  );
  const explained = new Set(stuck.flatMap(({ move }) => parseSlots(move.slots ?? '') ?? []));
  const orphans = unowned.filter((slot) => !explained.has(slot));
  const findings = stuck.map(({ shard, move }) => stuckFinding(shard, move, now));
  if (orphans.length > 0) findings.push(unownedFinding(formatSlots(orphans)));
  if (doubled.length > 0) findings.push(multipleOwnersFinding(doubled, now));
  return findings;
}

function isUnowned(shards: Survey, slot: number): boolean {
  return !shards.some(({ slots }) => slots.has(slot));
}

function ownersOf(shards: Survey, slot: number): Survey {
  return shards.filter(({ answers, slots }) => answers && slots.has(slot));
}

function isStuck(earlier: MigrationStatus, move: MigrationStatus, shards: Survey): boolean {
  if (move.state === 'deleting' || earlier.slots !== move.slots) return false;
  if (move.state === 'given') return earlier.state === 'given';
  if (move.state === 'arriving') {
    // If the source still lists the migration, the check of the source reports it.
    const source = shards.find(({ id }) => id === move.from);
    const isActive = source?.moves.some(({ slots }) => slots === move.slots) === true;
    return earlier.number === move.number && !isActive;
  }
  const wasRestarted = earlier.to === move.to && earlier.number !== move.number;
  return wasRestarted || (earlier.problem !== undefined && move.problem !== undefined);
}

function stuckFinding(shard: ShardReport, move: MigrationStatus, shards: Survey): Finding {
  const { state, slots = '', to = '', from = '' } = move;
  const route = `from shard ${shortId(from || shard.id)} to ${shortId(to || shard.id)}`;
  const migration = `the migration of slots ${slots} ${route}`;
  if (state === 'arriving') {
    return problemFinding(
      `${migration} is stuck: the target does not hear from the source`,
      'Start the source, and check that the shards can reach each other. If the source is ' +
        `permanently lost, send GROUPS CANCEL to ${shard.address}.`,
    );
  }
  if (state !== 'given') {
    return problemFinding(
      `${migration} is stuck: ${move.problem ?? 'it had to restart'}`,
      'The source still serves the slots and keeps retrying; the log of its leader has the ' +
        'details. Fix the cause, or cancel with "helios-cli shards stop".',
    );
  }
  const target = shards.find(({ id }) => id === to);
  if (target !== undefined && hasLostMigratedKeys(target, move)) {
    return problemFinding(
      `slots ${slots} have no owner: the target lost their keys in a migration ${route}`,
      `Run "helios-cli shards claim ${slots}" at ${target.address} to serve the slots again. To ` +
        'recover the keys, open a backup from before the migration with "helios-cli restore --alone".',
    );
  }
  return problemFinding(
    `${migration} is stuck: the target has not confirmed the handover`,
    'Start the target, and check that the shards can reach each other. The handover then ' +
      'finishes by itself. Do not claim the slots at another shard: the target has their keys.',
  );
}

function hasLostMigratedKeys(target: ShardReport, { slots = '' }: MigrationStatus): boolean {
  const waits = target.moves.some((move) => move.state === 'arriving' && move.slots === slots);
  const serves = parseSlots(slots)?.every((slot) => target.slots.has(slot));
  return target.answers && !waits && !serves;
}

function unownedFinding(slots: string): Finding {
  return problemFinding(
    `slots ${slots} have no owner`,
    'If a restored shard has their keys, run "helios-cli shards claim" there. Otherwise ' +
      `"helios-cli shards claim ${slots}" makes any shard serve them, without their keys.`,
  );
}

function multipleOwnersFinding(slots: readonly number[], shards: Survey): Finding {
  const owners = new Set(slots.flatMap((slot) => ownersOf(shards, slot)));
  const names = [...owners].map(({ id, address }) => `${shortId(id)} (${address})`).join(' and ');
  return problemFinding(
    `slots ${formatSlots(slots)} have more than one owner: shards ${names}`,
    'This split brain follows "shards claim --force" while the previous owner was still running. ' +
      'Back up both shards and stop the previous owner. If the shards reconnect instead, the ' +
      'previous owner deletes its keys of these slots.',
  );
}

function problemFinding(what: string, advice: string): Finding {
  return { level: 'problem', member: '', what, advice };
}

function shortId(id: string): string {
  return id.slice(0, 8);
}
