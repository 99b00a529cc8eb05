// The HTTP listener: limits, invalid requests, closing.

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import {
  type HttpHandler,
  type HttpListener,
  listenHttp,
} from '../../../../src/platform/http/http.js';

let listener: HttpListener | undefined;
let errors: unknown[] = [];

afterEach(async () => {
  await listener?.close();
  listener = undefined;
  errors = [];
});

async function serve(handler: HttpHandler, connectionsMax = 1000): Promise<string> {
  const onError = (error: unknown): void => {
    errors.push(error);
  };
  const options = { host: '127.0.0.1', port: 0, onError, connectionsMax };
  listener = await listenHttp(options, handler);
  return `http://127.0.0.1:${listener.port}`;
}

function sendRaw(fields: string, body = '') {
  const socket = connect(listener!.port, '127.0.0.1');
  socket.write(`POST / HTTP/1.1\r\nHost: a\r\n${fields}\r\n\r\n${body}`);
  return socket;
}

describe('listenHttp', () => {
  it('passes method, path, query, headers and body to the handler, and sends its response', async () => {
    const url = await serve(async ({ method, path, query, header, body }) => ({
      status: 201,
      headers: { 'x-test': 'yes' },
      body: JSON.stringify([method, path, query.get('q'), header('x-in'), String(await body(10))]),
    }));
    const response = await fetch(`${url}/a%20b?q=1&r`, {
      method: 'PUT',
      headers: { 'X-In': 'here' },
      body: 'hello',
    });
    expect(response.status).toBe(201);
    expect(response.headers.get('x-test')).toBe('yes');
    expect(await response.json()).toEqual(['PUT', '/a%20b', '1', 'here', 'hello']);
  });

  it('answers HEAD without body', async () => {
    const url = await serve(() => ({ status: 200, body: 'four' }));
    const response = await fetch(url, { method: 'HEAD' });
    expect(response.headers.get('content-length')).toBe('4');
    expect(await response.text()).toBe('');
  });

  it('refuses a body above the limit', async () => {
    const url = await serve(async ({ body }) => ({ status: 200, body: await body(10) }));
    const response = await fetch(url, { method: 'POST', body: 'x'.repeat(11) });
    expect(response.status).toBe(413);
    expect(await response.json()).toEqual({
      error: 'the body is too large; expected at most 10 bytes',
    });
    expect(errors).toEqual([]);
  });

  it.each([
    [10, /^HTTP\/1.1 200 .*helloworld$/s],
    [9, /^HTTP\/1.1 413 /],
  ])('applies a limit of %i bytes to all chunks of a body together', async (max, expected) => {
    await serve(async ({ body }) => ({ status: 200, body: String(await body(max)) }));
    const socket = sendRaw('Transfer-Encoding: chunked', '5\r\nhello\r\n5\r\nworld\r\n0\r\n\r\n');
    expect(String((await once(socket, 'data'))[0])).toMatch(expected);
    socket.destroy();
  });

  it('joins repeated header fields, whatever their case', async () => {
    await serve(({ header }) => ({ status: 200, body: header('authorization')! }));
    const socket = sendRaw('Authorization: a\r\nAUTHORIZATION: b');
    expect(String((await once(socket, 'data'))[0])).toMatch(/\r\na, b$/);
    socket.destroy();
  });

  it.each(['before', 'while'])('notices a client that leaves %s its body is read', async (when) => {
    const seen: unknown[] = [];
    await serve(async (request) => {
      seen.push(request.hasLeft);
      const left = new Promise<void>((resolve) => request.onLeave(resolve));
      if (when === 'before') await left;
      const [read] = await Promise.allSettled([request.body(10), left]);
      seen.push(request.hasLeft, read);
      return { status: 200, body: '' };
    });
    const socket = sendRaw('Content-Length: 10', 'half');
    await vi.waitFor(() => expect(seen).toHaveLength(1));
    socket.destroy();
    await vi.waitFor(() => expect(seen).toHaveLength(3));
    expect(seen).toMatchObject([false, true, { reason: { status: 400 } }]);
  });

  it('responds with 500 if the handler throws, and continues', async () => {
    const url = await serve(({ path }) => {
      if (path === '/bad') throw new Error('secret detail');
      return { status: 200, body: 'fine' };
    });
    const response = await fetch(`${url}/bad`);
    expect(response.status).toBe(500);
    expect(await response.text()).not.toContain('secret');
    expect(errors).toHaveLength(1);
    expect(await (await fetch(url)).text()).toBe('fine');
  });

  it('serves other requests when the long-poll limit is reached', async () => {
    const waiting: (() => void)[] = [];
    const url = await serve(async ({ path, connection }) => {
      connection.trusted = true;
      if (path !== '/wait') return { status: 200, headers: { connection: 'close' }, body: 'fine' };
      if (!connection.mayWait(2)) return { status: 429, body: '' };
      await new Promise<void>((resolve) => waiting.push(resolve));
      return { status: 200, body: 'done' };
    }, 1);
    const first = fetch(`${url}/wait`);
    await vi.waitFor(() => expect(waiting).toHaveLength(1));
    const second = fetch(`${url}/wait`);
    await vi.waitFor(() => expect(waiting).toHaveLength(2));
    expect(await (await fetch(url)).text()).toBe('fine');
    expect((await fetch(`${url}/wait`)).status).toBe(429);
    for (const answer of waiting) answer();
    for (const response of [await first, await second]) expect(await response.text()).toBe('done');
  });

  it('responds 503 and closes a connection above the limit', async () => {
    const url = await serve(({ connection }) => {
      connection.trusted = true;
      return { status: 200, body: 'fine' };
    }, 1);
    const { port } = new URL(url);
    const open = connect(Number(port), '127.0.0.1');
    open.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    expect(String((await once(open, 'data'))[0])).toContain('200 OK');
    const refused = connect({ port: Number(port), host: '127.0.0.1', allowHalfOpen: true });
    refused.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    expect(String((await once(refused, 'data'))[0])).toContain('503 Service Unavailable');
    open.destroy();
    refused.end();
    await listener!.close();
  });

  it('rejects if the port is in use', async () => {
    await serve(() => ({ status: 200, body: '' }));
    const again = listenHttp({ host: '127.0.0.1', port: listener!.port }, () => ({
      status: 200,
      body: '',
    }));
    await expect(again).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });
});
