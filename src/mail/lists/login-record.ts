// A stored login and its passwords. Passwords are generated with 160 random bits, so a fast hash is
// safe, and thousands of clients can log in at once.

import { createHash, randomBytes } from 'node:crypto';
import type { LoginWebhook } from '../history/webhook-request.js';
import type { LoginSummary } from '../list-types.js';

export interface LoginRecord {
  readonly name: string;
  readonly isDisabled: boolean;
  /** While the login is disabled, the nodes put its queued mail on hold. */
  readonly holdsMail?: boolean | undefined;
  readonly senders: readonly string[];
  /** Null if the record only disables a name in the nodes' files. */
  readonly password: { readonly hash: string; readonly setAt: number } | null;
  /** `until` is 0 for a rotation without overlap, which must not depend on any clock. */
  readonly previous: { readonly hash: string; readonly until: number } | null;
  readonly webhook?: LoginWebhook | undefined;
}

export function generatePassword(): string {
  return randomBytes(20).toString('hex');
}

export function generateWebhookKey(): string {
  return randomBytes(32).toString('base64');
}

export function passwordDigest(password: string): string {
  return createHash('sha256').update(password).digest('base64url');
}

export function loginWithoutPassword(name: string): LoginRecord {
  return { name, isDisabled: false, senders: [], password: null, previous: null };
}

export function withPassword(
  login: LoginRecord,
  password: string,
  now: number,
  overlapMs = 0,
): LoginRecord {
  const until = overlapMs === 0 ? 0 : now + overlapMs;
  return {
    ...login,
    password: { hash: passwordDigest(password), setAt: now },
    previous: login.password && { hash: login.password.hash, until },
  };
}

/** Revokes the previous password. The new `setAt` also ends the sessions that may have used it. */
export function withoutOverlap(login: LoginRecord, now: number): LoginRecord {
  const { password, previous } = login;
  if (password === null || previous === null || previous.until <= now) return login;
  return { ...login, password: { ...password, setAt: now }, previous: { ...previous, until: 0 } };
}

/** Disabling a login that has vanished from the store writes a record without its password. */
export function withVanishedLogin(stored: LoginRecord, vanished: LoginRecord): LoginRecord {
  if (stored.password !== null || vanished.password === null) return stored;
  return { ...vanished, isDisabled: stored.isDisabled, holdsMail: stored.holdsMail };
}

/** The timing of these comparisons could only reveal a digest, which cannot be inverted. */
export function hasPassword({ password, previous }: LoginRecord, digest: string, now: number) {
  return password?.hash === digest || (previous?.hash === digest && now < previous.until);
}

/** True if every password that worked at `time` is known to work still. */
export function isUnchangedSince({ password, previous }: LoginRecord, time: number, now: number) {
  if (password === null || time < password.setAt) return false;
  return previous === null || now < previous.until || time >= previous.until;
}

export function summarizeLogin(login: LoginRecord): LoginSummary {
  return {
    name: login.name,
    state: login.isDisabled ? 'disabled' : 'enabled',
    senders: login.senders,
    passwordSetAt: login.password?.setAt ?? null,
    overlapUntil: login.previous?.until || null,
    webhook: login.webhook && new URL(login.webhook.url).origin,
    webhookVersion: login.webhook && versionOf(login.webhook),
  };
}

function versionOf({ url, key }: LoginWebhook): string {
  return createHash('sha256').update(`${key} ${url}`).digest('base64url').slice(0, 12);
}
