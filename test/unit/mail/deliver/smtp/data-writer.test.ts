// A message is written with few writes, and never gets its terminator unless it is complete.

import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { DataWriter } from '../../../../../src/mail/deliver/smtp/data-writer.js';

function recorder(writes: string[]): Writable {
  return new Writable({
    writev(chunks, done) {
      writes.push(chunks.map(({ chunk }) => String(chunk)).join(''));
      done();
    },
  });
}

it('sends a small message and its terminator in one write', async () => {
  async function* message(): AsyncGenerator<Buffer> {
    yield Buffer.from('.a\r\n');
  }
  const writes: string[] = [];
  await new DataWriter(message()).writeTo(recorder(writes));
  await nextTurn();
  expect(writes).toEqual(['..a\r\n.\r\n']);
});

it('sends no terminator if a part cannot be read', async () => {
  async function* message(): AsyncGenerator<Buffer> {
    yield Buffer.from('a\r\n');
    throw new Error('no second part');
  }
  const writes: string[] = [];
  await expect(new DataWriter(message()).writeTo(recorder(writes))).rejects.toThrow('second');
  await nextTurn();
  expect(writes).toEqual(['a\r\n']);
});

it('reads no further while the socket is full, and releases the message when stopped', async () => {
  let parts = 0;
  let isReleased = false;
  async function* message(): AsyncGenerator<Buffer> {
    try {
      for (parts = 1; parts < 10; parts += 1) yield Buffer.from('a\r\n');
    } finally {
      isReleased = true;
    }
  }
  const stalled = new Writable({ highWaterMark: 1, write() {} });
  const writer = new DataWriter(message());
  const written = writer.writeTo(stalled);
  await nextTurn();
  writer.stop();
  await written;
  expect([parts, isReleased, stalled.writableLength]).toEqual([1, true, 3]);
});
