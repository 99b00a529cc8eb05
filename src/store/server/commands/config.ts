// CONFIG. The parameters are rows of settings/atlas-settings.ts and settings/redis-settings.ts.

import { bytesText } from '../../../base/text/quantities.js';
import { REDACTED } from '../../../config/kinds.js';
import { holdsSecret, namesOf } from '../../../config/setting.js';
import { NOT_FROM_SCRIPTS, SYNTAX } from '../../commands/errors.js';
import { noPermission } from '../../commands/permissions.js';
import { ErrorReply, MapReply, OK, type Reply, SimpleString } from '../../resp/reply.js';
import { atlasSettings } from '../../settings/atlas-settings.js';
import { isClusterSetting } from '../../settings/cluster-settings.js';
import { passwordRules, setUserCommand } from '../acl/user-writes.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import { clientMemoryLimit, effectiveClientMemoryLimit } from '../info/memory-limit.js';
import { internalTransaction } from '../internal-write.js';
import type { Server } from '../server.js';
import { hashOf, operatorRefusal } from '../settings/access.js';
import { parameter, type SettingChange } from '../settings/settings.js';
import { forwardChange, forwardsChanges } from '../sharding/forwarding.js';
import { ADMIN, refusal, rowsOf } from './row.js';

const row = rowsOf('server', 'setting');

function configGet(_client: Client, args: readonly string[], server: Server): Reply {
  const found = new Map<string, string>();
  for (let i = 2; i < args.length; i++) {
    for (const [name, text] of server.settings.matching(args[i]!)) found.set(name, text);
  }
  // Report the cluster's password, which may differ from the local setting.
  if (found.has('requirepass')) {
    found.set('requirepass', server.access.hasPassword ? REDACTED : '');
  }
  const clientLimit = effectiveClientMemoryLimit(server);
  if (found.has('maxmemory-clients') && clientLimit < clientMemoryLimit(server.settings.values)) {
    found.set('maxmemory-clients', String(clientLimit));
  }
  return new MapReply([...found].flat());
}

function clusterSettingCommands(changes: readonly SettingChange[]): (readonly string[])[] {
  const pairs = changes
    .filter(({ row }) => isClusterSetting(row))
    .flatMap(({ row, value }) => [namesOf(row)[0]!, row.kind.formatRedis(value)]);
  const password = changes.find(({ row }) => row === atlasSettings.requirepass)?.value as string;
  return [
    ...(pairs.length > 0 ? [['CONFIG', 'SET', ...pairs]] : []),
    ...(password === undefined ? [] : [setUserCommand('default', passwordRules(hashOf(password)))]),
  ];
}

/** Setting `requirepass` gives access to the default user, so it needs the right to ACL SETUSER. */
function passwordRefusal(client: Client, { commands }: Server): ErrorReply | null {
  const { permissions } = client.user;
  const setUser = commands.get('acl|setuser')!;
  const denial = permissions?.denial(setUser, ['acl', 'setuser', 'default']) ?? null;
  return denial === null ? operatorRefusal(client) : noPermission(permissions!, setUser, denial);
}

/** A maxmemory above the hard limit is stored, because it applies once the voters have grown. */
function confirmation(changes: readonly SettingChange[], hardLimit: number): Reply {
  const maxmemory = changes.find(({ row }) => row === atlasSettings.maxmemory)?.value ?? 0;
  if (Number(maxmemory) <= hardLimit) return OK;
  return new SimpleString(
    `OK, but the hard limit of ${bytesText(hardLimit)} applies: give the smallest voter more memory`,
  );
}

/** Local settings change only after the cluster settings have committed, so a SET is atomic. */
function configSet(client: Client, args: readonly string[], server: Server): ServerResult {
  if (args.length % 2 !== 0) return SYNTAX;
  const { settings, group } = server;
  const changes = settings.check(args.slice(2));
  if (typeof changes === 'string') return new ErrorReply(changes);
  const shared = clusterSettingCommands(changes);
  const setOwn = (): Reply => {
    settings.apply(changes.filter(({ row }) => row.scope !== 'cluster'));
    for (const log of server.instruments.commandLogs) log.trim();
    server.instruments.aclLog.trim();
    return confirmation(changes, group.capacities.hardLimit);
  };
  if (shared.length === 0) return setOwn();
  if (client.inMulti) return refusal('CONFIG SET of a cluster setting is not allowed in MULTI');
  const changesPassword = changes.some(({ row }) => row === atlasSettings.requirepass);
  const refused = (changesPassword ? passwordRefusal(client, server) : null) ?? group.refusal();
  if (refused !== null) return refused;
  const onEnd = (reply: Reply): void =>
    client.resolve(reply instanceof ErrorReply ? reply : setOwn());
  if (forwardsChanges(server)) forwardChange(server, client, shared, onEnd);
  else group.write(internalTransaction(shared, client.user.number, onEnd).onBehalfOf(client));
  return DEFERRED;
}

/** After GET in place of SET, a word that is neither a name nor a pattern may be a secret. */
function hidesNonParameter(at: number, args: readonly string[]): boolean {
  const word = args[at]!;
  return at > 1 && parameter(word) === undefined && !/^[a-z-]*\*[a-z*-]*$/i.test(word);
}

/** An unknown name may be a misspelt secret setting, or a password whose name was left out. */
function hidesParameter(at: number, args: readonly string[]): boolean {
  if (at < 2) return false;
  const isValue = at % 2 === 1;
  const setting = parameter(args[isValue ? at - 1 : at]!);
  return setting === undefined || (isValue && holdsSecret(setting, args[at]!));
}

function configResetStat(_client: Client, _args: readonly string[], server: Server): Reply {
  server.stats.reset();
  const { stats, bytes } = server.group.machine.keyspace;
  stats.hits = 0;
  stats.misses = 0;
  stats.expired = 0;
  stats.expiredFields = 0;
  stats.evicted = 0;
  const { scripting, keptPops } = server.group.machine;
  keptPops.stats.returned = 0;
  keptPops.stats.dropped = 0;
  if (scripting !== null) scripting.cache.evictions = 0;
  server.instruments.memoryPeak = server.instruments.process.memory().used;
  server.instruments.dataPeak = bytes;
  return OK;
}

function configRewrite(_client: Client, _args: readonly string[], server: Server): Reply {
  const { configFile } = server.instruments.identity;
  if (configFile === '') return refusal('The server is running without a config file');
  return refusal('Rewriting config file: it is kept by hand (YAML); CONFIG SET does not change it');
}

export const configCommands: readonly ServerCommand[] = [
  row('config|get', -3, ADMIN, configGet, {
    hides: hidesNonParameter,
    docs: ['2.0.0', 'O(N) for N parameters', 'Returns the parameters that match patterns.'],
  }),
  row('config|set', -4, ADMIN, configSet, {
    audited: true,
    throughLog: true,
    changesCommon: true,
    run: ({ settings }, args) => settings?.set(args.slice(2)) ?? NOT_FROM_SCRIPTS,
    hides: hidesParameter,
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['2.0.0', 'O(N) for N parameters', 'Changes parameters, all or none.'],
  }),
  row('config|resetstat', 2, ADMIN, configResetStat, {
    scope: 'node',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['2.0.0', 'O(1)', 'Resets the statistics of INFO.'],
  }),
  row('config|rewrite', 2, ADMIN, configRewrite, {
    scope: 'node',
    tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
    docs: ['2.8.0', 'O(1)', 'Always fails: Helios never rewrites its configuration file.'],
  }),
];
