// What earlier versions of `deploy` have left on a host. deploy/init/migration.ts covers the
// deployment directory.

import { rmdirSync, rmSync } from 'node:fs';
import { directivesOf, directiveValues, SHARED_DROP_INS } from '../files/units.js';
import {
  CONFIG_DIRECTORY,
  type InstalledNode,
  SERVICES,
  UNIT_DIRECTORY,
} from '../hosts/protocol.js';
import { HISTORY_PREFIX } from './installation.js';
import { checksumOf, listDirectory, outputOf, readBase64, readText } from './system.js';
import { UNIT_SEARCH_PATH, unitText } from './systemd.js';

/** Versions before 0.8.0 recorded only the checksums of whole files. */
export function olderFiles({ identity, files }: InstalledNode): string[] {
  const history = readText(`${CONFIG_DIRECTORY}/${HISTORY_PREFIX}${identity}`);
  return Object.keys(files).filter((path) => {
    // A change that was rolled back comes after the installed file.
    const at = history.indexOf(checksumOf(files[path]!));
    return at >= 0 && at < history.indexOf(checksumOf(readBase64(path) ?? ''));
  });
}

/** Removes the drop-in of version 0.5.0, unless a unit relies on it. Returns warnings. */
export async function removeSharedDropIn(): Promise<string[]> {
  const folder = `${UNIT_DIRECTORY}/${SHARED_DROP_INS}`;
  const file = `${folder}/common.conf`;
  const shared = directivesOf(readText(file));
  if (shared.length === 0) return [];
  const units = UNIT_SEARCH_PATH.flatMap(listDirectory).flatMap(
    (name) => /^(helios-.+)\.service$/.exec(name)?.[1] ?? [],
  );
  const ownUnits = [...SERVICES, 'helios-proxy', 'helios-policy'];
  const dependents = [...new Set(units)].filter((service) => {
    const text = unitText(service);
    const needed = ownUnits.includes(service)
      ? shared.map((line) => line.split('=')[0]!)
      : ['User'];
    return needed.some((name) => directiveValues(text, name).length === 0);
  });
  if (dependents.length > 0) {
    return [
      `kept ${file}, which overrides every helios-* unit, because these rely on it and might run ` +
        `as root: ${dependents.join(', ')}. Copy its settings into them, and deploy again`,
    ];
  }
  rmSync(file);
  if (listDirectory(folder).length === 0) rmdirSync(folder);
  await outputOf('systemctl', 'daemon-reload');
  return [];
}
