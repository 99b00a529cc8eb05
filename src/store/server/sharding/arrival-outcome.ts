// Finds out how an incoming migration has ended when its decision does not arrive: the message was
// lost, or the source or this shard was recovered and has a new id.

import { formatSlots } from '../../../base/protocol/key-slot.js';
import type { IncomingMigration } from '../../machine/sharding/slot-state.js';
import { collectGossip, type Gossip, ownedRanges, type ShardsHost } from './host.js';

/**
 * Takes or discards the keys if the outcome is certain, and keeps them otherwise. Resolves with
 * true if the source is still working on the migration.
 */
export async function settleArrival(
  host: ShardsHost,
  arriving: IncomingMigration,
): Promise<boolean> {
  const { number, group: source, slots, inherited, complete } = arriving;
  const record = (step: string, ...args: readonly string[]): Promise<unknown> =>
    host.write(step, String(number), source, ...args);
  const reply = await host.ask(source, 'FATE', String(number)).catch(() => 'unknown');
  const [fate, epoch] = reply.split(' ');
  if (fate === 'open') return true;
  if (fate === 'given') {
    await record('take', epoch!, formatSlots(slots));
  } else if (fate === 'void' && !inherited) {
    await record('drop');
  } else {
    // A source also answers `void` for a handover that this shard confirmed under its former id.
    const answers = await collectGossip(host, host.slots.former, fate === 'void' ? '' : source);
    const decision = answers
      .map((news) => news.decision)
      .find((each) => each?.[0] === source && each[1] === number);
    if (decision !== undefined) await record('take', String(decision[2]), formatSlots(slots));
    else if (areServed(host, slots, answers)) await record('drop');
    else if (!complete && answers.some(({ former }) => former === source)) await record('abandon');
  }
  return false;
}

/** True if the shards that sent `answers` own all of the slots. */
export function areServed(
  host: ShardsHost,
  slots: ReadonlySet<number>,
  answers: readonly Gossip[],
): boolean {
  const owned = answers.flatMap(ownedRanges);
  const map = host.slots.map!;
  return [...slots].every((slot) =>
    owned.some(([from, to, , epoch]) => from <= slot && slot <= to && epoch >= map.epochOf(slot)),
  );
}
