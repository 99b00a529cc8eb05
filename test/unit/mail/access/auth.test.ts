// Users of an SMTP node and the hashes of their passwords.

import { rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type AuthUser, UserList } from '../../../../src/mail/access/auth.js';
import {
  hashPassword,
  type PasswordHash,
  parseHash,
  verifyPassword,
} from '../../../../src/mail/access/password-hash.js';
import { disabledUserWarnings, userList } from '../../../../src/mail/access/user-setting.js';
import { systemHashing } from '../../../../src/mail/platform/hashing.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { mailConfigOf } from '../../../harness/settings.js';
import { authUser } from '../../../harness/smtp-user.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

function parsed(text: string): PasswordHash {
  const hash = parseHash(text);
  if (hash === null) throw new Error(text);
  return hash;
}

const CLIENT = '192.0.2.1';

function listOf(users: readonly AuthUser[]): UserList {
  return new UserList(users, systemClock, systemHashing);
}

describe('a password hash', () => {
  it('matches only its password and is salted', async () => {
    const text = await hashPassword('päss wörd');
    expect(text).not.toBe(await hashPassword('päss wörd'));
    expect(await verifyPassword('päss wörd', parsed(text))).toBe(true);
    expect(await verifyPassword('pass word', parsed(text))).toBe(false);
  });

  it('is verified in the scrypt format of passlib', async () => {
    // RFC 7914 section 12: scrypt("password", "NaCl", N 1024, r 8, p 16), cut to 32 bytes.
    const hash = Buffer.from(
      'fdbabe1c9d3472007856e7190d01e9fe7c6ad7cbc8237830e77376634b373162',
      'hex',
    );
    const text = `$scrypt$ln=10,r=8,p=16$TmFDbA$${hash.toString('base64').replace('=', '')}`;
    expect(await verifyPassword('password', parsed(text))).toBe(true);
  });

  // Made with libxcrypt, the Argon2 reference program and Python's hashlib.
  it.each([
    ['$2y$04$abcdefghijklmnopqrstuug0dDbOpa5ZqsJa.0FXc9Cfct0Dpi9wq'],
    ['{BLF-CRYPT}$2b$04$abcdefghijklmnopqrstuuBzzIgyKkz7xMWYSzkIjUSnxEQFQ0WNe', 'a'.repeat(80)],
    [
      '{SHA512-CRYPT}$6$saltsalt$UNKVWpOZ8w3tzg0ZdBW7BH2uxxiRNkxJlImsKl/zDWhsXbhj3Qk0I9AKSN8PDH1NM1KpeJfhoGSI7.cxnxNAx/',
    ],
    [
      '$6$rounds=1000$saltsalt$PkMDMFTUfznq3fDsxV4uGPLMTDGUMOHuF4n91mRGHHzw/wPu8Klfe30HgnvHQDwRbNMUvDfbg6GZhpRgKFc6K1',
      'ä'.repeat(32),
    ],
    ['{crypt}$5$rounds=1000$saltsalt$7HVgmMSPEZsG7YgFzru1pv9/EePh5Xb9tigemOxlAU0'],
    ['$5$rounds=1000$salt$.jVhXXujwXcIvFVvxohIGK1E5B.OpwW/ChBtph2mpZC', 'p'.repeat(32)],
    ['$5$rounds=1000$a+b$RZ.qFoCLVBudqrid0W/H3lkgOHwC12UwL6.IMs6rmcC', 'p'.repeat(64)],
    [
      '$6$rounds=1000$ab$Gwk7Jar5HqFnrGikP9mCy66GnuBTKPZWVFzcInyINEUua3qiok/TScTlNoV3FUjn/3k77DTochAzAvPhBUhZd.',
      'p'.repeat(128),
    ],
    ['{MD5-CRYPT}$1$saltsalt$Wk1dz1qyyYpy942o6z/AS/'],
    [
      '{ARGON2ID}$argon2id$v=19$m=64,t=3,p=1$c2FsdHNhbHQ$sTsXLUtP9rpW+u1M9FFJVXNGz8hS+Ewmj9KKTSb94Kk',
    ],
    ['{SSHA256}JpNB6atK4/BM8M2eR2SfuKw36hW5oBOplf/wQ8Kp5D9zYWx0'],
    ['{SHA1.HEX}fe2e027d6b94c8e98b682f4ef1ef64fd305f6caf'],
  ])('is verified in the format %s', async (text, password = 'päss wörd') => {
    const attempts = [password, 'wrong', '', 'x'.repeat(10_000)];
    const results = await Promise.all(attempts.map((one) => verifyPassword(one, parsed(text))));
    expect(results).toEqual([true, false, false, false]);
  });

  it.each([
    'secret',
    '{PLAIN}secret',
    '{SSHA256}c2hvcnQ=',
    `$2b$31$${'a'.repeat(53)}`,
    '',
    '$2b$12$abcdefghijklmnopqrstuv',
    '$scrypt$ln=0,r=8,p=1$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA',
    // Over 256 MB.
    '$scrypt$ln=20,r=8,p=1$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA',
    '$scrypt$ln=99,r=99,p=99$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA',
  ])('is rejected if malformed or too costly: %j', (text) => {
    expect(parseHash(text)).toBeNull();
  });
});

describe('UserList', () => {
  const [name = '', ...hash] = authUser('alice', 'pw').split(':');
  const alice = { name, password: parsed(hash.join(':')) };

  it('accepts only a correct name and password', async () => {
    const users = listOf([alice]);
    // The second round uses the cache.
    for (let turn = 0; turn < 2; turn += 1) {
      expect(await users.accepts('alice', 'pw', CLIENT)).toBe(true);
      expect(await users.accepts('alice', '', CLIENT)).toBe(false);
      expect(await users.accepts('nobody', 'pw', CLIENT)).toBe(false);
    }
  });

  it('prefers the exact name, and folds case only if that is unambiguous', async () => {
    const users = listOf(['bob', 'Bob', 'José'].map((one) => ({ ...alice, name: one })));
    const typed = ['bob', 'Bob', 'BOB', 'JOSE\u0301'];
    expect(typed.map((one) => users.resolve(one))).toEqual(['bob', 'Bob', 'BOB', 'José']);
    expect(await users.accepts('BOB', 'pw', CLIENT)).toBe(false);
    expect(await users.accepts('bob', 'pw', CLIENT)).toBe(true);
  });

  it.each(['\n', '\r\n', '\r'])('is read from a file with the line ending %j', (ending) => {
    const lines = [
      '# staff',
      `${authUser('a', 'x')}:5000:5000::/home/a`,
      '',
      `${authUser('b', 'x')} # new`,
    ];
    const read = (...more: string[]) => userList.parse([...lines, ...more].join(ending));
    expect(read()).toMatchObject([{ name: 'a' }, { name: 'b' }]);
    expect(read('secret')).toMatchObject({
      what: 'line 5 is not a user name with a supported hash',
    });
  });

  it.each([
    'HASH:1:1:Room #5:/home/c::nologin',
    'HASH::::::allow_nets=::1,10.0.0.0/8',
    '!HASH',
    '{PLAIN}x',
    '{CRAM-MD5}0123456789abcdef:1:1',
    '$y$j9T$salt$hash',
    '{CRYPT}*:1:1',
    '::::::nopassword',
    '!\nc:HASH',
  ])('disables only the account c:%j, with a warning', async (fields) => {
    const text = `c:${fields}\nC:HASH:1:1:Room #6::/usr/sbin/nologin`.replaceAll('HASH', () =>
      hash.join(':'),
    );
    const entries = userList.parse(text) as AuthUser[];
    const users = listOf(entries);
    expect(await users.accepts(users.resolve('c'), 'pw', CLIENT)).toBe(false);
    expect(await users.accepts('C', 'pw', CLIENT)).toBe(true);
    expect(disabledUserWarnings(entries)).toEqual([
      expect.stringContaining('account c is disabled'),
    ]);
  });

  it('reads a file of 100,000 users', async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const lines = Array.from(
      { length: 100_000 },
      (_, at) => `u${at}:${hash.join(':')}:1:1::/home/u${at}`,
    );
    writeFileSync(`${directory}/users`, lines.join('\n'));
    const { authUsers } = mailConfigOf(
      `smtp: { auth: { users_file: ${directory}/users, allow_without_tls: true } }`,
    );
    expect(await listOf(authUsers).accepts('u99999', 'pw', CLIENT)).toBe(true);
  });

  it('queues concurrent password checks up to a limit', async () => {
    const users = listOf([alice]);
    const answers = Array.from({ length: 200 }, (_, at) =>
      users.accepts('alice', String(at), CLIENT),
    );
    const counts = (await Promise.all(answers)).map(String);
    expect(counts.filter((answer) => answer === 'false')).toHaveLength(102);
    expect(counts.filter((answer) => answer === 'null')).toHaveLength(98);
    expect(await users.accepts('alice', 'pw', CLIENT)).toBe(true);
  });
});
