// Each format that uses AES-256-GCM still matches texts that an earlier build has sealed.

import { expect, it } from 'vitest';
import { RefreshTokenStore } from '../../../../src/mail/deliver/routing/refresh-tokens.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import type { ReceivedMessage } from '../../../../src/mail/message/envelope.js';
import { ReportTokens, reportTokensIn } from '../../../../src/mail/message/report-token.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { seal, unseal } from '../../../../src/platform/crypto/aes-gcm.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';
import { SealingKey } from '../../../../src/store/platform/sealed-box.js';

const entropy = { ...systemEntropy, bytes: (length: number) => Buffer.alloc(length, 7) };

it('refuses another context, and every truncation', () => {
  const key = entropy.bytes(32);
  const nonce = entropy.bytes(12);
  const sealed = seal(key, nonce, '', 'context');
  expect(unseal(key, nonce, sealed, 'context')).toHaveLength(0);
  expect(() => unseal(key, nonce, sealed)).toThrow();
  for (const length of sealed.keys()) {
    expect(() => unseal(key, nonce, sealed.subarray(0, length), 'context')).toThrow();
  }
});

it('opens a stored record of the mail lists', () => {
  const sealed = '2d8285f7c668.3yxi61ENXER5ZBQ9R32Ce/DEPMb+ZDzE6l8oFsHwBU6qj6spAg==';
  expect(new Sealer(['s'.repeat(32)]).open('login:ann', sealed)).toBe('pässword');
});

it('opens a stored refresh token', async () => {
  const command = async () => 'UrHgSPusjCMfpfklcctt2/+1kYVDt5WEE2j7JXEtdY4FGGw=';
  const tokens = new RefreshTokenStore({ command }, 'smtp', silentLogger);
  expect(await tokens.read('configured')).toBe('rotated');
});

it('keeps the format of a sealed box', () => {
  const sealed =
    '13be4feaeaf204c7fd3358fc9c00721881d174278128227ec674f37f7fe97b6dda392431738d0ef9f6e8fa26e94fd7e8ceffcbd2a36b97';
  const key = new SealingKey('ab'.repeat(32));
  expect(SealingKey.seal('sécret', key.publicKey, entropy)).toBe(sealed);
  expect(key.open(sealed)).toBe('sécret');
});

it('keeps the format of a report token', () => {
  const field =
    'X-Helios-Report-Token: Q1.1.070707070707070707070707.1sPGhm7A34M1uGZw3-4Tr9Tdo_VGCk8hJVZWzpI2fo9uBeCg7bPMgcgANKP-SutByS-MBksufvA5RPg\r\n';
  const keys = { all: [Buffer.alloc(32, 1)] };
  const tokens = new ReportTokens({ returnDomains: [], keys, clock: { now: () => 0 }, entropy });
  const message = { envelope: { from: 'a@x.test' }, user: 'ann' } as ReceivedMessage;
  const issued = tokens.issue('transaction', 'Q1', message, ['b@y.test']);
  expect(issued).toEqual({ field, hash: 'Jk8lzK-zplUYS7Uu' });
  expect(tokens.open(reportTokensIn(field)[0]!)).toMatchObject({ user: 'ann', to: 'b@y.test' });
});
