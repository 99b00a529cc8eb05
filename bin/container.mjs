// In the container image, every program starts as root and switches to the user who owns the data:
// uid 999 for a volume of the Redis or Valkey image, uid 1000 for a new one. It stays root if
// only root can write the data.

import { chownSync, lstatSync, readdirSync, statSync } from 'node:fs';

const ROOT = { uid: 0, gid: 0 };
const NODE_USER = { uid: 1000, gid: 1000 };

/** Does nothing outside the image, or if the container was given a user. */
export function dropPrivileges() {
  const volume = process.env.HELIOS_IMAGE_VOLUME;
  if (!volume || process.getuid() !== 0) return;
  try {
    const { uid, gid } = userFor(volume);
    if (uid === 0) return;
    process.setgroups(process.getgroups().filter((group) => group !== 0));
    process.setgid(gid || uid);
    process.setuid(uid);
  } catch (error) {
    const advice = 'Run the container as that user, for example with --user 1000.';
    console.error(`Cannot switch to the owner of ${volume}: ${error.message}. ${advice}`);
    process.exit(1);
  }
}

/** Existing files take precedence: the directory itself may merely be writable for their owner. */
function userFor(volume) {
  const [log, dump] = ['appendonlydir', 'dump.rdb'].map((name) =>
    statSync(`${volume}/${name}`, { throwIfNoEntry: false }),
  );
  if (log !== undefined && needsRoot(log)) return ROOT;
  const owned = [log, dump].find((file) => file !== undefined && file.uid !== 0);
  if (owned !== undefined) return owned;
  // The image starts with the group "node", so group 0 means that the operator asked for root.
  if (process.getgid() === 0) return ROOT;
  const directory = statSync(volume);
  if (directory.uid !== 0) return directory;
  return needsRoot(directory) ? adopt(volume) : NODE_USER;
}

function needsRoot({ uid, mode }) {
  return uid === 0 && (mode & 0o022) === 0;
}

/** Docker creates a missing bind mount as an empty directory that only root can write to. */
function adopt(volume) {
  const names = readdirSync(volume).filter((name) => name !== 'lost+found');
  if (names.length > 0) {
    // The data directory may be a subdirectory that was prepared for the user "node".
    const isPrepared = names.some((name) => lstatSync(`${volume}/${name}`).uid === NODE_USER.uid);
    return isPrepared ? NODE_USER : ROOT;
  }
  chownSync(volume, NODE_USER.uid, NODE_USER.gid);
  return NODE_USER;
}
