// Returns popped elements with ordinary commands, below UNSENT_POPS_LEVEL: members of 0.11.0 do not
// know `POPS keep`. A DEL can overtake such a return. Delete this file when 0.11.0 can no longer be
// a member.

import { encodeTransaction } from '../../machine/payload.js';
import type { PoppedElements } from '../../machine/pops/kept-pops.js';
import type { PoppedKey } from '../../machine/pops/popped-keys.js';
import { reinsertCommand, withdrawCommand } from '../../machine/pops/settlement.js';
import { encodeCommand } from '../../resp/request.js';

const MOVE_BACK = `if redis.call('LREM', KEYS[2], ARGV[1], ARGV[2]) == 1 then
  redis.call(ARGV[3], KEYS[1], ARGV[2])
end`;

export function legacyReturn({ key, expireAt }: PoppedKey, pop: PoppedElements): Buffer {
  let command = reinsertCommand(key, pop);
  if (pop.movedTo !== undefined) {
    const [, ...withdrawal] = withdrawCommand(pop.movedTo, pop.elements[0]!);
    command = ['EVAL', MOVE_BACK, '2', key, ...withdrawal, command[0]!];
  }
  const expiry = expireAt === 0 ? [] : [['PEXPIREAT', key, String(expireAt), 'NX']];
  return encodeTransaction(null, null, [command, ...expiry].map(encodeCommand));
}
