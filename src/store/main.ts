// The composition root of helios-atlasd: configuration in, a running node out, signals and failures
// to their ends. node.ts joins the parts; what each part does is in its own folder (src/README.md
// is the tour).

import { REDACTED } from '../config/kinds.js';
import { ConfigError } from '../config/problem.js';
import { secretWords } from '../config/sources.js';
import { createLogger, type ProcessLog } from '../observe/logger.js';
import { type Platform, systemPlatform } from '../platform/platform.js';
import {
  environment,
  exit,
  exitFatal,
  hideInProcessList,
  onSignal,
  onUncaught,
  packageVersion,
} from '../platform/process.js';
import { tellStarted } from '../platform/service-manager.js';
import { setHashSecret } from './keyspace/sought-key.js';
import { Node } from './node.js';
import { buildUsers } from './server/acl/configured-users.js';
import { allCommands } from './server/commands/registry.js';
import { atlasSettings } from './settings/atlas-settings.js';
import type { Config } from './settings/load.js';
import { PROBE_FILE, probeFileOf } from './settings/probe-file.js';

/** `platform`: another one is for tests with real processes and, say, a clock that steps. */
export async function main(config: Config, platform: Platform = systemPlatform): Promise<void> {
  const logger = openLog(config);
  const version = packageVersion();
  logger.info('Starting', { version });
  const fatal = (error: unknown): never => {
    logger.fatal(error);
    return exitFatal(error);
  };
  onUncaught(fatal);
  setHashSecret(platform.entropy.seed48(), platform.entropy.seed48());
  hideInProcessList(
    [...config.secretArguments, ...secretWords(atlasSettings, config.origins)],
    REDACTED,
  );
  for (const note of config.notes) logger.warn(note);
  try {
    const node = new Node({ config, version, logger, fatal, platform });
    const stop = (save: boolean): void => {
      node.stop(save).then(() => {
        logger.flush();
        exit(0);
      }, fatal);
    };
    node.onShutdown = stop;
    for (const signal of ['SIGTERM', 'SIGINT'] as const) onSignal(signal, () => stop(false));
    onSignal('SIGHUP', () => {
      logger.reopen();
      try {
        node.reload();
      } catch (error) {
        if (!(error instanceof ConfigError)) throw error;
        const [problem, ...more] = error.problems;
        logger.error('Configuration not read again', { problem, more: more.join('; ') });
      }
    });
    await node.start();
    await writeProbeFile(config, platform, logger);
    await tellStarted(logger);
  } catch (error) {
    fatal(error);
  }
}

/** Throws a ConfigError. Separate from config/, because ACL rules need the command table. */
export function validateUsers({ users }: Config): void {
  if (users !== null) buildUsers(users, allCommands);
}

async function writeProbeFile(
  config: Config,
  { disk }: Platform,
  logger: ProcessLog,
): Promise<void> {
  const path = environment(PROBE_FILE);
  if (!path) return;
  await disk
    .replaceFile(path, Buffer.from(JSON.stringify(probeFileOf(config))))
    .catch((error: unknown) => logger.warn('Address for the health check not saved', { error }));
}

function openLog({ logLevel: level, logFormat: format, logFile: file }: Config): ProcessLog {
  try {
    return createLogger({ level, format, file });
  } catch (error) {
    createLogger({ level, format, file: '' }).fatal(error);
    return exitFatal(error);
  }
}
