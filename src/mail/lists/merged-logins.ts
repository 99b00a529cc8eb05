// The logins of a node's files together with the stored ones. A name in the files takes precedence,
// except that disabling applies to both.

import type { Clock } from '../../platform/time/clock.js';
import { type AuthUser, foldCase, UserList } from '../access/auth.js';
import { type SenderRule, SenderRules, type SigningDomains } from '../access/sender-rules.js';
import type { AgentField } from '../message/header-editor.js';
import type { Hashing } from '../platform/hashing.js';
import { SmtpReply } from '../smtp-reply.js';
import type { ListCache } from './list-cache.js';
import { hasPassword, isUnchangedSince, type LoginRecord, passwordDigest } from './login-record.js';

/** How a session has logged in. */
export type LoginProof =
  | { readonly by: 'password'; readonly user: string; readonly digest: string }
  /** On another node, before helios-proxy moved the session. */
  | { readonly by: 'proxy'; readonly user: string; readonly at: number };

/** `disabled`: the password is correct, but its login is disabled. */
export type PasswordVerdict = 'correct' | 'wrong' | 'disabled';

export interface FileLogins {
  readonly authUsers: readonly AuthUser[];
  readonly authSenders: readonly SenderRule[];
  readonly returnDomains: readonly string[];
}

const UNAVAILABLE = '4.7.0 Logins cannot be checked now, please try again later';
/** Temporary, so that a client with a new password reconnects and keeps its message. */
const REVOKED = new SmtpReply(421, '4.7.0 This login was disabled or changed; log in again');

export class MergedLogins {
  readonly #cache: ListCache | null;
  readonly #clock: Clock;
  readonly #fileUsers: UserList;
  readonly #fileRules: SenderRules;
  readonly #fileSenders: readonly SenderRule[];
  readonly #returnDomains: readonly string[];
  readonly #rulesByLogin = new WeakMap<LoginRecord, SenderRules>();

  /** Without `cache`, only the files count. */
  constructor(
    { authUsers, authSenders, returnDomains }: FileLogins,
    cache: ListCache | null,
    clock: Clock,
    hashing: Hashing,
  ) {
    this.#cache = cache;
    this.#clock = clock;
    this.#fileUsers = new UserList(authUsers, clock, hashing);
    this.#fileRules = new SenderRules(authSenders, authUsers, returnDomains);
    this.#returnDomains = returnDomains;
    this.#fileSenders = authSenders;
  }

  /** True if it is certain that nobody can log in. */
  get isEmpty(): boolean {
    const cache = this.#cache;
    return (
      this.#fileUsers.isEmpty && (cache === null || (cache.isLoaded && cache.logins.size === 0))
    );
  }

  isInFiles(name: string): boolean {
    return this.#fileUsers.has(name);
  }

  has(name: string): boolean {
    return this.isInFiles(name) || this.#cache?.logins.has(foldCase(name)) === true;
  }

  resolve(name: string): string {
    return this.#storedLogin(name)?.name ?? this.#fileUsers.resolve(name);
  }

  fingerprint(name: string, password: string): string {
    const fingerprint = this.#fileUsers.fingerprint(name, password);
    if (this.#cache === null || this.isInFiles(name)) return fingerprint;
    return this.#cache.store.sealer.fingerprint(fingerprint);
  }

  /** Null if too many other logins are waiting. */
  async check(name: string, password: string, client: string): Promise<PasswordVerdict | null> {
    const stored = this.#storedLogin(name);
    // A wrong password falls through, so it takes as long as an unknown name.
    const isCorrect =
      (stored !== null && hasPassword(stored, passwordDigest(password), this.#clock.now())) ||
      (await this.#fileUsers.accepts(name, password, client));
    if (isCorrect === null) return null;
    if (!isCorrect) return 'wrong';
    return this.#isDisabled(name) ? 'disabled' : 'correct';
  }

  /** A temporary error if the state of the login is unknown. It must not count as a wrong guess. */
  refuseLogin(name: string): SmtpReply | null {
    return this.#isUnknown(name) ? new SmtpReply(454, UNAVAILABLE) : null;
  }

  /** Null if an open session may still send. There is no proof after a program's own `onAuth`. */
  refuseSession(user: string, proof: LoginProof | undefined): SmtpReply | null {
    if (this.#cache === null || user === '') return null;
    if (this.#isUnknown(user)) return new SmtpReply(451, UNAVAILABLE);
    // A program's `onAuth` may have renamed the user.
    if (proof !== undefined && proof.user !== user) return this.refuseSession(proof.user, proof);
    if (this.#isDisabled(user)) return REVOKED;
    if (proof === undefined || this.isInFiles(user)) return null;
    const stored = this.#storedLogin(user);
    if (stored === null) return REVOKED;
    const now = this.#clock.now();
    const isValid =
      proof.by === 'password'
        ? hasPassword(stored, proof.digest, now)
        : isUnchangedSince(stored, proof.at, now);
    return isValid ? null : REVOKED;
  }

  holdsMailOf(user: string): boolean {
    const record = this.#cache?.logins.get(foldCase(user));
    return typeof record === 'object' && record.isDisabled && record.holdsMail === true;
  }

  refuseSender(user: string, sender: string): SmtpReply | null {
    return this.#rulesOf(user).refuseSender(user, sender);
  }

  refuseAuthors(user: string, from: readonly string[]): SmtpReply | null {
    return this.#rulesOf(user).refuseAuthors(user, from);
  }

  refuseAgents(
    user: string,
    fields: readonly AgentField[],
    keys: SigningDomains,
  ): SmtpReply | null {
    return this.#rulesOf(user).refuseAgents(user, fields, keys);
  }

  /** smtp.auth.senders applies to a stored login only if it names that login. */
  #rulesOf(user: string): SenderRules {
    const stored = this.#storedLogin(user);
    if (stored === null) return this.#fileRules;
    let rules = this.#rulesByLogin.get(stored);
    if (rules === undefined) {
      const isNamed = this.#fileSenders.some((rule) => rule.user === stored.name);
      const own = stored.senders.map((sender) => ({ user: stored.name, sender }));
      rules = isNamed ? this.#fileRules : new SenderRules(own, [], this.#returnDomains);
      this.#rulesByLogin.set(stored, rules);
    }
    return rules;
  }

  #storedLogin(name: string): LoginRecord | null {
    const record = this.#cache?.logins.get(foldCase(name));
    return typeof record === 'object' && !this.isInFiles(name) ? record : null;
  }

  #isDisabled(name: string): boolean {
    const record = this.#cache?.logins.get(foldCase(name));
    return typeof record === 'object' && record.isDisabled;
  }

  #isUnknown(name: string): boolean {
    const cache = this.#cache;
    return cache !== null && (!cache.isLoaded || cache.logins.get(foldCase(name)) === 'unreadable');
  }
}
