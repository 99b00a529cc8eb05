// RAFT.*: commands go to the group, and its outcome becomes the reply: done, refused or unknown.

import { describe, expect, it } from 'vitest';
import { ErrorReply, OK } from '../../../../../src/store/resp/reply.js';
import { FakeClient, FakeServer } from '../fake-server.js';

async function runCommand(server: FakeServer, ...words: string[]): Promise<unknown> {
  const client = new FakeClient(1);
  server.run(client, ...words);
  await new Promise((resolve) => setImmediate(resolve));
  return client.resolved.at(-1);
}

describe('RAFT', () => {
  it('passes commands to the group, with and without the prefix', async () => {
    const server = new FakeServer();
    expect(await runCommand(server, 'RAFT.ADDPEER', 'node-4', 'h:1')).toEqual(OK);
    expect(await runCommand(server, 'removepeer', 'node-4')).toEqual(OK);
    expect(server.group.asked).toEqual([
      ['addpeer', 'node-4', 'h:1'],
      ['removepeer', 'node-4'],
    ]);
  });

  it.each([
    ['refused', 'ERR node-9 is?? not'],
    ['unknown', 'UNKNOWN outcome: node-9 is?? not'],
  ] as const)('reports the outcome %s as a single-line error', async (outcome, text) => {
    const server = new FakeServer();
    server.group.outcome = { outcome, text: 'node-9 is\r\n not' };
    expect(await runCommand(server, 'RAFT.PROMOTE', 'node-9')).toEqual(new ErrorReply(text));
  });

  it('lists the members as this node knows them if the leader does not reply', async () => {
    const server = new FakeServer();
    server.group.outcome = { outcome: 'refused', text: 'no leader' };
    const lines = (await runCommand(server, 'RAFT.LISTPEERS')) as string[];
    expect(lines[0]).toMatch(/^id=node-1 role=leader addr=10.0.0.1:7000 resp=10.0.0.1:6379 /);
    expect(lines[1]).toMatch(/^id=node-2 role=learner .*connected=no state=probe match=7 lag=35 /);
  });
});
