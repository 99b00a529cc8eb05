// Brings the users of a redis.conf or an ACL file into the replicated state.
//
// The node records the definitions that it has seen, and afterwards writes only the edits. So a
// restart neither reverts ACL SETUSER nor revives a deleted user, while editing the file works as
// it does in Redis. A node without a record may be joining with an outdated file: unless it is the
// only member, it writes its users only to a cluster that never had any.

import { ConfigError } from '../../../config/problem.js';
import type { Logger } from '../../../observe/logger.js';
import { sha256 } from '../../../platform/crypto/checksum.js';
import type { Disk } from '../../../platform/files/disk.js';
import type { Catalogue } from '../../commands/catalogue.js';
import { FEATURE_LEVEL } from '../../commands/spec.js';
import { NODE, Users } from '../../machine/acl/users.js';
import { ErrorReply } from '../../resp/reply.js';
import { type ConfiguredUser, describeRefusal } from '../../settings/redis-users.js';
import type { ConnectionHold } from '../configuration/connection-hold.js';
import { internalTransaction } from '../internal-write.js';
import type { Server } from '../server.js';
import { deleteUsersCommand, setUserCommand } from './user-writes.js';

type UserDefinitions = readonly ConfiguredUser[] | null;
/** The hash of each user's rules, by name. */
type Fingerprints = ReadonlyMap<string, string>;

interface Comparison {
  /** The configured rules as text, by name. */
  readonly wanted: ReadonlyMap<string, string>;
  /** The version of the cluster's users that was compared. */
  readonly version: number;
  readonly differing: readonly ConfiguredUser[];
}

interface UsersOptions {
  readonly disk: Disk;
  readonly hold: ConnectionHold;
  /** Directory for the record of applied definitions. */
  readonly directory: string;
  readonly logger: Logger;
}

/** Throws a ConfigError that lists every invalid definition. */
export function buildUsers(definitions: UserDefinitions, commands: Catalogue): Users {
  const users = new Users(commands);
  users.level = FEATURE_LEVEL;
  const problems = (definitions ?? []).flatMap((user) => {
    const reply = users.set(user.name, user.rules, 1);
    return reply instanceof ErrorReply ? [describeRefusal(user, reply.text)] : [];
  });
  if (problems.length > 0) throw new ConfigError(problems);
  return users;
}

function fingerprintsOf(definitions: UserDefinitions): Fingerprints {
  return new Map(definitions?.map(({ name, rules }) => [name, sha256(JSON.stringify(rules))]));
}

function rulesByName(users: Users): ReadonlyMap<string, string> {
  return new Map(users.all.map(({ name, rules }) => [name, String(rules)]));
}

export class ConfiguredUsers {
  readonly #options: UsersOptions;
  readonly #path: string;
  #definitions: UserDefinitions;
  #lastApplied: { readonly cluster: string; readonly users: Fingerprints } | null = null;
  #needsSync: boolean;
  /** The latest comparison of each list of definitions with the cluster, which INFO shows. */
  readonly #comparisons = new WeakMap<readonly ConfiguredUser[], Comparison>();
  #isSyncing = false;
  #lastError = '';

  constructor(definitions: UserDefinitions, options: UsersOptions) {
    this.#definitions = definitions;
    this.#options = options;
    this.#path = `${options.directory}/configured-users`;
    this.#needsSync = definitions !== null;
  }

  /** To be called before clients can connect. */
  async open(): Promise<void> {
    if (this.#definitions === null) return;
    const { disk, hold, logger } = this.#options;
    if (await disk.exists(this.#path)) {
      try {
        const { cluster, users } = JSON.parse((await disk.readFile(this.#path)).toString());
        this.#lastApplied = { cluster, users: new Map(users) };
      } catch (error) {
        logger.warn('Record of configured users is unreadable; ignoring it', { error });
      }
    }
    if (
      String([...fingerprintsOf(this.#definitions)]) ===
      String([...(this.#lastApplied?.users ?? [])])
    )
      return;
    hold.begin(this);
  }

  /** Enforces a configured default user at once, because the built-in one has no password. */
  guard({ access, commands }: Server): void {
    if (!this.#definitions?.some(({ name }) => name === 'default')) return;
    access.pendingDefault = buildUsers(this.#definitions, commands).default;
  }

  reload(definitions: UserDefinitions): void {
    this.#definitions = definitions;
    this.#needsSync = definitions !== null;
  }

  /** Labels of the configured users whose rules differ in the cluster. */
  overridden(server: Server): string[] {
    if (this.#definitions === null) return [];
    return this.#usersThatDiffer(server, this.#definitions).map(({ name }) => `user ${name}`);
  }

  /** To be called periodically. Retries until the cluster has the changes. */
  poll(server: Server): void {
    if (!this.#needsSync || this.#isSyncing) return;
    this.#needsSync = false;
    this.#isSyncing = true;
    const end = (succeeded: boolean): void => {
      this.#isSyncing = false;
      this.#needsSync ||= !succeeded;
    };
    server.group.read({
      onReadable: () => void this.#synchronize(server).then(end),
      onFailed: () => end(false),
    });
  }

  async #synchronize(server: Server): Promise<boolean> {
    const { group, access } = server;
    const { disk, logger } = this.#options;
    const definitions = this.#definitions ?? [];
    const commands = this.#aclCommands(server, definitions);
    const error = await new Promise<ErrorReply | null>((resolve) => {
      if (commands.length === 0) resolve(null);
      else group.write(internalTransaction(commands, NODE, resolve));
    });
    if (error !== null) {
      if (error.text !== this.#lastError)
        logger.warn('Configured users not applied; retrying', { error: error.text });
      this.#lastError = error.text;
      return false;
    }
    const cluster = group.membership().clusterId;
    const users = fingerprintsOf(definitions);
    this.#lastApplied = { cluster, users };
    await disk
      .replaceFile(this.#path, Buffer.from(JSON.stringify({ cluster, users: [...users] })), 0o600)
      .catch((error: unknown) => logger.warn('Record of configured users not saved', { error }));
    access.pendingDefault = null;
    this.#options.hold.release(this);
    if (commands.length > 0) logger.info('Configured users applied', { changes: commands.length });
    for (const { name: user, label } of this.#usersThatDiffer(server, definitions)) {
      logger.warn("A configured user differs from the cluster's; keeping the cluster's", {
        user,
        definedAt: label,
      });
    }
    return true;
  }

  #usersThatDiffer(
    { group, commands }: Server,
    definitions: readonly ConfiguredUser[],
  ): readonly ConfiguredUser[] {
    const { users } = group.machine;
    const last = this.#comparisons.get(definitions);
    if (last?.version === users.version) return last.differing;
    const wanted = last?.wanted ?? rulesByName(buildUsers(definitions, commands));
    const differing = definitions.filter(
      ({ name }) => wanted.get(name) !== String(users.find(name)?.rules),
    );
    this.#comparisons.set(definitions, { wanted, version: users.version, differing });
    return differing;
  }

  #aclCommands(server: Server, definitions: readonly ConfiguredUser[]): (readonly string[])[] {
    const { users, slots } = server.group.machine;
    // Users belong to the shard that owns slot 0.
    if (slots.commonElsewhere !== '') return [];
    const { clusterId, members } = server.group.membership();
    const before = this.#lastApplied?.cluster === clusterId ? this.#lastApplied.users : null;
    const now = fingerprintsOf(definitions);
    const neverHadUsers = users.dump().next === new Users(server.commands).dump().next;
    const isToWrite = ({ name }: ConfiguredUser): boolean => {
      if (before !== null) return before.get(name) !== now.get(name);
      return (
        members.length === 1 ||
        (name === 'default' ? users.default.passwordSince === 0 : neverHadUsers)
      );
    };
    const written = this.#usersThatDiffer(server, definitions).filter(isToWrite);
    const removed = [...(before?.keys() ?? [])].filter(
      (name) => name !== 'default' && !now.has(name) && users.find(name) !== undefined,
    );
    return [
      ...written.map(({ name, rules }) => setUserCommand(name, rules)),
      ...removed.map((name) => deleteUsersCommand([name])),
    ];
  }
}
