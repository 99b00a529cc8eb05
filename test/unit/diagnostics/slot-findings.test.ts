// What `doctor` concludes from two surveys of all shards.

import { expect, it } from 'vitest';
import { parseSlots } from '../../../src/base/protocol/key-slot.js';
import { peerFields } from '../../../src/diagnostics/cluster-view.js';
import { persistentFindings, type ShardReport } from '../../../src/diagnostics/slot-findings.js';

function shard(id: string, slots: string, ...moves: string[]): ShardReport {
  const owned = new Set(parseSlots(slots));
  return { id, address: `${id}:6379`, answers: true, slots: owned, moves: moves.map(peerFields) };
}

function findingsText(before: ShardReport[], now = before): string {
  return persistentFindings(before, now)
    .map(({ what }) => what)
    .join('\n');
}

const B = shard('B', '100-16383');
const RECEIVING = shard('B', '100-16383', 'state=arriving from=A number=1 slots=99');
const copying = (rest: string) => shard('A', '0-99', `state=copying to=B slots=99 ${rest}`);
const HANDED_OVER = shard('A', '0-98', 'state=given to=B number=1 slots=99');

it('the slot check reports slots that have no owner or more than one owner', () => {
  expect(findingsText([shard('A', '0-89'), B])).toBe('slots 90-99 have no owner');
  expect(findingsText([shard('A', '0-101'), B])).toMatch(/^slots 100-101 have more than one owner/);
});

it('the slot check reports no problem for a migration that is still copying or completes its handover', () => {
  expect(findingsText([copying('number=1'), RECEIVING])).toBe('');
  expect(findingsText([HANDED_OVER, RECEIVING], [shard('A', '0-98'), shard('B', '99-16383')])).toBe(
    '',
  );
});

it('the slot check reports exactly one finding for each kind of stuck migration', () => {
  expect(findingsText([copying('number=1 problem=disk full'), RECEIVING])).toMatch(
    /^.*stuck: disk full$/,
  );
  expect(findingsText([copying('number=1'), B], [copying('number=4'), B])).toMatch(
    /^.*had to restart$/,
  );
  expect(findingsText([HANDED_OVER, RECEIVING])).toMatch(/^.*has not confirmed the handover$/);
  const lostSource = { ...shard('A', '0-99'), answers: false };
  expect(findingsText([lostSource, RECEIVING])).toMatch(/^.*does not hear from the source$/);
});

it('the slot check reports lost keys only if the migration target is reachable and lacks them', () => {
  expect(findingsText([HANDED_OVER, B])).toMatch(
    /^slots 99 have no owner: the target lost their keys.*$/,
  );
  expect(findingsText([HANDED_OVER, { ...B, answers: false }])).toMatch(
    /^.*has not confirmed the handover$/,
  );
});
