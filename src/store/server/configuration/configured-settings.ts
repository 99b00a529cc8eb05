// Brings the cluster settings and the password of this node's configuration into the replicated
// state, after a start or a reload.
//
// The node records its configured values, and afterwards proposes only the edits. So an unchanged
// file never undoes a CONFIG SET, while editing the file works as it does in Redis. `apply` skips
// an edit that another member has made already, and a password that was revoked
// (machine/setting-history.ts). A removed value changes nothing.
//
// A node without a record may be joining with an outdated file. It writes its settings only if the
// cluster is its own, and its password only if the cluster never had one.

import { nextBackoffMs } from '../../../base/async/backoff.js';
import { FLOOR_LEVEL } from '../../../base/feature-levels.js';
import { namesOf, type Setting } from '../../../config/setting.js';
import type { Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';
import { NODE, UNLESS_PASSWORD_KNOWN, UNLESS_PASSWORD_SET } from '../../machine/acl/users.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { atlasSettings } from '../../settings/atlas-settings.js';
import {
  type ConfigPair,
  clusterSettings,
  editsCommand,
  givenClusterSettings,
  isClusterSetting,
  levelOfSetting,
  type SettingEdit,
} from '../../settings/cluster-settings.js';
import type { Config } from '../../settings/load.js';
import { passwordRules, setUserCommand } from '../acl/user-writes.js';
import { InternalWrite } from '../internal-write.js';
import type { Server } from '../server.js';
import { configuredHash } from '../settings/access.js';
import { type ConfiguredValues, SettingsRecordFile } from '../settings/settings-record.js';
import { forwardOwnChange } from '../sharding/forwarding.js';
import type { ConnectionHold } from './connection-hold.js';

interface SettingsOptions {
  readonly disk: Disk;
  readonly logger: Logger;
  readonly hold: ConnectionHold;
  /** Records an applied edit, which is given as the equivalent command. */
  readonly audit: (action: string) => void;
}

/** What the node's own data said when it started. */
interface StartFacts {
  readonly wasAlone: boolean;
  /** True if the log is below the lowest feature level at which this version runs. */
  readonly hadOldLog: boolean;
}

const RETRY_MS = 250;
const RETRY_MS_MAX = 10_000;

export class ConfiguredSettings {
  readonly #options: SettingsOptions;
  readonly #file: SettingsRecordFile;
  #config: Config;
  #record: ConfiguredValues | null = null;
  /** True until a password that was edited while the node was down has been dealt with. */
  #startsWithNewPassword = false;
  /** Null until the Raft group has started. */
  #start: StartFacts | null = null;
  /** The configuration and feature level of the last complete comparison. */
  #compared: { readonly config: Config; readonly level: number } | null = null;
  #isComparing = false;
  #retry = { at: 0, delayMs: 0, error: '' };

  constructor(config: Config, options: SettingsOptions) {
    this.#config = config;
    this.#options = options;
    this.#file = new SettingsRecordFile(options.disk, config.raftDataDir, options.logger);
  }

  /** To be called before clients can connect. */
  async open(): Promise<void> {
    this.#record = await this.#file.load();
    const hash = configuredHash(this.#config.requirepass);
    this.#startsWithNewPassword = isEditedPassword(this.#record, hash);
    if (this.#startsWithNewPassword) this.#options.hold.begin(this);
  }

  reload(config: Config): void {
    this.#config = config;
    this.#retry.at = 0;
  }

  /** False until a single node has applied its configuration. Other nodes do not wait. */
  isReady(server: Server): boolean {
    return this.#compared !== null || !isAlone(server) || !ownsSettings(server);
  }

  /** Names of the configured settings for which another value is in effect. */
  overridden(server: Server): string[] {
    const differing = differingSettings(server, this.#config).map(([name]) => name);
    const names = [...new Set([...differing, ...disregardedInFile(server, this.#config)])];
    const hash = configuredHash(this.#config.requirepass);
    if (hash !== '' && !hasPassword(server, hash)) return [...names, 'requirepass'];
    const { passwords } = server.group.machine.users.default.rules;
    const isRotating = this.#config.requirepassFollow && passwords.length > 1;
    return isRotating ? [...names, 'requirepass (another password is still valid)'] : names;
  }

  /** To be called periodically. Retries until the cluster has the edits. */
  poll(server: Server): void {
    const { group, clock } = server;
    this.#start ??= startFactsOf(server);
    if (group.machine.level < FLOOR_LEVEL) return;
    const isDone =
      this.#compared?.config === this.#config && this.#compared.level === group.machine.level;
    if (isDone || this.#isComparing || clock.monotonic() < this.#retry.at) return;
    this.#isComparing = true;
    const end = (): void => {
      this.#isComparing = false;
    };
    group.read({ onReadable: () => void this.#compare(server).then(end), onFailed: end });
  }

  async #compare(server: Server): Promise<void> {
    const config = this.#config;
    const { level, settings } = server.group.machine;
    const cluster = server.group.membership().clusterId;
    const before = this.#record?.cluster === cluster ? this.#record : null;
    const now: ConfiguredValues = {
      cluster,
      since: before?.since ?? settings.history.revision,
      values: Object.fromEntries(usableSettings(config, level)),
      passwordHash: configuredHash(config.requirepass),
    };
    // The owner's answer arrives on the client port.
    if (!ownsSettings(server)) this.#options.hold.release(this);
    const passwordError = await this.#writePassword(server, before, now.passwordHash);
    if (passwordError === null) this.#closeOutdatedLogins(server);
    const settingsError = await (before === null
      ? this.#writeFirstSettings(server, config)
      : this.#writeEdits(server, editsBetween(before, now)));
    const error = passwordError ?? settingsError;
    if (error !== null) {
      this.#retryLater(server, error);
      return;
    }
    this.#record = now;
    await this.#file.save(now);
    this.#compared = { config, level };
    this.#retry = { at: 0, delayMs: 0, error: '' };
    this.#options.hold.release(this);
    this.#warnOfDifferences(server, config);
  }

  #retryLater({ clock }: Server, { text: error }: ErrorReply): void {
    if (error !== this.#retry.error)
      this.#options.logger.warn('Configured settings not applied; retrying', { error });
    const delayMs = nextBackoffMs(this.#retry.delayMs, RETRY_MS, RETRY_MS_MAX);
    this.#retry = { at: clock.monotonic() + delayMs, delayMs, error };
  }

  async #writePassword(
    server: Server,
    before: ConfiguredValues | null,
    hash: string,
  ): Promise<ErrorReply | null> {
    const { users, settings } = server.group.machine;
    if (hash === '' || hasPassword(server, hash) || settings.history.wasRevoked(hash)) return null;
    const setDefault = async (...rules: readonly string[]) =>
      errorIn(await propose(server, setUserCommand('default', rules)));
    if (users.default.passwordSince === 0 && ownsSettings(server))
      return setDefault(UNLESS_PASSWORD_SET, ...passwordRules(hash));
    if (!this.#ordersPassword(server, before, hash)) return null;
    const follows = this.#config.requirepassFollow;
    const rules = follows ? [`#${hash}`] : passwordRules(hash);
    const error = await setDefault(...UNLESS_PASSWORD_KNOWN, ...rules);
    if (error !== null) return error;
    const action = follows ? 'ACL SETUSER default' : 'CONFIG SET requirepass';
    if (hasPassword(server, hash)) this.#options.audit(`${action} (redacted)`);
    return null;
  }

  /** True if the configured password is to change that of a cluster that already has one. */
  #ordersPassword(server: Server, before: ConfiguredValues | null, hash: string): boolean {
    if (before !== null) return isEditedPassword(before, hash);
    // A restored cluster must accept the password that its clients read from the same file.
    return this.#config.requirepassFollow && ownsSettings(server) && this.#start!.wasAlone;
  }

  /** As in Redis, no login with the old password outlives the restart that replaces it. */
  #closeOutdatedLogins({ access, clients, group }: Server): void {
    if (!this.#startsWithNewPassword) return;
    this.#startsWithNewPassword = false;
    const user = group.machine.users.default;
    for (const client of [...clients.values()]) {
      const isDefault = client.auth.isAuthenticated && client.user.number === user.number;
      if (isDefault && !access.accepts(user, client.auth.givenHash)) client.close('now');
    }
  }

  /**
   * A new cluster has its settings from the first log entry. There is no such entry in the log of
   * 0.1.0, nor in a cluster that began with imported or restored data and has added its peers.
   */
  async #writeFirstSettings(server: Server, config: Config): Promise<ErrorReply | null> {
    const { wasAlone, hadOldLog } = this.#start!;
    const lacksSettings = (wasAlone || hadOldLog) && server.group.machine.settings.areInitial;
    if (!ownsSettings(server) || !(isAlone(server) || lacksSettings)) return null;
    const pairs = differingSettings(server, config);
    if (pairs.length === 0) return null;
    return errorIn(await propose(server, ['CONFIG', 'SET', ...pairs.flat()]));
  }

  async #writeEdits(server: Server, edits: readonly SettingEdit[]): Promise<ErrorReply | null> {
    if (edits.length === 0) return null;
    const { settings } = server.group.machine;
    const pairs = edits.flatMap(({ name, to }): ConfigPair[] => (to === null ? [] : [[name, to]]));
    const reply = await propose(server, editsCommand(edits));
    if (reply instanceof ErrorReply) return reply;
    const changed = String(reply).split(' ');
    for (const [name, text] of pairs) {
      if (changed.includes(name)) this.#options.audit(`CONFIG SET ${name} ${text || '""'}`);
    }
    for (const { name: setting } of edits.filter(({ to }) => to === null)) {
      const fields = { setting, cluster: settings.text(setting) };
      this.#options.logger.warn('A setting was removed; the cluster keeps its value', fields);
    }
    return null;
  }

  #warnOfDifferences(server: Server, config: Config): void {
    const { logger } = this.#options;
    const { level, settings } = server.group.machine;
    for (const [setting, here] of givenClusterSettings(config)) {
      const needs = levelOfSetting(setting);
      const cluster = settings.text(setting);
      if (here === cluster) continue;
      if (needs > level) {
        const fields = { setting, here, needs, level };
        logger.warn('A setting takes effect only when the feature level rises', fields);
      } else {
        const fields = { setting, here, cluster, toChange: `CONFIG SET ${setting} ${here}` };
        logger.warn('A setting of this node differs from that of the cluster', fields);
      }
    }
    const hash = configuredHash(config.requirepass);
    if (hash === '' || hasPassword(server, hash)) return;
    logger.warn("This node's requirepass is not the password of the cluster", {
      counts: 'the password of the cluster',
      ...(settings.history.wasRevoked(hash) && { reason: 'a file never restores a revoked one' }),
      toChange: 'CONFIG SET requirepass PASSWORD, at any member',
    });
  }
}

/** True if this node is the only member of its shard. */
export function isAlone({ group }: Server): boolean {
  const { members } = group.membership();
  return members.length === 1 && members[0]!.id === group.status().nodeId;
}

/** True if the default user has lost this password, and has not been given it again. */
export function isRevoked(server: Server, password: string): boolean {
  const hash = configuredHash(password);
  return !hasPassword(server, hash) && server.group.machine.settings.history.wasRevoked(hash);
}

function startFactsOf(server: Server): StartFacts {
  const { group } = server;
  const isOld = (group.membership().featureLevel?.cluster ?? FLOOR_LEVEL) < FLOOR_LEVEL;
  return { wasAlone: isAlone(server), hadOldLog: isOld && group.status().lastIndex > 0 };
}

/** False if another shard owns slot 0, and with it the settings and users. */
function ownsSettings({ group }: Server): boolean {
  return group.machine.slots.commonElsewhere === '';
}

function hasPassword({ group }: Server, hash: string): boolean {
  return group.machine.users.default.rules.passwords.includes(hash);
}

function isEditedPassword(before: ConfiguredValues | null, hash: string): boolean {
  return before !== null && hash !== '' && hash !== before.passwordHash;
}

/** A setting above the feature level is left out, so it becomes an edit when the level rises. */
function usableSettings(config: Config, level: number): ConfigPair[] {
  return givenClusterSettings(config).filter(([name]) => levelOfSetting(name) <= level);
}

function differingSettings({ group }: Server, config: Config): ConfigPair[] {
  const { level, settings } = group.machine;
  return usableSettings(config, level).filter(([name, text]) => settings.text(name) !== text);
}

/**
 * The live settings that the file does not describe, as after CONFIG SET. Overriding the file by a
 * flag is ordinary for a node's own settings, but counts for those of the whole cluster.
 */
function disregardedInFile({ settings, group }: Server, { origins }: Config): string[] {
  return Object.entries<Setting>(atlasSettings).flatMap(([key, row]) => {
    const { source, text, shadowed } = origins[key as keyof Config['origins']];
    const inFile = source === 'file' ? text : isClusterSetting(row) ? shadowed : undefined;
    if (inFile === undefined || row.set !== 'live' || row.secret === true) return [];
    const name = namesOf(row)[0]!;
    const isInEffect = row.kind.formatRedis(row.kind.parse(inFile)) === settings.text(name);
    return isInEffect || levelOfSetting(name) > group.machine.level ? [] : [name];
  });
}

function editsBetween(before: ConfiguredValues, now: ConfiguredValues): SettingEdit[] {
  return [...clusterSettings.keys()].flatMap((name) => {
    const from = before.values[name] ?? null;
    const to = now.values[name] ?? null;
    return from === to ? [] : [{ name, from, to, since: before.since }];
  });
}

/** Resolves with the reply once this node has applied the command. */
function propose(server: Server, command: readonly string[]): Promise<Reply> {
  if (!ownsSettings(server)) return forwardOwnChange(server, [command]);
  return new Promise((resolve) => server.group.write(new InternalWrite(command, 0, NODE, resolve)));
}

function errorIn(reply: Reply): ErrorReply | null {
  return reply instanceof ErrorReply ? reply : null;
}
