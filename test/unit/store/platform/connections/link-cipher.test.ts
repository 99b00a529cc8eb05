// The cipher of the links between shards delivers a stream intact, or not at all.

import { expect, it } from 'vitest';
import { LinkCipher } from '../../../../../src/store/platform/connections/link-cipher.js';
import { SealingKey } from '../../../../../src/store/platform/sealed-box.js';

function pair(): [LinkCipher, LinkCipher] {
  const a = new SealingKey('1'.repeat(64));
  const b = new SealingKey('2'.repeat(64));
  return [new LinkCipher(a, b.publicKey, 'dialer'), new LinkCipher(b, a.publicKey, 'acceptor')];
}

it.each([3, 4099, 1_000_000])('delivers frames that arrive in chunks of %i bytes', (size) => {
  const [dialer, acceptor] = pair();
  const plain = Buffer.alloc(size < 10 ? 500 : 200_000, 'abcdefg');
  const wire = Buffer.concat([dialer.encrypt(plain), dialer.encrypt(plain)]);
  const parts: Buffer[] = [];
  for (let at = 0; at < wire.length; at += size) {
    parts.push(acceptor.decrypt(wire.subarray(at, at + size))!);
  }
  expect(Buffer.concat(parts).equals(Buffer.concat([plain, plain]))).toBe(true);
  expect(acceptor.binding).toBe(dialer.binding);
});

it('refuses a frame that is changed, repeated, reflected or too long', () => {
  const frame = pair()[0].encrypt(Buffer.from('text'));
  const changed = Buffer.from(frame).fill(0, 4, 8);
  for (const wire of [changed, Buffer.concat([frame, frame]), Buffer.from('*1\r\n')]) {
    expect(pair()[1].decrypt(wire)).toBeNull();
  }
  expect(pair()[0].decrypt(frame)).toBeNull();
});
