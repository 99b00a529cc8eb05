// Finds clear text in the backups that `deploy` takes before upgrades. Retention ignores their
// folders, so they outlive the switch to encryption.

const UPGRADE_FOLDER = /^(?:copy-)?before-\d+\.\d+\.\d+/;
const CLEAR_TEXT_FILE = /\.(?:rdb|aof)$/;

/** Returns full paths. `list` gives the names in a folder of `location`, whose top level is ''. */
export async function findClearTextUpgradeBackups(
  location: string,
  list: (folder: string) => Promise<readonly string[]>,
): Promise<string[]> {
  const found: string[] = [];
  for (const folder of (await list('')).filter((name) => UPGRADE_FOLDER.test(name))) {
    for (const backup of await list(folder)) {
      const files = await list(`${folder}/${backup}`);
      if (files.some((name) => CLEAR_TEXT_FILE.test(name)))
        found.push(`${location}/${folder}/${backup}`);
    }
  }
  return found;
}

export function clearTextWarning(backup: string): string {
  return `${backup} is in clear text, and retention never removes it. Delete it when you no longer need it`;
}
