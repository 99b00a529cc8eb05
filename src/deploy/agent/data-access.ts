// Makes a data directory usable for the service, which runs without privileges and in a sandbox.

import { chownSync, existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';
import { SERVICE_HOME } from '../hosts/protocol.js';
import { ownerOf, refuseMissingMount } from './backup-directory.js';
import { findAccount } from './service-user.js';
import { listDirectory } from './system.js';

/** Sandbox directives that hide a directory from the service. */
const HIDDEN_DIRECTORIES = {
  ProtectHome: /^\/(?:home|root|run\/user)(?:\/|$)/,
  PrivateTmp: /^\/(?:var\/)?tmp(?:\/|$)/,
};

/**
 * Creates the directory, or takes over an empty one such as a new disk. Returns true if it needed
 * that. `directive` gives the words of a directive in the unit.
 */
export async function prepareDataDirectory(
  path: string,
  directive: (name: string) => readonly string[],
  isDryRun: boolean,
): Promise<boolean> {
  refuseMissingMount(path);
  for (const [name, pattern] of Object.entries(HIDDEN_DIRECTORIES)) {
    const isOn = /^(?:1|yes|true|on)$/.test(directive(name).at(-1) ?? '');
    if (isOn && pattern.test(path) && directive('BindPaths').length === 0)
      throw new Error(
        `${name} in the unit hides ${path} from the service. Choose another data_dir`,
      );
  }
  // systemd creates the home, and the node creates its own directory there.
  if (path === SERVICE_HOME || (dirname(path) === SERVICE_HOME && !existsSync(path))) return false;
  const isUnused = listDirectory(path).every((name) => name === 'lost+found');
  if (!isUnused || (await ownerOf(path)) !== null) return false;
  const account = await findAccount();
  if (isDryRun || account === null) return true;
  mkdirSync(dirname(path), { recursive: true });
  mkdirSync(path, { recursive: true, mode: 0o700 });
  chownSync(path, account.uid, account.gid);
  return true;
}
