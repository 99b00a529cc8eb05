// Backpressure from slow clients: no data is lost or reordered between direct writes, writes that
// the kernel accepts later, and the stream's buffer.

import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { DirectWriter, readFrom } from '../../../src/platform/network/direct-io.js';
import { type Connection, type Listener, tcp } from '../../../src/platform/network/net.js';
import { Rng } from '../../../src/store/base/rng.js';
import { systemKeys } from '../../../src/store/platform/members/member-keys.js';
import { TlsMemberNet } from '../../../src/store/platform/members/member-net.js';
import { eventually } from '../../harness/waiting.js';

const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

/** A client's socket, which does not read yet, and the server's connection to it. */
async function connectPair(halfOpen = true): Promise<{ client: Socket; connection: Connection }> {
  let accepted: (connection: Connection) => void = () => {};
  const waits = new Promise<Connection>((resolve) => {
    accepted = resolve;
  });
  const at = { host: '127.0.0.1', port: 0, halfOpen };
  const listener: Listener = await tcp.listen(at, accepted);
  closers.push(() => listener.close());
  const client = connect(listener.port, '127.0.0.1');
  closers.push(() => client.destroy());
  const connection = await waits;
  closers.push(() => connection.destroy());
  return { client, connection };
}

function textOf(client: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    client.setEncoding('latin1').on('data', (part: string) => {
      text += part;
    });
    client.on('end', () => resolve(text));
  });
}

describe('a long string', () => {
  const LONG = Array.from({ length: 2_000_000 }, (_, i) => `${i}\xff`).join('');

  it('keeps its place among other writes, and is complete before the end', async () => {
    const { client, connection } = await connectPair();
    const received = textOf(client);
    const rng = new Rng(1);
    let expected = '';
    for (let i = 0; i < 200; i++) {
      const text = i % 50 === 49 ? LONG : LONG.slice(i, i + rng.below(2 ** rng.below(22)));
      const kind = i % 50 === 49 ? 0 : rng.below(4);
      if (kind < 2) connection.write(text);
      else if (kind === 2) connection.write(Buffer.from(text, 'latin1'));
      else connection.writev([Buffer.from(text, 'latin1'), Buffer.alloc(0)]);
      expected += text;
      if (i < 199 && rng.below(3) === 0) await new Promise(setImmediate);
    }
    connection.end();
    expect((await received) === expected).toBe(true);
  });

  it('is pending in full until the kernel has all of it, and drains only then', async () => {
    const { client, connection } = await connectPair();
    const drained = new Promise((resolve) =>
      connection.onDrain(() => resolve(connection.pendingBytes)),
    );
    expect(connection.write(LONG + LONG)).toBe(false);
    expect(connection.pendingBytes).toBe(2 * LONG.length);
    expect(connection.unsentBytes).toBeLessThan(2 * LONG.length);
    expect(connection.unsentBytes).toBeGreaterThan(LONG.length);
    client.resume();
    expect(await drained).toBeLessThanOrEqual(64 * 1024);
  });

  it.each([true, false])('reaches a peer that has half-closed (halfOpen: %s)', async (halfOpen) => {
    const { client, connection } = await connectPair(halfOpen);
    connection.onData(() => {});
    connection.write(LONG);
    client.end();
    await new Promise<void>((resolve) => connection.onEnd!(resolve));
    const received = textOf(client);
    await eventually('all is sent', () => connection.pendingBytes === 0);
    connection.end();
    expect((await received) === LONG).toBe(true);
  });

  it('never counts as sent if the peer resets the connection', async () => {
    const { client, connection } = await connectPair();
    connection.write(LONG + LONG);
    client.resetAndDestroy();
    await new Promise((resolve) => connection.onClose(resolve));
    expect(connection.isBroken).toBe(true);
    expect(connection.pendingBytes).toBeGreaterThan(0);
  });
});

describe('a connection', () => {
  it('sends all that is written to a client that does not read, in order', async () => {
    const { client, connection } = await connectPair();
    let sent = '';
    // The stream buffers data only once the kernel's buffer is full.
    for (let i = 0; connection.pendingBytes < 100_000; i++) {
      const text = `${i}:${'\xff'.repeat(i % 3 === 0 ? 20_000 : 5000)}\n`;
      sent += text;
      connection.write(text);
    }
    connection.write('last');
    connection.end();
    expect((await textOf(client)) === `${sent}last`).toBe(true);
  });

  it('resumes as soon as the client has read everything', async () => {
    const { client, connection } = await connectPair();
    for (let round = 0; round < 3; round++) {
      let size = 0;
      for (; connection.pendingBytes === 0; size += 10_000) connection.write('x'.repeat(10_000));
      let got = 0;
      while (got < size) {
        const part = client.read() as Buffer | null;
        if (part === null) await once(client, 'readable');
        else got += part.length;
      }
      expect(got).toBe(size);
    }
  });

  it('counts bytes that the kernel has not accepted, from the first write', async () => {
    const { client, connection } = await connectPair();
    const write = vi.spyOn(Socket.prototype, 'write');
    while (connection.pendingBytes === 0) connection.write('x'.repeat(10_000));
    // Nothing had to wait in the stream yet.
    expect(write).not.toHaveBeenCalled();
    write.mockRestore();
    client.resume();
  });

  it('closes when the client disconnects with output unread', async () => {
    const { client, connection } = await connectPair();
    const closed = new Promise((resolve) => connection.onClose(resolve));
    connection.onData(() => {});
    while (connection.pendingBytes === 0) connection.write('x'.repeat(10_000));
    client.resetAndDestroy();
    await closed;
  });

  it('keeps each chunk that it has received', async () => {
    const { client, connection } = await connectPair();
    const chunks: Buffer[] = [];
    const ended = new Promise<void>((resolve) => connection.onEnd!(resolve));
    connection.onData((chunk) => {
      chunks.push(chunk);
      connection.write('+');
    });
    for (const text of ['one', 'two', 'three']) {
      client.write(text);
      await once(client, 'data');
    }
    client.end();
    await ended;
    expect(chunks.map(String)).toEqual(['one', 'two', 'three']);
  });

  it('offers large chunks to the zero-copy handler, and copies small chunks', async () => {
    const { client, connection } = await connectPair();
    let absorbed = 0;
    const lengths: number[] = [];
    const ended = new Promise<void>((resolve) => connection.onEnd!(resolve));
    connection.onData(
      (chunk) => lengths.push(chunk.length),
      ({ length }) => {
        absorbed += length;
        return true;
      },
    );
    client.write('x'.repeat(100));
    await eventually('the short chunk', () => lengths.length > 0);
    client.end('x'.repeat(60_000));
    await ended;
    expect(lengths[0]).toBe(100);
    expect(absorbed).toBeGreaterThan(4096);
  });
});

it('a connection with TLS delivers nothing while it is paused, and all of it later', async () => {
  const net = new TlsMemberNet({ key: systemKeys.create(), authorities: '' });
  const size = 2 ** 20;
  let paused = false;
  let received = 0;
  let chunksWhilePaused = 0;
  let allReceived = (): void => {};
  const complete = new Promise<void>((resolve) => {
    allReceived = resolve;
  });
  const listener = await net.listen({ host: '127.0.0.1', port: 0, failed: () => {} }, (server) => {
    closers.push(() => server.destroy());
    server.onData((chunk) => {
      received += chunk.length;
      if (paused) chunksWhilePaused++;
      paused = true;
      server.pause();
      setImmediate(() => {
        paused = false;
        server.resume();
      });
      if (received === size) allReceived();
    });
  });
  closers.push(() => listener.close());
  const client = net.connect(listener, () => client.write(Buffer.alloc(size)));
  closers.push(() => client.destroy());
  await complete;
  expect(chunksWhilePaused).toBe(0);
});

describe("a socket without Node's internal APIs", () => {
  it('is read and written as a stream', () => {
    const socket = new Socket();
    const chunks: Buffer[] = [];
    readFrom(socket, (chunk) => chunks.push(chunk));
    socket.emit('data', Buffer.from('abc'));
    expect(chunks.map(String)).toEqual(['abc']);
    expect(DirectWriter.of(socket)).toBeNull();
  });
});
