// A snapshot has every part of the machine's state and no other, or is refused with the name
// of the part.

import { describe, expect, it } from 'vitest';
import { Machine } from '../../../../../src/store/machine/machine.js';
import { membershipOf } from '../../../../../src/store/raft/membership.js';
import { auxOf, parseAux } from '../../../../../src/store/replica/snapshots/snapshot-aux.js';

const machine = new Machine({ node: 'a', incarnation: 1 });
const meta = { index: 7, term: 2, membership: membershipOf(['a'], []) };

describe('the state parts in a snapshot', () => {
  it('round-trip unchanged', () => {
    const state = { ...machine.dumpState(), index: 7, term: 2 };
    expect(parseAux(auxOf(meta, state), machine)).toEqual({ meta, state });
  });

  it.each(machine.fieldsAt(1))('are refused without %s', (field) => {
    const aux = new Map(auxOf(meta, machine.dumpState()));
    aux.delete(field);
    expect(() => parseAux(aux, machine, 'F')).toThrow(
      new RegExp(`^F was written by another version.*: ${field} is missing`),
    );
  });

  it('are refused if they include an unknown part', () => {
    const aux = new Map([...auxOf(meta, machine.dumpState()), ['helios-part-x', '1']]);
    expect(() => parseAux(aux, machine, 'F')).toThrow(/helios-part-x is a part that/);
  });
});
