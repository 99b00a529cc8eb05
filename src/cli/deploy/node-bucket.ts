// Opens a node's bucket from the workstation: with the key in the node's folder if it has one, and
// otherwise with the operator's own credentials.

import { systemDisk } from '../../platform/disk.js';
import type { Variables } from '../../store/backup/bucket.js';
import { CREDENTIALS_VARIABLE } from '../../store/backup/location.js';
import { openTarget } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { bucketVariables, type NodeFolder } from './node-folder.js';

const KEY_VARIABLES = ['AWS_ACCESS_KEY_ID', 'GS_ACCESS_KEY_ID', 'GOOGLE_APPLICATION_CREDENTIALS'];

/** `backup` names one backup in the bucket, or is empty. */
export function openNodeBucket(
  node: NodeFolder,
  backup: string,
  operator: Variables,
): Promise<BackupTarget> {
  const own = bucketVariables(node);
  // The host's identity, and a key file that only the host has, are not available here.
  delete own[CREDENTIALS_VARIABLE];
  if (!((own.GOOGLE_APPLICATION_CREDENTIALS ?? '') in node.files)) {
    delete own.GOOGLE_APPLICATION_CREDENTIALS;
  }
  // Two sets of credentials must not mix.
  const hasKey = KEY_VARIABLES.some((name) => own[name]);
  const variable = (name: string) => own[name] ?? (hasKey ? undefined : operator(name));
  const readFile = async (path: string): Promise<Buffer> => {
    const contents = node.files[path];
    return contents === undefined ? systemDisk.readFile(path) : Buffer.from(contents, 'base64');
  };
  const url = node.backupTo.replace(/\/*$/, `/${backup}`);
  return openTarget(url, { ...systemDisk, readFile }, variable);
}
