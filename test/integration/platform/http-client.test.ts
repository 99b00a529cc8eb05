// The HTTP client, and resolution of service names.

import { getServers, setServers } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type HttpHandler, listenHttp } from '../../../src/platform/http/http.js';
import { httpRequest, resolveTargets } from '../../../src/platform/http/http-client.js';
import { DnsServer } from '../../harness/dns-server.js';

it('resolves a service name to all targets of its SRV records', async () => {
  const service = '_http._tcp.helios.example';
  const dns = await DnsServer.start({
    [service]: {
      srv: [
        [8443, 'a.example'],
        [8444, 'b.example'],
      ],
    },
  });
  const before = getServers();
  setServers([dns.address]);
  try {
    const places = (await resolveTargets(service, 0)).map(({ host, port }) => `${host}:${port}`);
    expect(places.sort()).toEqual(['a.example:8443', 'b.example:8444']);
  } finally {
    setServers(before);
    dns.close();
  }
});

const timeoutMs = 20_000;

async function serve(handler: HttpHandler): Promise<URL> {
  const listener = await listenHttp({ host: '127.0.0.1', port: 0 }, handler);
  onTestFinished(() => listener.close());
  return new URL(`http://127.0.0.1:${listener.port}/x`);
}

async function* chunks(failure?: Error): AsyncGenerator<Buffer> {
  yield Buffer.from('a');
  if (failure) throw failure;
  yield Buffer.from('b');
}

const echo: HttpHandler = async (request) => ({
  status: 409,
  body: `${request.method} ${request.path} ${await request.body(1000)}`,
});

it('sends string, binary and streamed bodies, and returns an error status', async () => {
  const url = await serve(echo);
  for (const body of ['ab', Buffer.from('ab'), chunks()]) {
    const reply = await httpRequest(url, { method: 'POST', body, timeoutMs });
    expect([reply.status, String(reply.body)]).toEqual([409, 'POST /x ab']);
  }
});

it('rejects with the error of a streamed body that fails', async () => {
  const call = { method: 'POST', body: chunks(new Error('part is missing')), timeoutMs };
  await expect(httpRequest(await serve(echo), call)).rejects.toThrow('part is missing');
});

it('does not follow redirects', async () => {
  const url = await serve(() => ({ status: 307, headers: { location: '/y' }, body: '' }));
  expect((await httpRequest(url, { timeoutMs })).headers.location).toBe('/y');
});

it('rejects a response above the size limit instead of truncating it', async () => {
  const url = await serve(() => ({ status: 200, body: 'abcd' }));
  expect((await httpRequest(url, { timeoutMs, bytesMax: 4 })).body).toHaveLength(4);
  await expect(httpRequest(url, { timeoutMs, bytesMax: 3 })).rejects.toThrow('larger than 3 bytes');
});

it('times out on a response that never ends', async () => {
  const url = await serve(() => ({ status: 200, body: (stream) => stream.write('a') }));
  await expect(httpRequest(url, { timeoutMs: 50 })).rejects.toThrow('no answer within 50 ms');
});

it('reuses a connection only with keepAlive', async () => {
  const url = await serve(({ connection }) => ({ status: 200, body: connection.remote }));
  const clientAddress = async (keepAlive: boolean): Promise<string> =>
    String((await httpRequest(url, { timeoutMs, keepAlive })).body);
  const pooled = await clientAddress(true);
  expect(await clientAddress(false)).not.toBe(pooled);
  expect(await clientAddress(true)).toBe(pooled);
});

it('reports a refused connection', async () => {
  const listener = await listenHttp({ host: '127.0.0.1', port: 0 }, echo);
  await listener.close();
  const url = new URL(`http://127.0.0.1:${listener.port}`);
  await expect(httpRequest(url, { timeoutMs })).rejects.toThrow('ECONNREFUSED');
});

describe('a transfer that times out on silence', () => {
  const PIECES = 40;
  const PIECE = Buffer.alloc(2 ** 20);
  const call = { timeoutMs: 60_000, timesOutOnSilence: true, bytesMax: PIECES * PIECE.length };

  /** The timers of the client run on a clock that only `handler` advances. */
  async function serveSlowly(handler: RequestListener): Promise<URL> {
    const server = createServer(handler).listen(0, '127.0.0.1');
    await once(server, 'listening');
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => {
      vi.useRealTimers();
      server.close().closeAllConnections();
    });
    return new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
  }

  it('outlasts the timeout while it downloads', async () => {
    const url = await serveSlowly(async (_, response) => {
      for (let at = 0; at < PIECES; at++) {
        await new Promise((resolve) => response.write(PIECE, resolve));
        await nextTurn();
        vi.advanceTimersByTime(3_000);
      }
      response.end();
    });
    expect((await httpRequest(url, call)).body.length).toBe(call.bytesMax);
  });

  it('outlasts the timeout while it uploads', async () => {
    const url = await serveSlowly(async (request, response) => {
      for await (const chunk of request)
        vi.advanceTimersByTime(Math.ceil((3_000 * chunk.length) / PIECE.length));
      response.end(request.headers['content-length']);
    });
    const upload = { ...call, method: 'PUT', body: Buffer.alloc(call.bytesMax) };
    expect(Number((await httpRequest(url, upload)).body)).toBe(call.bytesMax);
  });

  it('fails once nothing moves', async () => {
    const url = await serveSlowly(() => vi.advanceTimersByTime(call.timeoutMs));
    await expect(httpRequest(url, call)).rejects.toThrow('no answer within 60000 ms');
  });
});
