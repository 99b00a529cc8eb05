// The HTTP client, and resolution of service names.

import { getServers, setServers } from 'node:dns/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type HttpHandler, listenHttp } from '../../../src/platform/http.js';
import { httpRequest, resolveTargets } from '../../../src/platform/http-client.js';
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
