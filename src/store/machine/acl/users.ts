// The replicated ACL users. A write identifies its user by a number that is never reused, so a
// deleted user's write cannot run as a new user with the same name.
//
// Permissions are checked twice: by the node that receives a command, and by `apply`, against the
// rules at that point in the log. Members therefore stay equal when a user changes while writes are
// in flight.

import {
  BASE_LEVEL,
  BOUNDED_STATE_LEVEL,
  EXACT_DESTINATIONS_LEVEL,
  READ_CLAIM_LEVEL,
  SETTING_EDITS_LEVEL,
} from '../../../base/feature-levels.js';
import type { KeyPredicate } from '../../../base/protocol/queue-rules.js';
import type { WriteRun } from '../../base/log-entry.js';
import type { Catalogue } from '../../commands/catalogue.js';
import type { Denial, Permissions, UsersHost } from '../../commands/spec.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { SettingHistory } from '../setting-history.js';
import { RevokedLogins, type RevokedLoginsDump } from './revoked-logins.js';
import { HAS_SPACE } from './selector.js';
import { type RulesDump, UserRules } from './user-rules.js';

const DEFAULT_USER_NUMBER = 0;
/** The user number of internal writes, which no ACL rule can restrict. */
export const NODE = 1;
const FIRST_USER_NUMBER = 2;

/** Bounds the cost of checking a command and of changing a user. */
const RULES_BYTES_MAX = 16 * 1024;
/** Limits the rules of all users together, because a snapshot stores them as one value. */
const TOTAL_BYTES_MAX = 16 * 1024 * 1024;
/** Each user has at least one selector, and even a short one takes kilobytes of memory. */
const SELECTORS_MAX = 10_000;

/** As the first rule, skips the SETUSER if a password was ever set. Redis ignores empty rules. */
export const UNLESS_PASSWORD_SET = '';
/** As the first rules, skips a SETUSER of `default` with a password that it has or once had. */
export const UNLESS_PASSWORD_KNOWN: readonly string[] = ['', ''];

/**
 * A name for ACL DELUSER that ends a login: `login`, then the number of the user, the id and the
 * expiry. No user has a name with spaces, so redis-server, which can load the log, ignores it.
 */
const LOGOUT_PATTERN = /^login (\d+) (\S{1,64}) (\d{1,15})$/;

const MISSING_NAME = new ErrorReply('ERR expected a user name and a space before the password');
const BAD_NAME = new ErrorReply("ERR Usernames can't contain spaces or null characters");
const CANNOT_REMOVE_DEFAULT = new ErrorReply("ERR The 'default' user cannot be removed");
const TOO_LONG = new ErrorReply(
  `ERR the rules of one user have at most ${RULES_BYTES_MAX} bytes, and those of all users ` +
    `${TOTAL_BYTES_MAX}`,
);
const TOO_MANY_USERS = new ErrorReply(
  `ERR a cluster holds at most ${SELECTORS_MAX} users and selectors; use ACL DELUSER to make room`,
);

const COMMAND_DENIED: Denial = { reason: 'command', at: 0 };

export interface UserDump {
  readonly number: number;
  readonly name: string;
  readonly passwordSince: number;
  readonly rules: RulesDump;
  readonly endedLogins?: RevokedLoginsDump;
}

export interface UsersDump {
  readonly next: number;
  readonly users: readonly UserDump[];
}

/** `changed` has the users that were created, edited or deleted. */
type UsersListener = (changed: readonly User[]) => void;

/** Updated in place, so that connections see each change. */
export class User {
  readonly number: number;
  readonly name: string;
  rules: UserRules;
  /** When the passwords last changed: replicated time, ms; 0: they never did. */
  passwordSince: number;
  /** Null if the user may do everything. */
  permissions: Permissions | null = null;
  /** The permissions at the level of an old log, compiled when an entry first needs them. */
  #replayed: { readonly level: number; readonly permissions: Permissions | null } | null = null;
  deleted = false;
  readonly endedLogins = new RevokedLogins();
  /** The length of the name and of the rules as text. */
  bytes = 0;
  readonly #isReserved: KeyPredicate | undefined;

  constructor(
    number: number,
    name: string,
    rules: UserRules,
    passwordSince: number,
    isReserved?: KeyPredicate,
  ) {
    this.#isReserved = isReserved;
    this.number = number;
    this.name = name;
    this.rules = rules;
    this.passwordSince = passwordSince;
    this.setRules(rules);
  }

  setRules(rules: UserRules): void {
    this.rules = rules;
    this.permissions = rules.permissionsOf(this.name, undefined, this.#isReserved);
    this.#replayed = null;
    this.bytes = this.name.length + String(rules).length;
  }

  /** The permissions that `apply` uses at this feature level. */
  permissionsAt(level: number): Permissions | null {
    if (level >= READ_CLAIM_LEVEL || this.deleted) return this.permissions;
    if (this.#replayed?.level !== level) {
      const isReserved = level < EXACT_DESTINATIONS_LEVEL ? undefined : this.#isReserved;
      this.#replayed = {
        level,
        permissions: this.rules.permissionsOf(this.name, level, isReserved),
      };
    }
    return this.#replayed.permissions;
  }

  dump(): UserDump {
    const { number, name, passwordSince, rules } = this;
    const endedLogins = this.endedLogins.dump();
    const more = endedLogins === null ? {} : { endedLogins };
    return { number, name, passwordSince, rules: rules.dump(), ...more };
  }

  remove(): void {
    this.deleted = true;
    this.permissions = {
      userName: this.name,
      denial: () => COMMAND_DENIED,
      allowsCommand: () => false,
      allowsChannel: () => false,
      readsAllKeys: () => false,
      writesPrefix: () => false,
      writesKey: () => false,
      hides: () => true,
    };
  }
}

export class Users implements UsersHost {
  readonly name = 'users';
  readonly #catalogue: Catalogue;
  readonly #isReserved: KeyPredicate | undefined;
  readonly #history: SettingHistory;
  readonly #listeners: UsersListener[] = [];
  readonly #byNumber = new Map<number, User>();
  readonly #byName = new Map<string, User>();
  /** The unrestricted internal user. Its name, as in Redis, has no space to break CLIENT LIST. */
  readonly node: User;
  /** Stands in for a deleted user whose writes are still in the log. */
  readonly #deletedUser: User;
  #next = FIRST_USER_NUMBER;
  #rulesBytes = 0;
  #selectorCount = 0;
  /** The feature level of the cluster. */
  level = BASE_LEVEL;
  /** Grows with each change. It is not replicated. */
  version = 0;

  /**
   * `history` remembers the passwords that the default user has lost. Without `isReserved`, keys
   * are reserved by their names, as below KEY_RULES_LEVEL.
   */
  constructor(
    catalogue: Catalogue,
    history = new SettingHistory(new Map()),
    isReserved?: KeyPredicate,
  ) {
    this.#isReserved = isReserved;
    this.#catalogue = catalogue;
    this.#history = history;
    this.#deletedUser = new User(NODE, '', new UserRules(catalogue), 0);
    this.#deletedUser.remove();
    const rules = new UserRules(catalogue);
    for (const rule of ['on', 'nopass', '~*', '&*', '+@all']) rules.apply(rule, this.level);
    this.node = new User(NODE, '(superuser)', rules, 0);
    this.#add(new User(DEFAULT_USER_NUMBER, 'default', rules, 0, isReserved));
  }

  /** Calls `run` after each change or snapshot load. It must not change the state. */
  onChange(run: UsersListener): void {
    this.#listeners.push(run);
  }

  get default(): User {
    return this.#byNumber.get(DEFAULT_USER_NUMBER)!;
  }

  find(name: string): User | undefined {
    return this.#byName.get(name);
  }

  withNumber(number: number): User | undefined {
    return this.#byNumber.get(number);
  }

  /** The user who sent a run of writes; null for internal writes. */
  authorOf({ user }: WriteRun): User | null {
    return user === NODE ? null : (this.#byNumber.get(user) ?? this.#deletedUser);
  }

  /** Sorted by name. */
  get all(): readonly User[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Applies ACL SETUSER atomically. Passwords are hashed; `now` is replicated time in ms. */
  set(name: string, args: readonly string[], now: number): Reply {
    if (HAS_SPACE.test(name)) return BAD_NAME;
    const user = this.#byName.get(name);
    if (user !== undefined && this.#isSkipped(user, args)) return OK;
    if (args.reduce((sum, rule) => sum + rule.length, 0) > RULES_BYTES_MAX) return TOO_LONG;
    const rules = new UserRules(this.#catalogue, user?.rules.dump());
    const problem = this.#applyRules(rules, args);
    if (problem !== null) return new ErrorReply(`ERR ${problem}`);
    const { length } = String(rules);
    const others = this.#rulesBytes - (user?.bytes ?? 0);
    if (length > RULES_BYTES_MAX || others + name.length + length > TOTAL_BYTES_MAX)
      return TOO_LONG;
    const added = rules.selectors.length - (user?.rules.selectors.length ?? 0);
    const exceedsLimit = added > 0 && this.#selectorCount + added > SELECTORS_MAX;
    if (exceedsLimit && this.level >= BOUNDED_STATE_LEVEL) return TOO_MANY_USERS;
    const changed = user ?? this.#create(name);
    this.#replaceRules(changed, rules, now);
    this.#notifyListeners([changed]);
    return OK;
  }

  /** The error for arguments of ACL SETUSER that no state of the user accepts. Changes nothing. */
  syntaxError(name: string, args: readonly string[]): ErrorReply | null {
    if (HAS_SPACE.test(name)) return BAD_NAME;
    const user = this.#byName.get(name);
    if (user === undefined && /^<|>/.test(name)) return MISSING_NAME;
    if (args.reduce((sum, rule) => sum + rule.length, 0) > RULES_BYTES_MAX) return TOO_LONG;
    // Only the log can tell whether the user has a password that is to be removed.
    const others = args.filter((rule) => !/^![\da-f]{64}$/.test(rule));
    const problem = this.#applyRules(new UserRules(this.#catalogue), others);
    if (problem === null) return null;
    const first = this.#applyRules(new UserRules(this.#catalogue, user?.rules.dump()), args);
    return new ErrorReply(`ERR ${first ?? problem}`);
  }

  /** Evaluates the condition with which a node proposes its configured password. */
  #isSkipped(user: User, args: readonly string[]): boolean {
    const isEdit = UNLESS_PASSWORD_KNOWN.every((rule, at) => args[at] === rule);
    if (!isEdit || !this.#hasHistory(user))
      return args[0] === UNLESS_PASSWORD_SET && user.passwordSince > 0;
    const hash = args.find((rule) => rule.startsWith('#'))?.slice(1) ?? '';
    return user.rules.passwords.includes(hash) || this.#history.wasRevoked(hash);
  }

  #hasHistory(user: User): boolean {
    return user === this.default && this.level >= SETTING_EDITS_LEVEL;
  }

  #applyRules(rules: UserRules, args: readonly string[]): string | null {
    const joined = joinSelectors(args);
    if (typeof joined === 'string') return joined;
    for (const rule of joined) {
      const problem = rules.apply(rule, this.level);
      if (problem !== null) return `Error in ACL SETUSER modifier '${rule}': ${problem}`;
    }
    return null;
  }

  #create(name: string): User {
    const user = new User(this.#next++, name, new UserRules(this.#catalogue), 0, this.#isReserved);
    this.#add(user);
    return user;
  }

  #replaceRules(user: User, rules: UserRules, now: number): void {
    if (rules.setsPassword) user.passwordSince = now;
    if (this.#hasHistory(user)) {
      const revoked = new Set(user.rules.passwords).difference(new Set(rules.passwords));
      for (const hash of revoked) this.#history.addRevoked(hash);
    }
    this.#adjustTotals(user, -1);
    user.setRules(rules);
    this.#adjustTotals(user, 1);
  }

  /** ACL DELUSER: the number of users deleted. `now`: replicated time, ms. */
  delete(names: readonly string[], now: number): Reply {
    const [, number, id = '', expires] = LOGOUT_PATTERN.exec(names[0] ?? '') ?? [];
    const leaving = this.#byNumber.get(Number(number));
    leaving?.endedLogins.add(id, Number(expires), now);
    // A logout has changed the state even if the command now fails.
    if (leaving !== undefined) this.#notifyListeners([leaving]);
    if (names.includes(this.default.name)) return CANNOT_REMOVE_DEFAULT;
    const deleted = [...new Set(names)].flatMap((name) => this.#byName.get(name) ?? []);
    for (const user of deleted) this.#remove(user);
    if (deleted.length > 0) this.#notifyListeners(deleted);
    return deleted.length;
  }

  dump(): UsersDump {
    return this.dumpOf(this.#byNumber.values());
  }

  dumpOf(users: Iterable<User>): UsersDump {
    return { next: this.#next, users: Array.from(users, (user) => user.dump()) };
  }

  /** Reuses the objects of existing users, because connections refer to them. */
  load({ next, users }: UsersDump): void {
    const before = new Map(this.#byNumber);
    const changed: User[] = [];
    this.#byNumber.clear();
    this.#byName.clear();
    this.#rulesBytes = 0;
    this.#selectorCount = 0;
    this.#next = next;
    for (const dump of users) {
      const known = before.get(dump.number);
      // Other shards load all users at each change, and compiling rules costs more than comparing.
      if (known !== undefined && JSON.stringify(known.dump()) === JSON.stringify(dump)) {
        this.#add(known);
        continue;
      }
      const user = this.#restore(dump, known?.name === dump.name ? known : undefined);
      this.#add(user);
      changed.push(user);
    }
    for (const user of before.values()) {
      if (this.#byNumber.get(user.number) === user) continue;
      user.remove();
      changed.push(user);
    }
    this.#notifyListeners(changed);
  }

  #restore(dump: UserDump, known: User | undefined): User {
    const { number, name, passwordSince } = dump;
    const rules = new UserRules(this.#catalogue, dump.rules);
    known?.setRules(rules);
    const user = known ?? new User(number, name, rules, passwordSince, this.#isReserved);
    user.passwordSince = passwordSince;
    user.endedLogins.load(dump.endedLogins);
    return user;
  }

  #add(user: User): void {
    this.#byNumber.set(user.number, user);
    this.#byName.set(user.name, user);
    this.#adjustTotals(user, 1);
  }

  #remove(user: User): void {
    this.#byNumber.delete(user.number);
    this.#byName.delete(user.name);
    this.#adjustTotals(user, -1);
    user.remove();
  }

  #adjustTotals(user: User, sign: 1 | -1): void {
    this.#rulesBytes += sign * user.bytes;
    this.#selectorCount += sign * user.rules.selectors.length;
  }

  #notifyListeners(changed: readonly User[]): void {
    this.version++;
    for (const listener of this.#listeners) listener(changed);
  }
}

/** Joins selectors that span several arguments. Returns an error message if one is unclosed. */
function joinSelectors(args: readonly string[]): readonly string[] | string {
  const joined: string[] = [];
  let open: string[] = [];
  for (const arg of args) {
    if (open.length > 0 || (arg.startsWith('(') && !arg.endsWith(')'))) {
      open.push(arg);
      if (!arg.endsWith(')')) continue;
      joined.push(open.join(' '));
      open = [];
    } else {
      joined.push(arg);
    }
  }
  if (open.length === 0) return joined;
  return `Unmatched parenthesis in acl selector starting at '${open[0]}'.`;
}
