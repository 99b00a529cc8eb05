// Without TLS, the links between shards carry no secret, password or key in clear text.

import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import { tcp } from '../../../src/platform/network/net.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { systemPskTls } from '../../../src/store/platform/connections/psk-tls.js';
import { type LinkEncryption, ShardLink } from '../../../src/store/server/sharding/link.js';
import {
  ANONYMOUS_KEY,
  tlsEncryption,
} from '../../../src/store/server/sharding/link-encryption.js';
import { startAlone } from '../../harness/daemon.js';
import { contentsOf } from '../../harness/directory-contents.js';
import { hasRelease, PREVIOUS_RELEASE, versionOptions } from '../../harness/releases.js';
import { ask } from '../../harness/resp-client.js';
import { call, keyIn, ShardNodes } from '../../harness/shards.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

let nodes: ShardNodes;

beforeEach(() => {
  nodes = new ShardNodes();
});
afterEach(() => nodes.stop());

function ignore(): void {}

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** A TCP proxy that records both directions. */
async function startTap(): Promise<{ port: number; to: number; seen: string }> {
  const tap = { port: 0, to: 0, seen: '' };
  const forward = (from: Socket, to: Socket): void => {
    from.on('data', (chunk: Buffer) => {
      tap.seen += chunk.toString('latin1');
    });
    from.on('error', () => to.destroy()).pipe(to);
  };
  const server = createServer((client) => {
    const node = connect(tap.to, '127.0.0.1');
    forward(client, node);
    forward(node, client);
  });
  tap.port = await listen(server);
  return tap;
}

function linkTo(port: number, encryption: LinkEncryption): ShardLink {
  const link = new ShardLink(tcp, systemClock, { host: '127.0.0.1', port }, 60_000, encryption);
  onTestFinished(() => link.close());
  return link;
}

it('adds a shard, rotates the secret and migrates keys, all encrypted', async () => {
  const tap = await startTap();
  const first = await nodes.start('a');
  const second = await nodes.start('b', undefined, [`-advertise-addr=127.0.0.1:${tap.port}`]);
  tap.to = second.port;
  const key = keyIn(0, 99);
  const value = 'confidential'.repeat(30_000);
  await call(first, ['SET', key, value]);
  const id = await ask(first.port, `GROUPS ADD 127.0.0.1:${tap.port}`);
  const generation = await ask(first.port, 'GROUPS ROTATESECRET');
  await eventually('the rotation', async () =>
    (await ask(second.port, 'GROUPS STATUS')).includes(`sealed generation=${generation}`),
  );
  await ask(first.port, `GROUPS MOVE 0-99 ${id}`);
  await eventually('the migration', async () => (await ask(second.port, `GET ${key}`)) === value);
  expect(tap.seen).toContain('STARTTLS');
  expect(tap.seen.match(/ENCRYPT|JOIN|SECRET|HELLO|confidential/)?.[0]).toBeUndefined();
});

it.each(['NOAUTH Authentication required.', "ERR unknown subcommand 'STARTTLS'"])(
  'sends nothing more to a peer that refuses TLS with %s',
  async (refusal) => {
    const node = await nodes.start('a');
    let seen = '';
    const peer = createServer((client) =>
      client.on('error', ignore).on('data', (chunk) => {
        seen += chunk.toString('latin1');
        client.write(`-${refusal}\r\n`);
      }),
    );
    const port = await listen(peer);
    expect(await ask(node.port, `GROUPS ADD 127.0.0.1:${port} AUTH hunter2`)).toContain(
      `${port}: `,
    );
    expect(seen.match(/[A-Za-z]\w+/g)).toEqual(['GROUPS', 'STARTTLS', 'USER', 'default']);
  },
);

it('sends no password to a peer that does not know it, whatever it claims in clear text', async () => {
  const node = await nodes.start('a');
  let decrypted = '';
  const peer = await tcp.listen({ host: '127.0.0.1', port: 0 }, (plain) =>
    plain.onData(() => {
      plain.write('+salt\r\n+OK\r\n+OK\r\n');
      systemPskTls.accept(plain, [ANONYMOUS_KEY]).onData((chunk) => {
        decrypted += chunk.toString();
      });
    }),
  );
  onTestFinished(() => peer.close());
  expect(await ask(node.port, `GROUPS ADD 127.0.0.1:${peer.port} AUTH pw`)).toContain('WRONGPASS');
  expect(decrypted).toBe('');
});

it('adds a shard with any password of any of its administrators', async () => {
  const [first, second] = await Promise.all([nodes.start('a'), nodes.start('b')]);
  await ask(second.port, 'ACL SETUSER admin on >first >pässword >third ~* &* +@all');
  const add = (login: string): Promise<string> =>
    ask(first.port, `GROUPS ADD 127.0.0.1:${second.port} AUTH ${login}`);
  expect(await add('admin wrong')).toContain('WRONGPASS');
  expect(await add('nobody first')).toContain('WRONGPASS');
  expect(await add('admin pässword')).toMatch(/^[\da-f-]{36}$/);
});

it('refuses a shard of another cluster', async () => {
  const [a, b, c, d] = await Promise.all(['a', 'b', 'c', 'd'].map((name) => nodes.start(name)));
  await ask(a!.port, `GROUPS ADD 127.0.0.1:${b!.port}`);
  await ask(c!.port, `GROUPS ADD 127.0.0.1:${d!.port}`);
  expect(await ask(a!.port, `CLUSTER MEET 127.0.0.1 ${c!.port}`)).toContain('not know the secret');
});

it('refuses a relay that has only the founding secret from a backup', async () => {
  const [first, second] = await Promise.all([nodes.start('a'), nodes.start('b')]);
  await ask(first.port, `GROUPS ADD 127.0.0.1:${second.port}`);
  const log = contentsOf(first.dataDir);
  const [, founding = ''] = /found\r\n\$\d+\r\n\S+\r\n\$64\r\n(\w+)/.exec(log) ?? [];
  const relay = await tcp.listen({ host: '127.0.0.1', port: 0 }, (plain) =>
    plain.onData(() => {
      plain.write('+salt\r\n');
      const inbound = systemPskTls.accept(plain, [founding]);
      const outbound = linkTo(second.port, tlsEncryption(systemPskTls, { founding }));
      const isOpen = outbound
        .ask('PING')
        .then(() => outbound.pass((reply) => inbound.write(reply)));
      inbound.onData((request) => void isOpen.then(() => outbound.write(request)));
    }),
  );
  onTestFinished(() => relay.close());
  expect(await ask(first.port, `CLUSTER MEET 127.0.0.1 ${relay.port}`)).toContain('end to end');
});

it.each([
  ['TLS', tlsEncryption(systemPskTls, { login: [] })],
  ['TLS with the password', tlsEncryption(systemPskTls, { login: ['pw'] })],
])('grants no access for %s, and encrypts only once', async (_name, encryption) => {
  const node = await nodes.start('a');
  expect(await ask(node.port, `GROUPS ENCRYPT ${'1'.repeat(64)}`)).toContain('was removed');
  await ask(node.port, 'CONFIG SET requirepass pw');
  const link = linkTo(node.port, encryption);
  await expect(link.ask('GET', 'key')).rejects.toThrow('NOAUTH');
  await expect(link.ask('GROUPS', 'STARTTLS', 'ANONYMOUS')).rejects.toThrow('syntax');
  expect(await link.ask('AUTH', 'pw')).toBe('OK');
});

it.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  'migrates keys to and from a shard of the previous release, all encrypted',
  async () => {
    const tap = await startTap();
    const address = `127.0.0.1:${tap.port}`;
    const first = await nodes.start('a', undefined, [`-max-feature-level=${FLOOR_LEVEL}`]);
    const flags = [`-advertise-addr=${address}`];
    const old = await startAlone(temporaryDirectory(), flags, versionOptions(PREVIOUS_RELEASE));
    onTestFinished(async () => void (await old.kill()));
    tap.to = old.port;
    const key = keyIn(0, 99);
    await ask(first.port, `SET ${key} confidential`);
    const oldId = await ask(first.port, `GROUPS ADD ${address}`);
    await ask(first.port, `GROUPS MOVE 0-99 ${oldId}`);
    await eventually('the migration', async () => (await ask(old.port, `EXISTS ${key}`)) === '1');
    const [, firstId] = /\bid=([\da-f-]{36})/.exec(await ask(first.port, 'GROUPS LIST')) ?? [];
    await eventually('the way back', async () => {
      await ask(old.port, `GROUPS MOVE 0-99 ${firstId}`);
      return (await ask(first.port, `GET ${key}`)) === 'confidential';
    });
    expect(new Set(tap.seen.match(/ENCRYPT|STARTTLS|confidential/g))).toEqual(
      new Set(['STARTTLS']),
    );
  },
);
