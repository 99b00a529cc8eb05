// Applies a redis.conf and the options of redis-server to the settings. As in Redis, the file
// counts as the beginning of the command line: options override it, and it overrides everything
// else.

import { basename, resolve } from 'node:path';
import { didYouMean } from '../../base/text/suggest.js';
import { type Endpoint, isWildcard, parseEndpoint } from '../../config/endpoint.js';
import { parseBoolean } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import type { Setting } from '../../config/setting.js';
import type { SettingSource, Sources } from '../../config/sources.js';
import {
  bytesOfText,
  type Directive,
  RedisConfReader,
  textOfBytes,
} from '../platform/redis-conf-file.js';
import { ATLASD, type AtlasSettings, atlasSettings } from './atlas-settings.js';
import { announcedAddress, type BindAddress, parseBind } from './redis-addresses.js';
import { type RedisCommandLine, STRUCTURAL } from './redis-command-line.js';
import { HARMLESS_AT_START, OTHER_DIRECTIVES } from './redis-directives.js';
import { type ConfiguredUser, parseUserDirectives } from './redis-users.js';

/** The configured Redis file names, used to import Redis data at the first start. */
export interface RedisFiles {
  /** Where `appendonly` was given. */
  readonly by: string;
  readonly appendonly?: string;
  readonly dbfilename?: string;
  readonly appendfilename?: string;
  readonly appenddirname?: string;
}

export interface RedisOptions {
  readonly redisFiles: RedisFiles;
  /** The addresses of `bind`; empty if the host of `listen` applies. */
  readonly bind: readonly BindAddress[];
  /** Overrides the default host or port of `advertiseAddr`. */
  readonly announced: Partial<Endpoint>;
  /** Null if there is no redis.conf, ACL file or `--user`. */
  readonly users: readonly ConfiguredUser[] | null;
}

type AtlasSources = Sources<AtlasSettings>;
type OptionMap = Map<string, SettingSource>;

const DATA_FILE_DIRECTIVES = /^(?:appendonly|dbfilename|appendfilename|appenddirname)$/;
const PATH_DIRECTIVES = /^(?:logfile|unixsocket|tls-.*-file)$/;

/** Gives `sources` the directives of the file, and then all `options` of the command line. */
export function takeRedisOptions(
  commandLine: RedisCommandLine,
  options: Map<string, string>,
  sources: AtlasSources,
): RedisOptions {
  const { file } = commandLine;
  const { problems } = sources;
  const report = (label: string, problem: string): void => problems.add(label, problem);
  const reader = new RedisConfReader(report, commandLine.workingDirectory);
  const directives = [
    ...(file === '' ? [] : reader.read(file, 'configuration file')),
    ...reader.expand(commandLine.directives),
  ];
  const named = settingsIn(directives, sources);
  if (file !== '') {
    reader.workingDirectory = resolve(options.get('dir') ?? reader.workingDirectory);
    resolvePaths(named, reader.workingDirectory, file, sources);
  }
  takeOverrides(named, options);
  const redisFiles = redisFilesIn(named, file);
  keepDurability(named, options, sources);
  keepRaftPortProtected(named, sources);
  const bind = takeListenParts(named, options, sources);
  for (const [name, given] of named) applyDirective(ATLASD.byOption.get(name)!, given, sources);
  sources.takeOptions(options);

  const aclFile = sources.givenTo(atlasSettings.aclFile);
  const fromAclFile = aclFile?.text ? reader.readAclFile(aclFile.text, aclFile.label) : [];
  const password = bytesOfText(sources.textOf(atlasSettings.requirepass));
  const users = parseUserDirectives([...directives, ...fromAclFile], password, report);
  const definesUsers = file !== '' || Boolean(aclFile?.text) || users.length > 0;
  const announced = announcedAddress(directives, problems);
  return { redisFiles, bind, announced, users: definesUsers ? users : null };
}

/** Returns the last value of each setting, and reports the directives that are not settings. */
function settingsIn(directives: readonly Directive[], sources: AtlasSources): OptionMap {
  const named: OptionMap = new Map();
  for (const { name: typed, args, label } of directives) {
    const name = typed.replaceAll('_', '-');
    let text = textOfBytes(args.join(' '));
    if (name === 'acl-pubsub-default' && text.toLowerCase() !== 'resetchannels') {
      sources.notes.push(`${label}: applies to the users of the configuration, not to ACL SETUSER`);
    }
    if (STRUCTURAL.has(name)) continue;
    const row = ATLASD.byOption.get(name);
    if (row === undefined) {
      reportUnsupported(name, text, label, sources);
    } else if (args.length === 0 || (args.length > 1 && !row.kind.isList)) {
      sources.problems.add(
        label,
        'expected one value; quote a value with spaces, and put comments on their own lines',
      );
    } else if (bytesOfText(text) !== args.join(' ')) {
      sources.problems.add(label, 'has bytes that are not UTF-8; save the file as UTF-8');
    } else {
      // Each line sets the limits of one class of clients.
      if (name === 'client-output-buffer-limit')
        text = `${named.get(name)?.text ?? ''} ${text}`.trim();
      named.delete(name);
      named.set(name, { source: 'file', label, text });
    }
  }
  return named;
}

function reportUnsupported(
  name: string,
  text: string,
  label: string,
  { problems, notes }: AtlasSources,
): void {
  const verdict = OTHER_DIRECTIVES.get(name);
  if (verdict === undefined) {
    const known = [...ATLASD.byOption.keys(), ...STRUCTURAL, ...OTHER_DIRECTIVES.keys()];
    problems.add(label, `unknown directive${didYouMean(name, known)}`);
  } else if (verdict.action === 'ignore') {
    notes.push(`${label}: has no effect: ${verdict.why}`);
  } else if (!verdict.usual?.test(text)) {
    problems.add(label, `not supported: ${verdict.why}`);
  }
}

/** Redis keeps its data in its working directory, and relative paths begin there. */
function resolvePaths(
  named: OptionMap,
  directory: string,
  file: string,
  sources: AtlasSources,
): void {
  for (const [name, given] of named) {
    if (PATH_DIRECTIVES.test(name) && given.text !== '')
      named.set(name, { ...given, text: resolve(directory, given.text) });
  }
  const isElsewhere = named.has('data-dir') || sources.givenTo(atlasSettings.dataDir) !== undefined;
  if (named.has('dir') || !isElsewhere) {
    named.set('dir', { source: 'file', label: named.get('dir')?.label ?? file, text: directory });
  }
}

/** Drops directives that options override, and moves options that need translating to `named`. */
function takeOverrides(named: OptionMap, options: Map<string, string>): void {
  for (const [name, text] of options) {
    const row = ATLASD.byOption.get(name);
    if (row !== undefined) named.delete(row.redis ?? name);
    if (
      /^(?:port|bind)$/.test(name) ||
      DATA_FILE_DIRECTIVES.test(name) ||
      HARMLESS_AT_START.has(row?.redis ?? '')
    ) {
      named.set(name, { source: 'flag', label: `--${name}`, text });
      options.delete(name);
    }
  }
}

function applyDirective(row: Setting, given: SettingSource, sources: AtlasSources): void {
  const { label, text } = given;
  const name = row.redis ?? '';
  // `--daemonize yes` stays an error: a script that passes it would wait for this process forever.
  const isHarmless = HARMLESS_AT_START.has(name) || name === 'daemonize';
  const value = row.kind.parse(text);
  if (isHarmless && !(value instanceof InvalidValue)) {
    if (value !== row.kind.parse(row.fallback))
      sources.notes.push(`${label}: has no effect: ${row.fixed}`);
  } else if (row === atlasSettings.logFormat && /^(?:legacy|logfmt)$/i.test(text)) {
    sources.notes.push(`${label}: has no effect: the log formats are text and json`);
  } else if (name !== 'replicaof' || text.toLowerCase() !== 'no one') {
    sources.give(row, given);
  }
}

function redisFilesIn(named: OptionMap, file: string): RedisFiles {
  const given = [...named].filter(([name]) => DATA_FILE_DIRECTIVES.test(name));
  const by =
    file !== '' && named.get('appendonly')?.source === 'file' ? basename(file) : 'the command line';
  return { ...Object.fromEntries(given.map(([name, { text }]) => [name, text])), by };
}

/**
 * Stock files say `appendonly no` and `appendfsync everysec`, and command lines are copied as well.
 * Neither is a decision to lose acknowledged writes, so only `aof_fsync` lowers durability.
 */
function keepDurability(
  named: OptionMap,
  options: Map<string, string>,
  { notes }: AtlasSources,
): void {
  const ignore = (label: string): void => {
    notes.push(`${label}: has no effect: to lower durability, set -aof-fsync`);
  };
  const appendOnly = named.get('appendonly');
  if (appendOnly !== undefined && parseBoolean(appendOnly.text) === false) {
    named.delete('appendonly');
    ignore(appendOnly.label);
  }
  const directive = named.get('appendfsync');
  if (directive !== undefined && skipsSyncs(directive.text)) {
    named.delete('appendfsync');
    ignore(directive.label);
  }
  if (skipsSyncs(options.get('appendfsync') ?? '')) {
    options.delete('appendfsync');
    ignore('--appendfsync');
  }
}

/** Redis has no Raft port, so `protected-mode no` in its file is not a decision to open one. */
function keepRaftPortProtected(named: OptionMap, sources: AtlasSources): void {
  const directive = named.get('protected-mode');
  if (directive?.source !== 'file' || parseBoolean(directive.text) !== false) return;
  const isOffAlready = parseBoolean(sources.textOf(atlasSettings.protectedMode)) === false;
  if (isOffAlready) named.delete('protected-mode');
  else named.set('protected-mode', { ...directive, isCopied: true });
}

function skipsSyncs(policy: string): boolean {
  const value = atlasSettings.aofFsync.kind.parse(policy);
  return value === 'interval' || value === 'none';
}

/** `port` and `bind` are the two parts of `-listen`. One alone leaves the other as it is. */
function takeListenParts(
  named: OptionMap,
  options: ReadonlyMap<string, string>,
  sources: AtlasSources,
): readonly BindAddress[] {
  const port = named.get('port');
  const bind = named.get('bind');
  named.delete('port');
  named.delete('bind');
  const origin = [port, bind].find((given) => given?.source === 'flag') ?? port ?? bind;
  if (origin === undefined) return [];
  if (options.has('listen') && origin.source === 'file') return [];
  if (options.has('listen') || named.has('listen')) {
    sources.problems.add(origin.label, 'conflicts with -listen; expected only one of them');
    return [];
  }
  const addresses = bind === undefined ? [] : addressesOf(bind, sources);
  const before = parseEndpoint(sources.textOf(atlasSettings.listen), true);
  const listen = before instanceof InvalidValue ? { host: '', port: 6379 } : before;
  const host = addresses[0]?.host ?? listen.host;
  const text = `${host.includes(':') ? `[${host}]` : host}:${port?.text ?? listen.port}`;
  sources.give(atlasSettings.listen, { ...origin, text });
  return addresses;
}

function addressesOf(
  { source, label, text }: SettingSource,
  { problems }: AtlasSources,
): readonly BindAddress[] {
  const addresses = parseBind(source === 'flag' && text === '' ? '*' : text);
  if (addresses instanceof InvalidValue) {
    problems.add(label, `${addresses.what}; expected addresses, or * for all interfaces`);
    return [];
  }
  // As an option, any wildcard has always meant both IPv4 and IPv6.
  const isAll = source === 'flag' && addresses.every(({ host }) => isWildcard(host));
  return isAll ? [{ host: '', isOptional: false }] : addresses;
}
