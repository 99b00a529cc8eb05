// Audit entries must not show up as data, or name the wrong client.

import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { Audit } from '../../../src/gateway/audit.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import { LuaInterpreter } from '../../../src/store/lua/lua-vm.js';
import { AUDIT_DATABASE } from '../../../src/store/machine/audit-log.js';
import { ErrorReply } from '../../../src/store/resp/reply.js';
import { observeScriptCalls } from '../../../src/store/server/script-stats.js';
import { startServer, type TestServer } from '../store/server/test-server.js';

let node: TestServer;
let audit: Audit;
let redis: Redis;

beforeEach(async () => {
  node = await startServer([], LuaInterpreter.of(readLuaBinary()));
  audit = new Audit(node.server, silentLogger, true);
  node.actionListeners.push(audit.noteCommand);
  observeScriptCalls(node.server, node.server.executor.scriptActions);
  redis = new Redis(node.port, '127.0.0.1', { db: AUDIT_DATABASE });
});
afterEach(async () => {
  redis.disconnect();
  await node.close();
});

/** Resolves when the audit entries of earlier commands have been applied. */
const barrier = (): Promise<number> => redis.del('absent');

it('leaves no key after FLUSHALL', async () => {
  node.group.machine.level = FLOOR_LEVEL;
  node.group.machine.audit.setLevel(FLOOR_LEVEL, Date.now());
  await redis.flushall();
  await barrier();
  expect(await redis.dbsize()).toBe(0);
  expect(await audit.list(10, null)).toHaveLength(1);
});

it('the audit log attributes a script that ran after its timeout to the timed-out client, not the next one', async () => {
  const { group } = node;
  group.onWrite = () => {
    group.onWrite = () => {};
    const write = group.writes[0]!;
    Object.assign(write, { beforeApply() {}, onApplied() {} });
    queueMicrotask(() => write.onFailed(new ErrorReply('UNKNOWN timeout')));
  };
  await expect(redis.eval("redis.call('flushall')", 0)).rejects.toThrow('UNKNOWN');
  await redis.eval("redis.call('set', 'k', 1)", 0);
  await barrier();
  expect(await audit.list(10, null)).toMatchObject([{ from: '(timed-out client)' }]);
});
