// TLS clients must not keep a closed HTTP or gRPC listener open beyond its grace period.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { listenGrpc } from '../../../src/gateway/platform/grpc.js';
import {
  CLOSE_MS_MAX,
  type HttpListener,
  type HttpOptions,
  listenHttp,
} from '../../../src/platform/http/http.js';
import { TlsPort } from '../../../src/store/platform/connections/tls-port.js';
import { certificate } from '../../harness/certificates.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { until } from '../../harness/waiting.js';

const LISTENERS = {
  HTTP: (options: HttpOptions) => listenHttp(options, () => ({ status: 200, body: '' })),
  gRPC: (options: HttpOptions) => listenGrpc(options, []),
};

function tlsPort(): TlsPort {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const tls = new TlsPort();
  tls.use({ ...certificate(directory, 'node'), ca: '', clientCertificates: 'no' });
  return tls;
}

function closeAndSkipGracePeriod(listener: HttpListener): Promise<void> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const closed = listener.close();
  vi.advanceTimersByTime(CLOSE_MS_MAX);
  vi.useRealTimers();
  return closed;
}

it.each(Object.entries(LISTENERS))(
  'the %s listener aborts pending handshakes when its grace period ends',
  async (_name, listen) => {
    const tls = tlsPort();
    const begin = vi.spyOn(tls, 'begin');
    const listener = await listen({ host: '127.0.0.1', port: 0, tls });
    const socket = connect(listener.port, '127.0.0.1').on('error', () => {});
    await until(() => begin.mock.calls.length === 1);

    const closed = closeAndSkipGracePeriod(listener);
    const late = connectTls({ socket, rejectUnauthorized: false });
    onTestFinished(() => void late.destroy());
    await expect(once(late, 'secureConnect')).rejects.toMatchObject({ code: 'ECONNRESET' });
    await closed;
  },
);

it('the HTTP listener aborts an unfinished TLS request when its grace period ends', async () => {
  let isHandling = false;
  const listener = await listenHttp({ host: '127.0.0.1', port: 0, tls: tlsPort() }, () => {
    isHandling = true;
    return new Promise(() => {});
  });
  const client = connectTls({ host: '127.0.0.1', port: listener.port, rejectUnauthorized: false });
  client.on('error', () => {}).resume();
  client.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  await until(() => isHandling);

  await closeAndSkipGracePeriod(listener);
  await until(() => client.destroyed);
  expect(client.bytesRead).toBe(0);
});
