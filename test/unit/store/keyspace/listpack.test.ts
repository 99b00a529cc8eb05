// Compares listpacks and intsets with arrays, both standalone and embedded in a larger buffer.

import { describe, expect, it } from 'vitest';
import type { ByteSpan } from '../../../../src/base/text/latin1.js';
import { Rng } from '../../../../src/store/base/rng.js';
import { checkIntset, Intset } from '../../../../src/store/keyspace/intset.js';
import {
  checkListpack,
  Listpack,
  listpackEntryBytes,
} from '../../../../src/store/keyspace/listpack.js';

const INTEGERS = [0, 127, 128, 4095, 4096, 32767, 32768, 2 ** 23, 2 ** 31, 2 ** 53]
  .flatMap((n) => [n - 1, n, -n, -n - 1].map(String))
  .concat('9223372036854775807', '-9223372036854775808');
const LENGTHS = [0, 1, 62, 63, 64, 126, 127, 128, 4095, 4096, 16382, 16390];
const TEXTS = ['007', '-0', '+1', '1.5', '99999999999999999999', 'a1', '\xff\x00'].concat(
  LENGTHS.map((length) => 'x'.repeat(length)),
);

function fullSpan(bytes: Buffer): ByteSpan {
  return { bytes, start: 0, end: bytes.length };
}

function texts(pack: Listpack): string[] {
  const found: string[] = [];
  for (let at = pack.first; at < pack.end; at = pack.next(at)) found.push(pack.text(at));
  return found;
}

/**
 * Copies the listpack into a larger buffer. `check` verifies that the surrounding bytes are intact.
 */
function embedded(pack: Listpack, spare: number): { copy: Listpack; check: () => void } {
  const bytes = Buffer.alloc(20 + pack.length + spare + 20, 7);
  pack.copyTo(bytes, 20);
  const copy = new Listpack(bytes, 20, pack.length + spare);
  const end = 20 + pack.length + spare;
  const isUntouched = (from: number, to: number) => bytes.subarray(from, to).every((b) => b === 7);
  return {
    copy,
    check: () => expect([isUntouched(0, 20), isUntouched(end, end + 20)]).toEqual([true, true]),
  };
}

describe('Listpack', () => {
  it('stores and finds arbitrary strings', () => {
    const pack = new Listpack();
    const all = [...new Set([...INTEGERS, ...TEXTS])];
    for (const text of all) {
      const { length } = pack;
      pack.push(text);
      expect(pack.length - length).toBe(listpackEntryBytes(text));
    }
    expect(texts(pack)).toEqual(all);
    expect(checkListpack(fullSpan(pack.view()))).toBeNull();
    all.forEach((text, position) => {
      expect(pack.find(text, pack.first, 1)).toBe(pack.seek(position));
      const span = { bytes: Buffer.alloc(0), start: 0, end: 0 };
      pack.span(pack.seek(position), span);
      expect(span.bytes.latin1Slice(span.start, span.end)).toBe(text);
    });
    expect(pack.find('absent', pack.first, 1)).toBe(-1);
  });

  it('behaves like an array under random edits, standalone or embedded', () => {
    const rng = new Rng(1);
    for (let run = 0; run < 40; run++) {
      let pack = new Listpack();
      const model: string[] = [];
      for (let i = 0; i < 200; i++) {
        const text =
          rng.below(2) === 0
            ? INTEGERS[rng.below(INTEGERS.length)]!
            : TEXTS[rng.below(TEXTS.length)]!;
        const position = rng.below(model.length + 1);
        const { copy, check } = embedded(pack, rng.below(80));
        if (rng.below(5) === 0) pack = copy;
        const at = pack.seek(position);
        const action = rng.below(3);
        if (action === 0 || position === model.length) {
          pack.insert(at, text);
          model.splice(position, 0, text);
        } else if (action === 1) {
          pack.replace(at, text);
          model[position] = text;
        } else {
          pack.remove(at, pack.next(at), 1);
          model.splice(position, 1);
        }
        check();
        expect(pack.count).toBe(model.length);
      }
      expect(texts(pack)).toEqual(model);
      expect(checkListpack(fullSpan(pack.view()))).toBeNull();
      const backwards: string[] = [];
      for (let at = pack.end; at > pack.first;) {
        at = pack.previous(at);
        backwards.push(pack.text(at));
      }
      expect(backwards.reverse()).toEqual(model);
    }
  });

  it('searches only the fields of a hash, not its values', () => {
    const pack = new Listpack();
    for (const text of ['a', 'b', 'b', '1', '1', 'a']) pack.push(text);
    expect(pack.find('b', pack.first, 2)).toBe(pack.seek(2));
    expect(pack.find('1', pack.first, 2)).toBe(pack.seek(4));
    expect(pack.find('a', pack.seek(2), 2)).toBe(-1);
  });
});

describe('PackedBytes', () => {
  it('reuses its scratch buffer, even after an abandoned edit', () => {
    const target = Buffer.alloc(100);
    const edited = (): ArrayBufferLike => {
      const pack = new Listpack();
      pack.push('a');
      const { buffer } = pack.view();
      pack.store(target, 0, target.length);
      return buffer;
    };
    new Listpack().push('dropped');
    const memory = edited();
    expect(edited()).toBe(memory);
  });
});

describe('Intset', () => {
  it('keeps integers sorted and widens to fit the largest', () => {
    const rng = new Rng(2);
    const intset = new Intset();
    const model = new Map<string, bigint>();
    for (let i = 0; i < 3000; i++) {
      const text =
        i < 1000 ? String(rng.below(60_000) - 30_000) : INTEGERS[rng.below(INTEGERS.length)]!;
      const exact = BigInt(text);
      const value = Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
      const position = intset.place(value);
      expect(intset.isAt(position, value)).toBe(model.has(text));
      if (!model.has(text)) {
        intset.insert(position, value);
        model.set(text, exact);
      } else if (rng.below(2) === 0) {
        intset.remove(position);
        model.delete(text);
      }
    }
    const sorted = [...model].sort((a, b) => (a[1] < b[1] ? -1 : 1)).map(([text]) => text);
    expect(intset.toArray()).toEqual(sorted);
    expect(checkIntset(fullSpan(intset.view()))).toBeNull();
    const damaged = Buffer.from(intset.view());
    damaged.copyWithin(8, 16);
    expect(checkIntset(fullSpan(damaged))).toBe('an intset is not sorted');
    expect(checkIntset(fullSpan(damaged.subarray(1)))).not.toBeNull();
  });

  it('starts with 2-byte integers regardless of earlier intsets', () => {
    new Intset().insert(0, 2 ** 40);
    const intset = new Intset();
    intset.insert(0, 1);
    expect(intset.length).toBe(8 + 2);
  });

  it.each([
    [2, [-30_000, -1, 0, 30_000]],
    [4, [-(2 ** 31), -1, 65_536, 2 ** 31 - 1]],
  ])('is validated with %i-byte integers', (width, values) => {
    const intset = new Intset();
    for (const value of values) intset.insert(intset.count, value);
    expect(intset.length).toBe(8 + 4 * width);
    expect(checkIntset(fullSpan(intset.view()))).toBeNull();
    for (const place of [0, 1, 2]) {
      const damaged = Buffer.from(intset.view());
      damaged.copyWithin(8 + (place + 1) * width, 8 + place * width, 8 + (place + 1) * width);
      expect(checkIntset(fullSpan(damaged))).toBe('an intset is not sorted');
    }
  });
});
