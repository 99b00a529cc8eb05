// The entry point of helios-atlasd: opens the log, starts a node, and exits on a fatal error.
// node.ts assembles the parts; src/README.md is the tour.

import { secretArguments } from '../../config/sources.js';
import { createLogger, type ProcessLog } from '../../observe/logger.js';
import { environment, exitFatal, onUncaught, packageVersion } from '../../platform/process.js';
import { startDaemon } from '../../service/daemon.js';
import { exitAfter } from '../../service/signals.js';
import { setHashSecret } from '../../store/keyspace/sought-key.js';
import { type Platform, systemPlatform } from '../../store/platform/platform.js';
import { buildUsers } from '../../store/server/acl/configured-users.js';
import { allCommands } from '../../store/server/commands/registry.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import type { Config } from '../../store/settings/load.js';
import { PROBE_FILE, probeFileOf } from '../../store/settings/probe-file.js';
import { Node } from './node.js';

/** Tests pass their own `platform` to inject faults, such as clock jumps, into a real process. */
export async function main(config: Config, platform: Platform = systemPlatform): Promise<void> {
  const logger = openLog(config);
  const fatal = (error: unknown): never => {
    logger.fatal(error);
    return exitFatal(error);
  };
  onUncaught(fatal);
  setHashSecret(platform.entropy.seed48(), platform.entropy.seed48());
  await startDaemon({
    log: logger,
    secrets: [...config.secretArguments, ...secretArguments(atlasSettings, config.origins)],
    notes: config.notes,
    create() {
      const node = new Node({ config, version: packageVersion(), logger, fatal, platform });
      node.onShutdown = (save) => exitAfter(node.stop(save), logger);
      return {
        async start() {
          node.watchCertificates();
          await node.start();
          await writeProbeFile(config, platform, logger);
        },
        stop: () => node.stop(false),
        reload: () => node.reloadOnSignal(),
        alwaysFinishesShutdown: true,
      };
    },
  }).catch(fatal);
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
    .catch((error: unknown) => logger.warn('Failed to save the health check address', { error }));
}

function openLog({ logLevel: level, logFormat: format, logFile: file }: Config): ProcessLog {
  try {
    return createLogger({ level, format, file });
  } catch (error) {
    createLogger({ level, format, file: '' }).fatal(error);
    return exitFatal(error);
  }
}
