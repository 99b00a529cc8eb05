// DNS queries for DNSSEC-signed records.

import { createSocket } from 'node:dgram';
import { type AddressInfo, createServer } from 'node:net';
import { decode, encode, type Packet } from 'dns-packet';
import { afterAll, expect, it } from 'vitest';
import { SecureDns } from '../../../../../src/mail/deliver/dns/secure-dns.js';

const AUTHENTIC = 1 << 5;
const TRUNCATED = 1 << 9;
const answers = Array.from({ length: 80 }, (_, at) => ({
  type: 'MX',
  name: 'x.test',
  data: { preference: at, exchange: `a-rather-long-name-${at}.x.test` },
})) as NonNullable<Packet['answers']>;

function replyTo(question: Buffer, packet: Packet): Buffer {
  const { id, questions } = decode(question);
  return encode({ type: 'response', id, questions, ...packet });
}

/** Answers over TCP. Each UDP query gets a wrong answer and then a truncated one. */
const tcp = createServer((socket) => {
  socket.on('data', (bytes: Buffer) => {
    const reply = replyTo(bytes.subarray(2), { flags: AUTHENTIC, answers });
    const length = Buffer.alloc(2);
    length.writeUInt16BE(reply.length);
    const all = Buffer.concat([length, reply]);
    socket.write(all.subarray(0, 1_000));
    setImmediate(() => socket.write(all.subarray(1_000)));
  });
});
const udp = createSocket('udp4');
afterAll(() => {
  tcp.close();
  udp.close();
});

it('retries over TCP if the UDP answer is truncated', async () => {
  await new Promise<void>((resolve) => {
    tcp.listen(0, '127.0.0.1', resolve);
  });
  const { port } = tcp.address() as AddressInfo;
  udp.bind(port, '127.0.0.1').on('message', (question, from) => {
    const other = Buffer.from(question);
    other.writeUInt16BE((question.readUInt16BE() + 1) % 65_536);
    for (const reply of [
      Buffer.from('?'),
      replyTo(other, {}),
      replyTo(question, { flags: TRUNCATED }),
    ])
      udp.send(reply, from.port, from.address);
  });
  const { records, isSecure } = await new SecureDns([`127.0.0.1:${port}`], 3_000).ask(
    'x.test',
    'MX',
  );
  expect([records.length, isSecure]).toEqual([80, true]);
});
