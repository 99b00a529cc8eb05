// Replication does not carry ACL users or passwords. This compares those of the source with the
// target's, copies them on request, and reports what clients would miss.

import { reasonOf } from '../../base/errors.js';
import { CliError } from '../frame/errors.js';
import type { ImportJob } from './job.js';
import type { Part } from './part.js';
import type { CheckReport } from './report.js';
import type { Source } from './source.js';
import type { ImportTarget } from './target.js';
import { withoutFence } from './user-fence.js';
import { Vocabulary } from './vocabulary.js';

type AclRules = readonly string[];
type RulesByUser = Map<string, AclRules>;

const DEFAULT_USER = 'default';
const OPEN_RULES: AclRules = ['on', 'nopass', '~*', '&*', '+@all'];
/** Rules that only some servers print, and that change no permission. */
const IMPLIED_RULE = /^(?:(?:skip-)?sanitize-payload|resetchannels|alldbs)$/;

export class UserTransfer {
  readonly #target: ImportTarget;
  /** Includes the default user while it is still unrestricted on the target. */
  readonly #missingUsers: RulesByUser = new Map();
  readonly #problems: string[] = [];
  /** Rules that are omitted. They keep no user from working. */
  readonly #omissions = new Set<string>();
  /** Named users that are connected to the source, and whose password the target would reject. */
  readonly #lockedOut = new Set<string>();
  /** Why the users could not be read; empty if they could. */
  #readFailure = '';
  /** True if a user that the target lacks was not copied. */
  isIncomplete = false;

  private constructor(target: ImportTarget) {
    this.#target = target;
  }

  /** Never rejects: users that cannot be read become a warning. */
  static async compare({ primaries, target, fencedUsers }: ImportJob): Promise<UserTransfer> {
    const transfer = new UserTransfer(target);
    try {
      const existing = parseUsers(await target.ask(['ACL', 'LIST']));
      const vocabulary = await Vocabulary.of(target);
      for (const source of primaries.sources) {
        const users = await usersOf(source);
        for (const [name, rules] of users) {
          // The other users belong to applications that stay.
          if (fencedUsers.length > 0 && !fencedUsers.includes(name)) users.delete(name);
          else users.set(name, transfer.#adapt(name, withoutFence(rules), vocabulary));
        }
        transfer.#compareUsers(users, existing, await connectedUsers(source));
      }
    } catch (error) {
      transfer.#missingUsers.clear();
      transfer.#readFailure = reasonOf(error).trim();
      transfer.#problems.push(
        `Users and passwords could not be read and are not copied (${transfer.#readFailure}). ` +
          'Create them on the target with ACL SETUSER.',
      );
    }
    return transfer;
  }

  /** `copies`: whether --users is given. */
  addFindings(report: CheckReport, copies: boolean): void {
    if (!copies) {
      for (const text of this.warnings) report.add('warning', text);
    } else if (this.#readFailure !== '') {
      const advice = 'Allow ACL LIST, or omit --users';
      report.add('problem', `--users cannot read the users (${this.#readFailure}). ${advice}`);
    } else {
      for (const text of [...this.#problems, ...this.#omissions]) report.add('warning', text);
      for (const name of this.#missingUsers.keys())
        report.add('note', `user ${name} will be copied`);
      for (const name of this.#lockedOut) {
        report.add(
          'problem',
          `user ${name} is connected to the source, but its password does not work on the ` +
            `target: add it there with ACL SETUSER ${name} on >PASSWORD, or omit --users`,
        );
      }
    }
  }

  get warnings(): readonly string[] {
    const problems = [...new Set(this.#problems), ...this.#omissions];
    if (this.#missingUsers.size === 0) return problems;
    const names = [...this.#missingUsers.keys()].map((name) =>
      name === DEFAULT_USER ? 'default (its password and rules)' : name,
    );
    const advice = 'Import with --users, or create them with ACL SETUSER.';
    return [...problems, `Users missing on the target: ${names.join(', ')}. ${advice}`];
  }

  /** Rejects if a user cannot be created, since the cutover would lock its application out. */
  async copyNamedUsers(): Promise<void> {
    for (const name of this.#missingUsers.keys())
      if (name !== DEFAULT_USER) await this.#copyUser(name);
    if (!this.isIncomplete) return;
    const advice = 'Create these users on the target, and repeat the command.';
    throw new CliError([...new Set(this.#problems), advice].join('\n'));
  }

  /** Comes after the cutover, because the importer itself may be connected as this user. */
  async copyDefaultUser(): Promise<void> {
    const rules = this.#missingUsers.get(DEFAULT_USER);
    if (rules === undefined) return;
    const isAdmin = rules.includes('on') && rules.at(-1) === '+@all';
    if (isAdmin || this.#problems.length === 0) {
      await this.#copyUser(DEFAULT_USER);
      return;
    }
    this.#missingUsers.delete(DEFAULT_USER);
    this.isIncomplete = true;
    this.#problems.push(
      'The default user is still unrestricted: without the users above, its rules could lock ' +
        'administrators out.',
    );
  }

  /** Omits the rules about commands that the target lacks: they allow and deny nothing there. */
  #adapt(name: string, rules: AclRules, vocabulary: Vocabulary): AclRules {
    const text = rules.join(' ').replace(/ ([+-])([^ )]+)/g, (rule, sign, subject: string) => {
      if (vocabulary.hasAclSubject(subject.toLowerCase())) return rule;
      if (sign === '+') {
        this.#omissions.add(
          `User ${name} may run ${subject}, which Helios lacks. Check that it does not need to.`,
        );
      }
      return '';
    });
    const { part } = this.#target;
    return text.split(' ').map((rule) => (part === null ? rule : renumber(rule, part)));
  }

  #compareUsers(users: RulesByUser, existing: RulesByUser, connected: ReadonlySet<string>): void {
    for (const [name, rules] of users) {
      const present = this.#missingUsers.get(name) ?? existing.get(name);
      if (present !== undefined && rulesEqual(present, rules)) continue;
      if (name === DEFAULT_USER && this.#target.part !== null) {
        // The applications that already live on the target depend on its default user.
        this.#problems.push(
          'User default differs on the target, and the import of a part keeps it. Give the ' +
            "application the target's password, or a user of its own.",
        );
      } else if (
        present === undefined ||
        (name === DEFAULT_USER && rulesEqual(present, OPEN_RULES))
      ) {
        this.#missingUsers.set(name, rules);
      } else if (this.#missingUsers.has(name)) {
        this.#problems.push(`User ${name} differs between the primaries of the source.`);
      } else {
        this.#problems.push(
          `User ${name} has other passwords or rules on the target; it is kept. Compare ACL GETUSER.`,
        );
        const isInUse = name !== DEFAULT_USER && connected.has(name);
        if (isInUse && !acceptsLogins(present, rules)) this.#lockedOut.add(name);
      }
    }
  }

  async #copyUser(name: string): Promise<void> {
    try {
      await this.#target.ask(['ACL', 'SETUSER', name, 'reset', ...this.#missingUsers.get(name)!]);
    } catch (error) {
      this.isIncomplete = true;
      this.#problems.push(`User ${name} could not be copied: ${reasonOf(error)}`);
    }
    this.#missingUsers.delete(name);
  }
}

async function usersOf(source: Source): Promise<RulesByUser> {
  const users = parseUsers(await source.ask(['ACL', 'LIST']));
  // Redis 6.0 has no channel rules and allows every channel.
  if ((await source.info()).redis_version?.startsWith('6.0.')) {
    for (const [name, rules] of users) users.set(name, ['&*', ...rules]);
  }
  return users;
}

/** Empty if the clients cannot be listed. */
async function connectedUsers(source: Source): Promise<ReadonlySet<string>> {
  const list = String(await source.ask(['CLIENT', 'LIST']).catch(() => ''));
  const others = list.split('\n').filter((line) => !line.includes(' name=helios-cli '));
  return new Set(others.flatMap((line) => / user=(\S+)/.exec(line)?.[1] ?? []));
}

/** Whether the user on the target accepts every password of the user on the source. */
function acceptsLogins(target: AclRules, source: AclRules): boolean {
  if (!target.includes('on')) return false;
  const logins = source.filter((rule) => rule.startsWith('#') || rule === 'nopass');
  return target.includes('nopass') || logins.every((rule) => target.includes(rule));
}

/** A user that is confined to the source's database gets the target's instead. */
function renumber(rule: string, { sourceDb, targetDb }: Part): string {
  if (!/^\(?(?:db=|\+select\|)/.test(rule)) return rule;
  return rule.replace(/\d+/g, (db) => String(Number(db) === sourceDb ? targetDb : db));
}

function parseUsers(reply: unknown): RulesByUser {
  const lines = (reply as readonly string[]).map((line) => line.split(' '));
  return new Map(lines.map(([, name, ...rules]) => [name!, rules]));
}

/** Servers print the same rules in different orders. */
function rulesEqual(a: AclRules, b: AclRules): boolean {
  const textOf = (rules: AclRules): string =>
    rules
      .filter((rule) => !IMPLIED_RULE.test(rule))
      .sort()
      .join(' ');
  return textOf(a) === textOf(b);
}
