// The key that identifies this member. It is either generated in the raft directory at the first
// start, or supplied by the operator with a certificate. The file is kept when data is set aside,
// so that peers still recognize the member when it rejoins.

import { OperationalError } from '../../../base/errors.js';
import { parseJson } from '../../../base/text/json.js';
import type { Logger } from '../../../observe/logger.js';
import type { Disk } from '../../../platform/files/disk.js';
import { type OperatorTrust, type OwnKey, voucherText } from '../../peer/peer-net.js';
import { certificateIn, type MemberKeys } from '../../platform/members/member-keys.js';
import type { Platform } from '../../platform/platform.js';
import type { Config } from '../../settings/load.js';

const KEY_FILE = 'member.key';
const OWNER_ONLY_MODE = 0o600;

export interface MemberSecurity {
  readonly own: OwnKey;
  readonly trust: OperatorTrust;
}

/**
 * Reads the configured keys and certificates. Rejects with E_MEMBER_KEY if any is unusable. On a
 * reload, `inUse` is the current key.
 */
export async function readSecurity(
  config: Config,
  { disk, memberKeys }: Platform,
  logger: Logger,
  inUse: OwnKey | null = null,
): Promise<MemberSecurity> {
  const { raftDataDir, raftTlsKeyFile, raftTlsCertFile, raftTlsCaFile } = config;
  const authorities = await readConfiguredFile(disk, raftTlsCaFile);
  if (raftTlsCaFile !== '' && certificateIn(authorities) === null) {
    throw memberKeyError(`${raftTlsCaFile} has no certificate in PEM form`);
  }
  const trust = { secrets: config.clusterSecret, authorities };
  if (raftTlsKeyFile === '') {
    return { own: inUse ?? (await loadOrCreateKey(raftDataDir, disk, memberKeys, logger)), trust };
  }
  const files = [raftTlsKeyFile, raftTlsCertFile].map((path) => readConfiguredFile(disk, path));
  const pem = (await Promise.all(files)).join('\n');
  const fault = memberKeys.faultOf(pem);
  if (fault !== '') throw memberKeyError(`${raftTlsKeyFile} and ${raftTlsCertFile}: ${fault}`);
  // Peers may still know this member by its previous key.
  const before = inUse ?? (await readKeyFile(raftDataDir, disk));
  if (before === null || memberKeys.faultOf(before.pem) !== '') {
    return { own: { pem, endorsement: '' }, trust };
  }
  return { own: endorseKey(pem, config.raftNodeId, memberKeys, before), trust };
}

/** Generates and stores a new key. The old key signs it, so that peers accept it automatically. */
export async function replaceKey(
  { raftNodeId, raftDataDir }: Config,
  { disk, memberKeys }: Platform,
  old: OwnKey,
): Promise<OwnKey> {
  const next = endorseKey(memberKeys.create(), raftNodeId, memberKeys, old);
  await saveKey(raftDataDir, disk, next);
  return next;
}

/** Deletes the key, so that the next start generates a new one. */
export function forgetKey({ raftDataDir }: Config, disk: Disk): Promise<void> {
  return disk.remove(`${raftDataDir}/${KEY_FILE}`);
}

/** Signs the new key with the key that it replaces. */
function endorseKey(pem: string, nodeId: string, keys: MemberKeys, old: OwnKey): OwnKey {
  const key = keys.fingerprintOf(pem);
  // Only the certificate is new.
  if (key === keys.fingerprintOf(old.pem)) return { ...old, pem };
  const text = voucherText(nodeId, key);
  return { pem, endorsement: keys.endorse(old.pem, text) };
}

async function loadOrCreateKey(
  directory: string,
  disk: Disk,
  keys: MemberKeys,
  logger: Logger,
): Promise<OwnKey> {
  const path = `${directory}/${KEY_FILE}`;
  if (await disk.exists(path)) {
    const found = await readKeyFile(directory, disk);
    const fault = found === null ? 'corrupt key file' : keys.faultOf(found.pem);
    if (found !== null && fault === '') return found;
    const next = 'if peers refuse this node, run RAFT.READMIT on another member';
    logger.error('Member key is damaged; generating a new key', { path, fault, next });
  }
  const made = { pem: keys.create(), endorsement: '' };
  await saveKey(directory, disk, made);
  logger.info('Generated a new member key', { key: keys.fingerprintOf(made.pem) });
  return made;
}

async function saveKey(directory: string, disk: Disk, key: OwnKey): Promise<void> {
  const text = `${JSON.stringify(key)}\n`;
  await disk.replaceFile(`${directory}/${KEY_FILE}`, Buffer.from(text), OWNER_ONLY_MODE);
}

/** Null if the key file is missing or corrupt. */
async function readKeyFile(directory: string, disk: Disk): Promise<OwnKey | null> {
  const path = `${directory}/${KEY_FILE}`;
  if (!(await disk.exists(path))) return null;
  const text = (await disk.readFile(path)).toString();
  const { pem, endorsement } = (parseJson(text) ?? {}) as Record<string, unknown>;
  return typeof pem === 'string' && typeof endorsement === 'string' ? { pem, endorsement } : null;
}

/** Reads a configured file. Returns '' if `path` is unset. */
async function readConfiguredFile(disk: Disk, path: string): Promise<string> {
  if (path === '') return '';
  try {
    return (await disk.readFile(path)).toString('utf8');
  } catch (error) {
    throw memberKeyError(`${path} cannot be read: ${(error as Error).message}`);
  }
}

function memberKeyError(what: string): OperationalError {
  return new OperationalError('E_MEMBER_KEY', what);
}
