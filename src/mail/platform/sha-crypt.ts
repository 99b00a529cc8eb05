// SHA256-CRYPT and SHA512-CRYPT, the `$5$` and `$6$` schemes of crypt(3).

import { createHash } from 'node:crypto';

const DEFAULT_ROUNDS = 5_000;
const ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const SETTING_PATTERN = /^\$([56])\$(?:rounds=(\d+)\$)?([^$]*)$/;
const EMPTY_BUFFER = Buffer.alloc(0);

/** `setting` is a valid hash without its last field, such as `$6$rounds=1000$salt`. */
export function shaCrypt(password: Buffer, setting: string): string {
  const [, id, rounds = DEFAULT_ROUNDS, saltText = ''] = SETTING_PATTERN.exec(setting) ?? [];
  const salt = Buffer.from(saltText);
  const digestOf = (parts: readonly Buffer[]): Buffer =>
    createHash(id === '5' ? 'sha256' : 'sha512')
      .update(Buffer.concat(parts))
      .digest();
  const substituteFor = (bytes: Buffer, repeats: number): Buffer =>
    Buffer.alloc(bytes.length, digestOf(Array<Buffer>(repeats).fill(bytes)));

  const alternate = digestOf([password, salt, password]);
  const initial = [password, salt, Buffer.alloc(password.length, alternate)];
  for (let bits = password.length; bits > 0; bits >>= 1)
    initial.push(bits & 1 ? alternate : password);
  let digest = digestOf(initial);

  const roundPassword = substituteFor(password, password.length);
  const roundSalt = substituteFor(salt, 16 + digest[0]!);
  for (let round = 0; round < Number(rounds); round += 1) {
    digest = digestOf([
      round % 2 === 0 ? digest : roundPassword,
      round % 3 === 0 ? EMPTY_BUFFER : roundSalt,
      round % 7 === 0 ? EMPTY_BUFFER : roundPassword,
      round % 2 === 0 ? roundPassword : digest,
    ]);
  }
  return `${setting}$${encodeDigest(digest)}`;
}

/** Each group takes one byte from each third of the digest, in an order that rotates. */
function encodeDigest(digest: Buffer): string {
  const groups = Math.floor(digest.length / 3);
  const rotation = digest.length === 64 ? 1 : 2;
  let text = '';
  for (let group = 0; group < groups; group += 1) {
    const byte = (at: number): number => digest[group + groups * ((group * rotation + at) % 3)]!;
    text += base64Digits((byte(0) << 16) | (byte(1) << 8) | byte(2), 4);
  }
  const rest = digest.length % 3;
  return text + base64Digits(digest.readUIntLE(groups * 3, rest), rest + 1);
}

/** Base 64, with the least significant digit first. */
function base64Digits(value: number, count: number): string {
  return Array.from({ length: count }, (_, at) => ALPHABET[(value >> (6 * at)) & 63]).join('');
}
