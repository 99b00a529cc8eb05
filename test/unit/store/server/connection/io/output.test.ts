// Outputs share one staging buffer, of which a socket may accept any part.

import { expect, it } from 'vitest';
import type { Connection } from '../../../../../../src/platform/network/net.js';
import { Rng } from '../../../../../../src/store/base/rng.js';
import { encodeReply } from '../../../../../../src/store/resp/encoder.js';
import { DoubleReply, EncodedList, PairsReply } from '../../../../../../src/store/resp/reply.js';
import {
  Output,
  type OutputOwner,
} from '../../../../../../src/store/server/connection/io/output.js';

function newClient(rng: Rng, protocol: 2 | 3) {
  const socket = { received: '', partialWrites: 0 };
  const write = (data: string | Buffer): void => {
    socket.received += typeof data === 'string' ? data : data.latin1Slice();
  };
  const connection = {
    pendingBytes: 0,
    canTryWrite: true,
    write,
    writev: (parts: Buffer[]) => write(Buffer.concat(parts)),
    tryWrite(bytes: Buffer, length: number) {
      const sent = [0, rng.below(length), length][rng.below(3)]!;
      if (sent < length) socket.partialWrites++;
      write(bytes.subarray(0, sent));
      return sent;
    },
  };
  const settings = { values: { clientOutputBufferLimit: { normal: { hard: 0 } } } };
  const owner = {
    replyMode: { protocol },
    server: { settings, stats: { bytesOut: 0 } },
    needsFlush() {},
    chargeOutput() {},
  };
  const output = new Output(owner as unknown as OutputOwner, connection as unknown as Connection);
  return { protocol, socket, output, expected: '' };
}

it('sends and counts every byte once when writes are partial', () => {
  const rng = new Rng(1);
  const clients = [newClient(rng, 2), newClient(rng, 3)];
  for (let i = 0; i < 1000; i++) {
    const client = clients[rng.below(5) === 0 ? 0 : 1]!;
    const text = String(i).padEnd(rng.below(2 ** rng.below(19)), '\xff');
    const list = new EncodedList('scores');
    list.addCell(text);
    list.addCell('1.5');
    const pairs = new PairsReply([text, new DoubleReply(1.5)]);
    client.output.append([text, list, ['17', list]][i % 3]!);
    client.expected += encodeReply([text, pairs, ['17', pairs]][i % 3]!, client.protocol);
    expect(client.output.sentBytes + client.output.bytes).toBe(client.expected.length);
  }
  for (const { socket, output, expected } of clients) {
    output.flush();
    expect(socket.partialWrites).toBeGreaterThan(0);
    expect(socket.received === expected).toBe(true);
  }
});
