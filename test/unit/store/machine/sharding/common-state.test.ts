// Users and functions arrive at another shard independently, in chunks that may be late or
// repeated.

import { beforeEach, expect, it } from 'vitest';
import { sha256 } from '../../../../../src/platform/crypto/checksum.js';
import type { Section } from '../../../../../src/store/machine/sharding/common-state.js';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import { ErrorReply, OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

let owner: LoneMachine;
let other: LoneMachine;

const applyOnOther = (args: readonly string[]): Reply => other.writeOwn(0, SLOTS_COMMAND, ...args);

function twoChunksOf(section: Section): [string[], string[]] {
  const { common } = owner.machine.slots;
  const text = common.dump(section);
  const head = ['common', section, String(common.version), sha256(text)];
  return [
    [...head, '0', String(text.length), text.slice(0, 20)],
    [...head, '20', String(text.length), text.slice(20)],
  ];
}

beforeEach(() => {
  owner = new LoneMachine();
  other = new LoneMachine();
  for (const shard of [owner, other]) shard.raise(4);
  owner.writeOwn(0, SLOTS_COMMAND, 'found', 'A', 's');
  const owned = owner.machine.slots.map!.dump();
  applyOnOther([
    'join',
    JSON.stringify({ self: 'B', secret: 's', groups: [{ id: 'A', members: [] }], owned }),
  ]);
  owner.write(
    'function',
    'load',
    "#!lua name=a\nredis.register_function('f', function() return 1 end)",
  );
  owner.write('acl', 'setuser', 'ann', 'on');
});

it('a shard accepts ACL users during a partial transfer of functions, which resumes after a snapshot', () => {
  const [start, rest] = twoChunksOf('functions');
  expect(applyOnOther(rest)).toBeInstanceOf(ErrorReply);
  for (const chunk of [start, start, ...twoChunksOf('users')]) expect(applyOnOther(chunk)).toBe(OK);
  expect(other.machine.users.find('ann')).toBeDefined();
  expect(other.write('fcall', 'f', '0')).toBeInstanceOf(ErrorReply);
  other.machine.loadState(JSON.parse(JSON.stringify(other.machine.dumpState())));
  expect(applyOnOther(rest)).toBe(OK);
  expect(other.write('fcall', 'f', '0')).toBe(1);
});

it('a late message in either format does not bring back a deleted user', () => {
  const { common } = owner.machine.slots;
  const late = [...twoChunksOf('users'), ['adopt', String(common.version), common.dump()]];
  owner.write('acl', 'deluser', 'ann');
  for (const message of [...twoChunksOf('users'), ...late]) expect(applyOnOther(message)).toBe(OK);
  expect(other.machine.users.find('ann')).toBeUndefined();
  expect(other.write('fcall', 'f', '0')).toBe(1);
});
