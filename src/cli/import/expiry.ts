// Tells the deletions by which a primary replicates an expiry from the writes of its clients.

import { dataCommands } from '../../store/commands/registry.js';
import type { NodeClient } from '../frame/node-client.js';
import type { KeyCommand } from './stream-parser.js';

/** A primary replicates an expiry as HDEL, or as the deletion of one key. So does a client's write. */
export function mayBeExpiry([, args]: KeyCommand): boolean {
  const command = dataCommands.find(args);
  return command?.name === 'hdel' || (args.length === 2 && command?.deletesKeys === true);
}

/**
 * Whether everything that the command deletes was due at `now`. `target` has the command's database
 * selected, and has not applied the command yet.
 */
export async function isExpiry(
  command: KeyCommand,
  target: NodeClient,
  now: number,
): Promise<boolean> {
  if (!mayBeExpiry(command)) return false;
  const [, [, ...words]] = command;
  const [key = '', ...named] = words.map((word) => Buffer.from(word, 'latin1'));
  // The time is -1 without an expiry, and -2 if the key or field is already gone.
  const isDue = (at: unknown): boolean => at !== -1 && Number(at) <= now;
  const areDue = async (fields: readonly Buffer[]): Promise<boolean> => {
    if (fields.length === 0) return true;
    const times = await target.ask(['HPEXPIRETIME', key, 'FIELDS', fields.length, ...fields]);
    return (times as readonly number[]).every(isDue);
  };
  if (named.length > 0) return areDue(named);
  if (isDue(await target.ask(['PEXPIRETIME', key]))) return true;
  // A hash has no expiry of its own when it is deleted with its last field.
  const type = await target.ask(['TYPE', key]);
  if (type !== 'hash') return type === 'none';
  const fields: unknown = await target.askBytes(['HKEYS', key]);
  return areDue(fields as readonly Buffer[]);
}
