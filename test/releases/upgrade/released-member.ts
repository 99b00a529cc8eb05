// Runs the state machine of a released build in this process.

import { createRequire } from 'node:module';
import { join } from 'node:path';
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

/** Writes a snapshot with the code of the release. */
export function releasedSnapshot(
  release: Release,
  { machine, snapshotMeta }: LoneMachine,
): { file: Buffer; digest: string } {
  const { auxOf, withState } = releasedModule(release, 'replica/snapshots/snapshot-aux.js');
  const { SnapshotWriter } = releasedModule(release, 'storage/rdb/snapshot-writer.js');
  const aux = auxOf(snapshotMeta, machine.dumpState());
  const writer = new SnapshotWriter(machine.keyspace, aux);
  while (!writer.step(1000));
  const file = Buffer.concat(writer.drain());
  return { file, digest: withState(release === '0.4.0' ? writer.digest : writer, aux) };
}
