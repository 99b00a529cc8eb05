// In the container image, every program starts as root and switches to the user who owns the data:
// uid 999 for a volume of the Redis or Valkey image, uid 1000 for a new one.

import { chownSync, readdirSync, statSync } from 'node:fs';

const NODE_USER = { uid: 1000, gid: 1000 };

/** Does nothing outside the image, or if the container was given a user. */
export function dropPrivileges() {
  const volume = process.env.HELIOS_IMAGE_VOLUME;
  if (!volume || process.getuid() !== 0) return;
  try {
    const { uid, gid } = ownerOf(volume) ?? adopt(volume);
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
function ownerOf(volume) {
  return ['appendonlydir', 'dump.rdb', '.']
    .map((name) => statSync(`${volume}/${name}`, { throwIfNoEntry: false }))
    .find((file) => file !== undefined && file.uid !== 0);
}

/** Docker creates a missing bind mount as an empty directory that only root can write to. */
function adopt(volume) {
  const isEmpty = readdirSync(volume).every((name) => name === 'lost+found');
  const isShared = (statSync(volume).mode & 0o022) !== 0;
  if (isEmpty && !isShared) chownSync(volume, NODE_USER.uid, NODE_USER.gid);
  return NODE_USER;
}
