// Runs the state machine of a released build in this process.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { LoneMachine } from '../../harness/lone-machine.js';
import { releaseDirectory } from '../../harness/releases.js';

const STORE_FOLDERS = { '0.3.0': 'dist', '0.4.0': 'dist/store' } as const;
const load = createRequire(import.meta.url);

export type ScriptingRelease = keyof typeof STORE_FOLDERS;

/** `path` is relative to the store's source folder. */
export function releasedModule(release: ScriptingRelease, path: string) {
  return load(join(releaseDirectory(release), STORE_FOLDERS[release], path));
}

export function releasedMember(release: ScriptingRelease): LoneMachine {
  const { Machine } = releasedModule(release, 'machine/machine.js');
  const { LuaInterpreter } = releasedModule(release, 'lua/lua-vm.js');
  const { allCommands } = releasedModule(release, 'server/commands/registry.js');
  const { readLuaBinary } = load(join(releaseDirectory(release), 'dist/platform/lua-binary.js'));
  const member = new LoneMachine();
  const self = { node: 'node-1', incarnation: 1 };
  member.machine = new Machine(self, LuaInterpreter.of(readLuaBinary()), allCommands);
  return member;
}
