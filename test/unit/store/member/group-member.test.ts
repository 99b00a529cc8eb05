// A group can be used without a server, and several of them in one process.

import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../../src/base/feature-levels.js';
import { silentLogger } from '../../../../src/observe/logger.js';
import { REPLICATION_LIMITS } from '../../../../src/store/member/boot/start-core.js';
import { GroupMember } from '../../../../src/store/member/group-member.js';
import { systemPlatform } from '../../../../src/store/platform/platform.js';
import type { Group } from '../../../../src/store/replica/group.js';
import { ReloadBackoff } from '../../../../src/store/replica/reload-backoff.js';
import type { Reply } from '../../../../src/store/resp/reply.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';
import { allCommands } from '../../../../src/store/server/commands/registry.js';
import { configOf } from '../../../harness/settings.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

function memberIn(directory: string): GroupMember {
  const fail = (cause: unknown): never => {
    throw new Error('the member cannot go on', { cause });
  };
  return new GroupMember({
    reloadBackoff: new ReloadBackoff(systemPlatform.clock),
    config: configOf(`-data-dir=${directory}`, '-raft=false', '-disk-reserve=0'),
    limits: REPLICATION_LIMITS,
    commands: allCommands,
    level: FLOOR_LEVEL,
    platform: systemPlatform,
    profile: { httpUrl: '', program: '1', tlsPort: '' },
    logger: silentLogger,
    onTurnStart: () => {},
    onTurnEnd: () => {},
    checkPorts: () => Promise.resolve(),
    onGap: () => {},
    onReturn: () => {},
    acceptedConnections: () => 0,
    isProtectedMode: () => true,
    restart: fail,
    fatal: fail,
  });
}

function write(group: Group, ...command: string[]): Promise<Reply> {
  const chunk = encodeCommand(command);
  return new Promise((resolve) => {
    const callbacks = { beforeApply: () => {}, onApplied: resolve, onFailed: resolve };
    const place = { chunk, start: 0, end: chunk.length, db: 0, endDb: 0, watchIndex: 0, user: 0 };
    group.write({ ...place, ...callbacks });
  });
}

it('two Raft groups in one process keep separate data', async () => {
  const directories = [temporaryDirectory(), temporaryDirectory()];
  const members = directories.map(memberIn);
  const [one, other] = (await Promise.all(members.map((member) => member.start()))) as Group[];
  expect(await write(one!, 'INCR', 'n')).toBe(1);
  expect(await write(one!, 'INCR', 'n')).toBe(2);
  expect(await write(other!, 'INCR', 'n')).toBe(1);
  for (const member of members) {
    await member.drain(0);
    await member.stop(true);
    await member.close();
  }
  for (const directory of directories) rmSync(directory, { recursive: true });
});
