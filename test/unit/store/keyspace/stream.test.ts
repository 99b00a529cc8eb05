// A stream and its copy share nodes until one of them changes.

import { expect, it } from 'vitest';
import { StreamValue } from '../../../../src/store/keyspace/stream.js';
import { ID_MIN } from '../../../../src/store/keyspace/stream-id.js';

const ENTRIES = 450;

function filledStream(): StreamValue {
  const stream = new StreamValue();
  for (let ms = 1; ms <= ENTRIES; ms++) stream.append({ ms, seq: 0 }, ['field', `${ms}`], 0);
  return stream;
}

function change(stream: StreamValue): void {
  stream.append({ ms: ENTRIES + 1, seq: 0 }, ['field', 'new'], 0);
  stream.delete([{ ms: 250, seq: 0 }]);
  stream.trim({ length: ENTRIES - 130, first: ID_MIN, approximate: false, limit: ENTRIES });
}

const contentOf = (stream: StreamValue): unknown => [stream.size, stream.bytes, [...stream]];

it.each(['stream', 'copy'])(
  'a stream and its copy are independent when the %s changes',
  (which) => {
    const stream = filledStream();
    const copy = stream.copy();
    expect(copy.nodes.filter((node, at) => node === stream.nodes[at])).toHaveLength(5);
    const [changed, other] = which === 'stream' ? [stream, copy] : [copy, stream];
    const expected = filledStream();
    change(changed);
    expect(contentOf(other)).toEqual(contentOf(expected));
    change(expected);
    expect(contentOf(changed)).toEqual(contentOf(expected));
  },
);

it('does not copy its last node for every appended entry', () => {
  const stream = new StreamValue();
  const buffers = new Set<unknown>();
  for (let ms = 1; ms <= 100; ms++) {
    stream.append({ ms, seq: 0 }, ['field', 'value'], 0);
    buffers.add(stream.nodes[0]!.pack.view().buffer);
  }
  expect(buffers.size).toBeLessThan(20);
});
