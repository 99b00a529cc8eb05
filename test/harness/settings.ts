// Configurations made from flags, a YAML file and environment variables.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Rows, Values } from '../../src/config/setting.js';
import type { Loaded, ParsedInvocation } from '../../src/config/sources.js';
import { loadPolicyConfig } from '../../src/mail/policy/config.js';
import type { PolicyConfig } from '../../src/mail/policy/settings.js';
import { loadProxyConfig } from '../../src/mail/proxy/config.js';
import type { ProxyConfig } from '../../src/mail/proxy/settings.js';
import { loadMailConfig } from '../../src/mail/settings/config.js';
import type { MailConfig } from '../../src/mail/settings/settings.js';
import { configure } from '../../src/programs/atlasd/configure.js';
import { Settings } from '../../src/store/server/settings/settings.js';
import { type Config, loadConfig } from '../../src/store/settings/load.js';

export function configOf(...argv: readonly string[]): Config {
  const command = loadConfig({ argv, env: {} });
  if (command.do !== 'run') throw new Error(command.do);
  return command.config;
}

export interface ConfigureResult {
  /** The exit status; null if the node would run. */
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** Runs the configuration step of helios-atlasd in this process. */
export function runConfigure(
  argv: readonly string[],
  env: Readonly<Record<string, string>> = {},
): ConfigureResult {
  let out = '';
  let err = '';
  const { exitCode } = configure(
    { argv, env },
    { out: (text) => void (out += text), err: (text) => void (err += text) },
  );
  return { code: exitCode, out, err };
}

/** For opening a member's directories without running the node. */
export function memberConfig(dataDir: string, alone: boolean, id = 'node-1'): Config {
  const flags = [`-data-dir=${dataDir}`, `-raft-node-id=${id}`, '-aof-fsync=none'];
  if (!alone) flags.push('-raft=true', '-raft-peers=node-9:127.0.0.1:7009');
  return configOf(...flags, '-disk-reserve=64kb');
}

const DEFAULTS = configOf();

export function settingsOf(...argv: readonly string[]): Settings {
  return new Settings(argv.length === 0 ? DEFAULTS : configOf(...argv));
}

/** Changes parameters atomically, as CONFIG SET does. Returns the error, or null on success. */
export function setConfig(settings: Settings, pairs: readonly string[]): string | null {
  const changes = settings.check(pairs);
  if (typeof changes === 'string') return changes;
  settings.apply(changes);
  return null;
}

/** The mail configuration of a node on a host named `machine`. */
export function mailConfigOf(
  yaml: string,
  argv: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
): MailConfig {
  const directory = mkdtempSync(join(tmpdir(), 'helios-mail-'));
  const file = join(directory, 'n.yaml');
  writeFileSync(file, yaml);
  try {
    return valuesOf(loadMailConfig({ argv: [...argv, `-config=${file}`], env }, 'machine'));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

export function proxyConfigOf(...argv: readonly string[]): ProxyConfig {
  return valuesOf(loadProxyConfig({ argv, env: {} }));
}

export function policyConfigOf(...argv: readonly string[]): PolicyConfig {
  return valuesOf(loadPolicyConfig({ argv, env: {} }, 'machine'));
}

function valuesOf<R extends Rows>(command: ParsedInvocation<Loaded<R>>): Values<R> {
  if (command.do !== 'run') throw new Error(command.do);
  return command.config.values;
}
