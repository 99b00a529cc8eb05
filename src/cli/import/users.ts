// Replication does not carry ACL users or passwords. This compares those of the source with the
// target's, copies them on request, and reports what clients would miss.

import { reasonOf } from '../../base/errors.js';
import type { Source } from './source.js';
import type { ImportTarget } from './target.js';

type Rules = readonly string[];
type UserList = Map<string, Rules>;

const DEFAULT = 'default';
const OPEN_DEFAULT: Rules = ['on', 'nopass', '~*', '&*', '+@all'];
/** Rules that only some servers print, and that change no permission. */
const IMPLIED = /^(?:(?:skip-)?sanitize-payload|resetchannels|alldbs)$/;

export class UserTransfer {
  readonly #target: ImportTarget;
  /** Users that the target lacks. The default user counts as lacking while it is unrestricted. */
  readonly #missing: UserList = new Map();
  readonly #problems: string[] = [];

  private constructor(target: ImportTarget) {
    this.#target = target;
  }

  /** Never rejects: users that cannot be read become a warning. */
  static async compare(sources: readonly Source[], target: ImportTarget): Promise<UserTransfer> {
    const transfer = new UserTransfer(target);
    try {
      const existing = parseUsers(await target.ask(['ACL', 'LIST']));
      for (const source of sources) transfer.#add(await usersOf(source), existing);
    } catch (error) {
      transfer.#missing.clear();
      transfer.#problems.push(
        `Users and passwords could not be read and are not copied (${reasonOf(error).trim()}). ` +
          'Create them on the target with ACL SETUSER.',
      );
    }
    return transfer;
  }

  get warnings(): readonly string[] {
    const problems = [...new Set(this.#problems)];
    if (this.#missing.size === 0) return problems;
    const names = [...this.#missing.keys()].map((name) =>
      name === DEFAULT ? 'default (its password and rules)' : name,
    );
    const advice = 'Import with --users, or create them with ACL SETUSER.';
    return [...problems, `Users missing on the target: ${names.join(', ')}. ${advice}`];
  }

  /** Returns the problems so far. */
  async copyNamedUsers(): Promise<readonly string[]> {
    for (const name of this.#missing.keys()) if (name !== DEFAULT) await this.#copy(name);
    return [...new Set(this.#problems)];
  }

  /** Comes after the cutover, because the importer itself may be connected as this user. */
  async copyDefaultUser(): Promise<void> {
    const rules = this.#missing.get(DEFAULT);
    if (rules === undefined) return;
    const isAdmin = rules.includes('on') && rules.at(-1) === '+@all';
    if (isAdmin || this.#problems.length === 0) {
      await this.#copy(DEFAULT);
      return;
    }
    this.#missing.delete(DEFAULT);
    this.#problems.push(
      'The default user is still unrestricted: without the users above, its rules could lock ' +
        'administrators out.',
    );
  }

  #add(users: UserList, existing: UserList): void {
    for (const [name, rules] of users) {
      const present = this.#missing.get(name) ?? existing.get(name);
      if (present !== undefined && areSame(present, rules)) continue;
      if (present === undefined || (name === DEFAULT && areSame(present, OPEN_DEFAULT))) {
        this.#missing.set(name, rules);
      } else if (this.#missing.has(name)) {
        this.#problems.push(`User ${name} differs between the primaries of the source.`);
      } else {
        this.#problems.push(`User ${name} has other passwords or rules on the target; it is kept.`);
      }
    }
  }

  async #copy(name: string): Promise<void> {
    try {
      await this.#target.ask(['ACL', 'SETUSER', name, 'reset', ...this.#missing.get(name)!]);
    } catch (error) {
      this.#problems.push(`User ${name} could not be copied: ${reasonOf(error)}`);
    }
    this.#missing.delete(name);
  }
}

async function usersOf(source: Source): Promise<UserList> {
  const users = parseUsers(await source.ask(['ACL', 'LIST']));
  // Redis 6.0 has no channel rules and allows every channel.
  if ((await source.info()).redis_version?.startsWith('6.0.')) {
    for (const [name, rules] of users) users.set(name, ['&*', ...rules]);
  }
  return users;
}

function parseUsers(reply: unknown): UserList {
  const lines = (reply as readonly string[]).map((line) => line.split(' '));
  return new Map(lines.map(([, name, ...rules]) => [name!, rules]));
}

/** Servers print the same rules in different orders. */
function areSame(a: Rules, b: Rules): boolean {
  const textOf = (rules: Rules): string =>
    rules
      .filter((rule) => !IMPLIED.test(rule))
      .sort()
      .join(' ');
  return textOf(a) === textOf(b);
}
