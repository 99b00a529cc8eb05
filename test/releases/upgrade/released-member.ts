// Runs the state machine of a released build in this process, and compares this build with it.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';
import { encodeReply } from '../../../src/store/resp/encoder.js';
import { LoneMachine } from '../../harness/lone-machine.js';
import { type Release, releaseDirectory } from '../../harness/releases.js';

const load = createRequire(import.meta.url);

/** `path` is relative to the store's source folder. */
export function releasedModule(release: Release, path: string) {
  return load(join(releaseDirectory(release), release === '0.3.0' ? 'dist' : 'dist/store', path));
}

export function releasedMember(release: Release): LoneMachine {
  const { Machine } = releasedModule(release, 'machine/machine.js');
  const { LuaInterpreter } = releasedModule(release, 'lua/lua-vm.js');
  const { allCommands } = releasedModule(release, 'server/commands/registry.js');
  const { readLuaBinary } = load(join(releaseDirectory(release), 'dist/platform/lua-binary.js'));
  const member = new LoneMachine();
  const self = { node: 'node-1', incarnation: 1 };
  member.machine = new Machine(self, LuaInterpreter.of(readLuaBinary()), allCommands);
  return member;
}

/** The VM subtracts charges in batches. Hashing a long text completes the current batch. */
export const FLUSH_WORK = `redis.sha1hex('${'x'.repeat(2048)}')`;
export const CALL_AND_FLUSH_WORK = `local reply = redis.pcall(unpack(ARGV)); ${FLUSH_WORK}; return reply`;

/** Returns a function that runs a command on both versions, compares them and returns the reply. */
export function createComparer(release: Release, level: number) {
  const members = [releasedMember(release), new LoneMachine()];
  for (const member of members) member.raise(level);
  const encoders = [releasedModule(release, 'resp/encoder.js').encodeReply, encodeReply];
  return (...args: string[]) => {
    const [expected, actual] = members.map((member, i) => {
      const before = member.machine.work;
      const reply = member.write(...args);
      const texts = [2, 3].map((protocol) => encoders[i](reply, protocol));
      return { reply, texts, work: member.machine.work - before };
    });
    // `expect` costs more than most commands, so it only describes a difference.
    if (actual!.work === expected!.work && isDeepStrictEqual(actual!.texts, expected!.texts))
      return actual!;
    const command = args.join(' ').replace(FLUSH_WORK, '');
    expect([actual!.texts, actual!.work], command).toEqual([expected!.texts, expected!.work]);
    return actual!;
  };
}
