// Opens a node's bucket from the workstation: with the key in the node's folder if it has one, and
// otherwise with the operator's own credentials.

import { CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import { systemDisk } from '../../platform/files/disk.js';
import type { Variables } from '../../store/backup/bucket.js';
import { openTarget } from '../../store/backup/open-target.js';
import type { BackupTarget } from '../../store/backup/target.js';
import { bucketVariables, type NodeFolder } from '../files/node-folder.js';

const KEY_FILE = 'GOOGLE_APPLICATION_CREDENTIALS';
const KEY_VARIABLES = ['AWS_ACCESS_KEY_ID', 'GS_ACCESS_KEY_ID', KEY_FILE];
const S3_ENDPOINT = ['AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL'];
const S3_REGION = ['AWS_REGION', 'AWS_DEFAULT_REGION'];

/** `backup` names one backup in the bucket, or is empty. */
export function openNodeBucket(
  node: NodeFolder,
  backup: string,
  operator: Variables,
): Promise<BackupTarget> {
  const keyFile = bucketVariables(node)[KEY_FILE];
  const readFile = async (path: string): Promise<Buffer> => {
    const contents = node.files[path];
    if (contents !== undefined) return Buffer.from(contents, 'base64');
    if (path !== keyFile || path === operator(KEY_FILE)) return systemDisk.readFile(path);
    throw new Error(
      `${node.id}/etc/backup.env names ${path}, which is not in the node's folder. ` +
        `Add the file, or export your own ${KEY_FILE}`,
    );
  };
  const url = node.backupTo.replace(/\/*$/, `/${backup}`);
  return openTarget(url, { ...systemDisk, readFile }, workstationVariables(node, operator));
}

/** Combines the node's backup.env with the operator's environment. */
export function workstationVariables(
  node: Pick<NodeFolder, 'files'>,
  operator: Variables,
): Variables {
  const variables = bucketVariables(node);
  // The host's identity, and a key file that only the host has, are not available here.
  delete variables[CREDENTIALS_VARIABLE];
  const keyFile = variables[KEY_FILE] ?? '';
  if (!(keyFile in node.files)) delete variables[KEY_FILE];
  if (KEY_VARIABLES.some((name) => variables[name])) {
    // Two sets of credentials must not mix, so the operator supplies only the address.
    const exported = exportedAddress(variables, operator);
    return (name) => (exported.includes(name) ? operator(name) : variables[name]);
  }
  // If the operator has no credentials either, the error names the missing key file.
  return (name) => variables[name] || operator(name) || (name === KEY_FILE ? keyFile : undefined);
}

/** The names of the operator's variables that supply an address which backup.env lacks. */
function exportedAddress(
  variables: Readonly<Record<string, string>>,
  operator: Variables,
): string[] {
  const isUnset = (names: readonly string[]): boolean => !names.some((name) => variables[name]);
  const groups = [['STORAGE_EMULATOR_HOST']];
  // A region that is exported without an endpoint says nothing about this bucket.
  if (isUnset(S3_ENDPOINT) && S3_ENDPOINT.some((name) => operator(name))) {
    groups.push(S3_ENDPOINT, S3_REGION, ['AWS_S3_ADDRESSING_STYLE']);
  }
  return groups.filter(isUnset).flat();
}
