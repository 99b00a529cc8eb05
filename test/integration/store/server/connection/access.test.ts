// Who may connect, and who may change the members and the password.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Users } from '../../../../../src/store/machine/acl/users.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { followSharedSettings } from '../../../../../src/store/server/configuration/shared-settings.js';
import { setConfig } from '../../../../harness/settings.js';
import { sleep, until } from '../../../../harness/waiting.js';
import { FakeConnection } from '../../../../unit/store/server/wire.js';
import { makeServer } from '../test-server.js';

let node: ReturnType<typeof makeServer>;
beforeEach(() => {
  node = makeServer();
});
afterEach(() => node.server.close());

function connect(remote: string): FakeConnection {
  const wire = new FakeConnection(remote);
  node.server.accept(wire);
  return wire;
}

/** The last reply to these lines, as a text. */
async function ask(wire: FakeConnection, ...lines: string[]): Promise<string> {
  const expected = wire.replies.length + lines.length;
  for (const line of lines) wire.send(`${line}\r\n`);
  while (wire.replies.length < expected) {
    node.server.flushOutputs();
    await sleep(1);
  }
  return String(wire.replies.at(-1));
}

describe('protected mode', () => {
  it.each(['10.0.0.9:5', '[2001:db8::1]:5'])('refuses %s', (remote) => {
    const { replies } = connect(remote);
    expect(String(replies[0])).toMatch(/DENIED This node has no password.*CONFIG SET requirepass/);
    expect(node.server.clients.size).toBe(0);
  });

  it.each(['127.0.0.1:5', '127.9.9.9:5', '[::1]:5', '[::ffff:127.0.0.1]:5'])(
    'accepts %s',
    async (remote) => {
      expect(await ask(connect(remote), 'PING')).toBe('PONG');
    },
  );

  it('accepts everybody when there is a password, or when it is off', async () => {
    await ask(connect('127.0.0.1:5'), 'CONFIG SET requirepass pw');
    const remote = connect('10.0.0.9:5');
    expect(await ask(remote, 'PING')).toMatch(/NOAUTH/);
    expect(await ask(remote, 'AUTH pw', 'PING')).toBe('PONG');
    expect(await ask(remote, 'CONFIG SET requirepass ""')).toBe('OK');
    expect(connect('10.0.0.9:6').replies).toHaveLength(1);
    setConfig(node.settings, ['protected-mode', 'no']);
    expect(await ask(connect('10.0.0.9:7'), 'PING')).toBe('PONG');
  });
});

describe('without a password', () => {
  beforeEach(() => setConfig(node.settings, ['protected-mode', 'no']));

  it.each([
    'RAFT.ADDPEER node-9 h:1',
    'REMOVEPEER node-2',
    'RAFT.RESET node-1',
    'CONFIG SET requirepass mine',
    'CONFIG SET maxmemory 1gb requirepass mine',
  ])('another machine may not %s', async (line) => {
    const refusal = /NOPERM this needs a connection that authenticated with a password/;
    expect(await ask(connect('10.0.0.9:5'), line)).toMatch(refusal);
    expect(await ask(connect('127.0.0.1:5'), line)).toBe('OK');
  });

  it('another machine may read and write, and list the members', async () => {
    const remote = connect('10.0.0.9:5');
    expect(await ask(remote, 'SET a 1')).toBe('OK');
    expect(await ask(remote, 'RAFT.LISTPEERS')).toMatch(/id=node-1/);
  });
});

describe('a password', () => {
  it('is required for new connections, while existing connections stay open', async () => {
    const open = connect('127.0.0.1:5');
    expect(await ask(open, 'CONFIG SET requirepass pw timeout 9')).toBe('OK');
    expect(node.settings.values.timeout).toBe(9);
    expect(await ask(open, 'PING')).toBe('PONG');
    const late = connect('127.0.0.1:6');
    expect(await ask(late, 'PING')).toMatch(/NOAUTH/);
    expect(await ask(late, 'AUTH wrong')).toMatch(/WRONGPASS/);
    expect(await ask(open, 'CONFIG SET requirepass ""')).toBe('OK');
    expect(await ask(late, 'PING')).toBe('PONG');
  });

  it('is required to keep a connection at maxclients', async () => {
    const authenticated = connect('127.0.0.1:5');
    await ask(authenticated, 'CONFIG SET requirepass pw maxclients 3');
    const anonymousClients = [6, 7, 8, 9].map((port) => connect(`127.0.0.1:${port}`));
    expect(anonymousClients.map(({ closed }) => closed)).toEqual([true, true, false, false]);
    const late = connect('127.0.0.1:10');
    expect(await ask(late, 'AUTH pw')).toBe('OK');
    expect(await ask(anonymousClients[3]!, 'AUTH pw')).toBe('OK');
    expect(String(connect('127.0.0.1:11').replies[0])).toMatch(/max number of clients/);
    expect([authenticated.closed, late.closed]).toEqual([false, false]);
  });

  it('is required again when a restarted node learns that it has changed', async () => {
    const { server } = node;
    const before = connect('127.0.0.1:5');
    await sleep(2);
    await ask(before, 'CONFIG SET requirepass new');
    // As after a restart without the end of the log: there seems to be no password.
    server.access.lastKnown = new Users(allCommands);
    await sleep(2);
    const anonymous = connect('127.0.0.1:6');
    expect(await ask(anonymous, 'PING')).toBe('PONG');
    const authenticated = connect('127.0.0.1:7');
    followSharedSettings(server, () => {
      server.access.lastKnown = null;
      authenticated.send('AUTH new\r\n');
    });
    server.group.read({ onReadable: () => {}, onFailed: () => {} });
    await until(() => anonymous.closed);
    expect([before.closed, authenticated.closed]).toEqual([false, false]);
  });

  it('is masked by CONFIG GET, and the mask cannot be set as a password', async () => {
    const open = connect('127.0.0.1:5');
    expect(await ask(open, 'CONFIG GET requirepass')).toBe('requirepass,');
    await ask(open, 'CONFIG SET requirepass pw');
    expect(await ask(open, 'CONFIG GET requirepass')).toBe('requirepass,(redacted)');
    expect(await ask(open, 'CONFIG SET requirepass (redacted)')).toMatch(/instead of a password/);
  });

  it('is in the log as a hash only', async () => {
    await ask(connect('127.0.0.1:5'), 'CONFIG SET requirepass hunter2 maxmemory 1gb');
    const log = Buffer.concat(node.group.log).toString('latin1');
    expect(log).toContain('SETUSER');
    expect(log).not.toContain('hunter2');
  });

  it('is not required for a readiness check', async () => {
    await ask(connect('127.0.0.1:5'), 'CONFIG SET requirepass pw');
    expect(await ask(connect('127.0.0.1:6'), 'RAFT.READY')).toBe('OK');
  });
});
