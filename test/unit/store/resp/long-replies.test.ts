// A long reply has the same bytes as buffers and as a string.

import { expect, test } from 'vitest';
import { encodeLongReply, encodeReply } from '../../../../src/store/resp/encoder.js';
import {
  DoubleReply,
  EncodedList,
  EntriesReply,
  MapReply,
  PairsReply,
  PushReply,
  SetReply,
} from '../../../../src/store/resp/reply.js';

const LONG = 'x'.repeat(2 ** 20);

test.each([2, 3] as const)('nested aggregates in RESP%i', (protocol) => {
  const aggregates = [MapReply, PairsReply, PushReply, SetReply].map(
    (Type) => new Type(['a', new DoubleReply(1.5)]),
  );
  const reply = [LONG, null, 7, [], new EntriesReply([['key', aggregates]])];
  expect(Buffer.concat(encodeLongReply(reply, protocol)!).latin1Slice()).toBe(
    encodeReply(reply, protocol),
  );
});

test.each([2, 3] as const)('a nested list of many chunks with scores in RESP%i', (protocol) => {
  const members = [
    LONG,
    `\r\n${LONG}`,
    ...Array.from({ length: 20_000 }, (_, i) => `m${i}`),
    `$${LONG}`,
  ];
  const list = new EncodedList('scores');
  for (const cell of members.flatMap((member) => [member, '2'])) list.addCell(cell);
  const pairs = new PairsReply(members.flatMap((member) => [member, new DoubleReply(2)]));
  expect(Buffer.concat(encodeLongReply([list], protocol)!).latin1Slice()).toBe(
    encodeReply([pairs], protocol),
  );
});
