// A mail token lets its holder change logins and domains through a mail node, but decrypts no
// record. It is `<secret ID>.<expiry>.<name>.<MAC>`, signed with lists.secret, and is not stored.

import { RefusedChangeError } from '../../base/refused-change.js';
import { prepareAdding, type SealedAccess } from './list-access.js';

type TokenSigner = Pick<SealedAccess, 'sealed' | 'namespace'>;

interface MailToken {
  readonly token: string;
  /** Who holds the token, for the audit log. */
  readonly name: string;
  /** Unix time in ms. */
  readonly expiresAt: number;
}

const TOKEN_NAME = /^[\w.@+-]{1,64}$/;
const CLAIM = /^(\w+)\.(\d{1,15})\.(.+)$/;
const LIFETIME_MS_MAX = 3_650 * 86_400_000;

export async function issueToken(access: SealedAccess, name: string, lifetimeMs: number) {
  if (!TOKEN_NAME.test(name)) {
    const expected = 'up to 64 ASCII letters, digits and _ . @ + -';
    throw new RefusedChangeError('invalid', `"${name}" is not a token name; expected ${expected}`);
  }
  if (lifetimeMs <= 0 || lifetimeMs > LIFETIME_MS_MAX)
    throw new RefusedChangeError('invalid', 'a token is valid for more than 0 and at most 3650d');
  // The store refuses this read to a user who may not use the records.
  await access.sealed.state();
  const secretId = await prepareAdding(access);
  const expiresAt = Math.floor(access.clock.now() + lifetimeMs);
  return tokenFor(access, `${secretId}.${expiresAt}.${name}`)!;
}

export function secretIdOfClaim(claim: string): string {
  return CLAIM.exec(claim)?.[1] ?? '';
}

/** The token that has this claim. Null if the claim is malformed or names another secret. */
export function tokenFor({ sealed, namespace }: TokenSigner, claim: string): MailToken | null {
  const [, secretId = '', expiry, name = ''] = CLAIM.exec(claim) ?? [];
  const mac = sealed.sealer.mac(`token ${JSON.stringify([namespace, claim])}`, secretId);
  return mac === null ? null : { token: `${claim}.${mac}`, name, expiresAt: Number(expiry) };
}
