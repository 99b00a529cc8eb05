// Which requests a node in a sharded cluster accepts. It finds their keys without decoding them.

import { afterAll, expect, it } from 'vitest';
import { keySlot } from '../../../../../../src/base/protocol/key-slot.js';
import { SlotMap } from '../../../../../../src/store/machine/sharding/slot-map.js';
import { encodeCommand } from '../../../../../../src/store/resp/request.js';
import { until } from '../../../../../harness/waiting.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

const { server, group } = makeServer();
const member = { id: 'node-1', host: '10.0.0.1', port: 2, tlsPort: 0, peerPort: 7000 };
group.machine.slots.self = 'A';
group.machine.slots.map = new SlotMap([[0, 16_383, 'B', 1]], [{ id: 'B', members: [member] }]);
afterAll(() => server.close());

async function replyTo(request: string): Promise<string> {
  const wire = new FakeConnection('127.0.0.1:5');
  server.accept(wire);
  wire.send(request);
  server.flushOutputs();
  await until(() => wire.replies.length > 0);
  return String(wire.replies[0]);
}

// #1 and #2 are keys.
it.each([
  'MSET #1 x #2 x',
  'RENAME #1 #2',
  'BLPOP #1 #2 0',
  'EVAL x 2 #1 #2 x',
  'ZUNIONSTORE #1 1 #2 WEIGHTS 3',
  'XREAD COUNT 1 STREAMS #1 #2 0 0',
  'SORT #1 STORE #2',
  'SORT #1 STORE by STORE #2',
  'GEORADIUS #1 0 0 1 m STORE #2',
])(
  '%s gets MOVED for keys in one remote slot, and CROSSSLOT for keys in different slots',
  async (line) => {
    const moved = `MOVED ${keySlot('tag')} 10.0.0.1:2`;
    const alike = line.replaceAll('#', 'queue:{tag}:');
    expect(await replyTo(`${alike}\r\n`)).toContain(moved);
    expect(await replyTo(encodeCommand(alike.split(' ')).toString('latin1'))).toContain(moved);
    expect(await replyTo(`${alike.replace('queue:{tag}:2', 'tag')}\r\n`)).toContain(moved);
    expect(await replyTo(`${alike.replace('{tag}:2', '{tags}')}\r\n`)).toContain('CROSSSLOT');
  },
);

it('redirects a read-only transaction as a whole if its slot leaves during EXEC', async () => {
  const map = group.machine.slots.map!;
  const slot = keySlot('leaving');
  map.set(slot, 'A', 2);
  group.canReadNow = false;
  const wire = new FakeConnection('127.0.0.1:5');
  server.accept(wire);
  wire.send('MULTI\r\nGET leaving\r\nEXEC\r\n');
  expect(group.reads).toHaveLength(1);
  map.set(slot, 'B', 3);
  group.admitReads();
  server.flushOutputs();
  await until(() => wire.replies.length === 3);
  expect(Array.isArray(wire.replies[2])).toBe(false);
  expect(String(wire.replies[2])).toContain(`MOVED ${slot}`);
});
