// The private key with which this node opens its copy of the shard secret. Like the member key, it
// is a file in the raft directory, which is not part of any backup.

import { isHex256 } from '../../machine/sharding/shard-secrets.js';
import type { Platform } from '../../platform/platform.js';
import { SealingKey } from '../../platform/sealed-box.js';

const OWNER_ONLY = 0o600;

/** Replaces a missing or damaged key. Another member then seals the secret to the new one. */
export async function loadSealingKey(
  raftDirectory: string,
  { disk, entropy }: Platform,
): Promise<SealingKey> {
  const path = `${raftDirectory}/shard.key`;
  const stored = (await disk.exists(path)) ? (await disk.readFile(path)).toString().trim() : '';
  if (isHex256(stored)) return new SealingKey(stored);
  const created = entropy.bytes(32).toString('hex');
  await disk.replaceFile(path, Buffer.from(`${created}\n`), OWNER_ONLY);
  return new SealingKey(created);
}
