// Password hashes. Helios writes scrypt, as `$scrypt$ln=14,r=8,p=5$salt$hash` like passlib. It also
// verifies the hashes of Dovecot, OpenLDAP and htpasswd, with or without a `{SCHEME}` prefix.

import { createHash, timingSafeEqual } from 'node:crypto';
import { systemEntropy } from '../../platform/crypto/entropy.js';
import type { CryptScheme } from '../platform/crypt-thread.js';
import { type Hashing, systemHashing } from '../platform/hashing.js';

interface ScryptCost {
  /** The binary logarithm of the cost N. */
  readonly ln: number;
  readonly r: number;
  readonly p: number;
}

interface SaltedHash {
  readonly salt: Buffer;
  readonly hash: Buffer;
}

export type PasswordHash =
  | (SaltedHash & ScryptCost & { readonly scheme: 'scrypt' })
  | (SaltedHash & { readonly scheme: 'digest'; readonly algorithm: string })
  | { readonly scheme: CryptScheme; readonly hash: string };

/** OWASP's recommended scrypt parameters for 16 MB of memory. */
const SCRYPT_COST = { ln: 14, r: 8, p: 5 };
const MEMORY_BYTES_MAX = 256 * 1024 * 1024;
const SALT_BYTES = 16;
const HASH_BYTES = 32;
/** The cost of SHA-crypt grows with the length of the password. */
const CRYPT_PASSWORD_BYTES_MAX = 256;

const SCRYPT_FORMAT =
  /^\$scrypt\$ln=(\d{1,2}),r=(\d{1,2}),p=(\d{1,2})\$([A-Za-z0-9+/]{6,86})\$([A-Za-z0-9+/]{22,86})$/;
const ARGON2_FORMAT =
  /^\$argon2(?:id|i)\$v=19\$m=(\d+),t=[1-9]\d?,p=([1-9]\d?)(?:\$[A-Za-z0-9+/]{11,}){2}$/;
/** The patterns cap the work: bcrypt at cost 16, SHA-crypt below a million rounds. */
const CRYPT_FORMS: readonly (readonly [CryptScheme, RegExp])[] = [
  ['bcrypt', /^\$2[aby]\$(?:0[4-9]|1[0-6])\$[./A-Za-z0-9]{53}$/],
  ['sha-crypt', /^\$6\$(?:rounds=[1-9]\d{3,5}\$)?[!-#%-~]{1,16}\$[./A-Za-z0-9]{86}$/],
  ['sha-crypt', /^\$5\$(?:rounds=[1-9]\d{3,5}\$)?[!-#%-~]{1,16}\$[./A-Za-z0-9]{43}$/],
  ['md5-crypt', /^\$(?:1|apr1)\$[!-#%-~]{1,8}\$[./A-Za-z0-9]{22}$/],
];
const CRYPT_PREFIX = /^\{(?:(?:(?:BLF|SHA512|SHA256|MD5)-)?CRYPT|MD5|ARGON2(?:ID?)?)\}/i;
const DIGEST_FORMAT = /^\{(S?)SHA(1|256|512)?(?:\.(HEX|B64|BASE64))?\}([A-Z0-9+/]+={0,2})$/i;

/** Null if the text is not a supported hash, or if verifying it would cost too much. */
export function parseHash(text: string): PasswordHash | null {
  return parseScrypt(text) ?? parseDigest(text) ?? parseCrypt(text.replace(CRYPT_PREFIX, ''));
}

function parseScrypt(text: string): PasswordHash | null {
  const [, ln, r, p, salt = '', hash = ''] = SCRYPT_FORMAT.exec(text) ?? [];
  const cost = { ln: Number(ln), r: Number(r), p: Number(p) };
  const memory = 128 * cost.r * (2 ** cost.ln + cost.p);
  if (!(cost.ln >= 1 && cost.r >= 1 && cost.p >= 1) || memory > MEMORY_BYTES_MAX) return null;
  return {
    scheme: 'scrypt',
    ...cost,
    salt: Buffer.from(salt, 'base64'),
    hash: Buffer.from(hash, 'base64'),
  };
}

/** `{SHA256}` is a plain digest. In `{SSHA256}` the salt follows the digest. */
function parseDigest(text: string): PasswordHash | null {
  const [, salted, bits = '1', encoding = '', data] = DIGEST_FORMAT.exec(text) ?? [];
  if (data === undefined) return null;
  const size = bits === '1' ? 20 : Number(bits) / 8;
  const isHex = /hex/i.test(encoding) || (salted === '' && data.length === 2 * size);
  const bytes = Buffer.from(data, isHex ? 'hex' : 'base64');
  if (salted === '' ? bytes.length !== size : bytes.length <= size) return null;
  return {
    scheme: 'digest',
    algorithm: `sha${bits}`,
    hash: bytes.subarray(0, size),
    salt: bytes.subarray(size),
  };
}

function parseCrypt(hash: string): PasswordHash | null {
  const [, kibibytes = 0, lanes = 1] = ARGON2_FORMAT.exec(hash)?.map(Number) ?? [];
  if (kibibytes >= 8 * lanes && kibibytes * 1024 <= MEMORY_BYTES_MAX)
    return { scheme: 'argon2', hash };
  const [scheme] = CRYPT_FORMS.find(([, form]) => form.test(hash)) ?? [];
  return scheme === undefined ? null : { scheme, hash };
}

export async function hashPassword(
  password: string,
  entropy = systemEntropy,
  hashing = systemHashing,
): Promise<string> {
  const salt = entropy.bytes(SALT_BYTES);
  const hash = await scryptKey(hashing, password, SCRYPT_COST, salt, HASH_BYTES);
  const text = (bytes: Buffer): string => bytes.toString('base64').replace(/=+$/, '');
  return `$scrypt$ln=${SCRYPT_COST.ln},r=${SCRYPT_COST.r},p=${SCRYPT_COST.p}$${text(salt)}$${text(hash)}`;
}

export async function verifyPassword(
  password: string,
  expected: PasswordHash,
  hashing = systemHashing,
): Promise<boolean> {
  if (expected.scheme === 'scrypt') {
    const { salt, hash } = expected;
    return timingSafeEqual(await scryptKey(hashing, password, expected, salt, hash.length), hash);
  }
  if (expected.scheme === 'digest') {
    const { algorithm, salt, hash } = expected;
    return timingSafeEqual(createHash(algorithm).update(password).update(salt).digest(), hash);
  }
  if (isRefusedUnhashed(password, expected)) return false;
  return hashing.verifyCrypt({ ...expected, password });
}

/** True if the scheme cannot take this password, so that verifying it takes no time. */
export function isRefusedUnhashed(password: string, { scheme }: PasswordHash): boolean {
  if (scheme === 'scrypt' || scheme === 'digest') return false;
  return password === '' || Buffer.byteLength(password) > CRYPT_PASSWORD_BYTES_MAX;
}

function scryptKey(
  hashing: Hashing,
  password: string,
  { ln, r, p }: ScryptCost,
  salt: Buffer,
  length: number,
): Promise<Buffer> {
  const options = { N: 2 ** ln, r, p, maxmem: MEMORY_BYTES_MAX * 2 };
  return hashing.scrypt(password, salt, length, options);
}
