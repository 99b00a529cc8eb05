// What the store's code needs to load a backup or a data directory without a node.

import { formatText, type LogFields } from '../../observe/logger.js';
import { systemPlatform } from '../../store/platform/platform.js';
import { allCommands } from '../../store/server/commands/registry.js';
import type { Warn } from './messages.js';

export function loaderOptions(warn: Warn) {
  const as =
    (label: string) =>
    (event: string, fields: LogFields = {}) =>
      warn(formatText(label, 'restore', event, fields));
  const logger = { warn: as('WARN'), error: as('ERROR') };
  return { commands: allCommands, platform: systemPlatform, logger, skipEntry: [] };
}
