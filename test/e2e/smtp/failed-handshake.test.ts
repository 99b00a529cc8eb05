// Nodes and proxies log a failed TLS handshake with the client's address and the reason.

import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { beforeAll, expect, it } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import { freePort } from '../../harness/ports.js';
import { authUser } from '../../harness/smtp-user.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { type LogLine, recordingLogger, startNode, testYaml } from './node.js';
import { startProxy, waitForNodes } from './proxy.js';
import { removeStore, startStore, urlOf } from './store.js';

const lines: LogLine[] = [];
const ports = { node: 0, implicit: 0, proxy: 0 };

beforeAll(async () => {
  const directory = temporaryDirectory();
  const files = certificate(directory, 'mx');
  const tls = { cert: readFileSync(files.cert, 'utf8'), key: readFileSync(files.key, 'utf8') };
  const store = await startStore();
  const log = recordingLogger(lines);
  ports.implicit = await freePort();
  const yaml = testYaml({
    smtp: `{ host: 127.0.0.1, drain_timeout: 0, ports: ["relay:0", "submissions:${ports.implicit}"],
      tls: ${JSON.stringify(files)}, auth: { users: ["${authUser('ann', 'pw')}"] } }`,
  });
  const node = await startNode(
    { id: 'n', storeUrl: urlOf(store), nextHopPort: await freePort(), yaml, log },
    tls,
  );
  const proxy = await startProxy(store, [], createSecureContext(tls), log);
  await waitForNodes(proxy, 1);
  ports.node = node.smtpPort;
  ports.proxy = proxy.smtpPort;
  return async () => {
    await proxy.stop();
    await node.stop();
    await removeStore(store);
    rmSync(directory, { recursive: true });
  };
});

it.each([
  ['node', 'is obsolete', /protocol|cipher|algorithm/],
  ['node', 'hangs up', /closed/],
  ['implicit', 'is obsolete', /protocol|cipher|algorithm/],
  ['proxy', 'is obsolete', /protocol|cipher|algorithm/],
  ['proxy', 'hangs up', /closed/],
] as const)(
  'the %s port logs a client that %s, but no health check',
  async (name, fault, reason) => {
    lines.length = 0;
    await once(connect(ports[name], '127.0.0.1').resume().end(), 'close');
    const socket = connect(ports[name], '127.0.0.1').on('error', () => undefined);
    for (const command of name === 'implicit' ? [] : ['', 'EHLO printer\r\n', 'STARTTLS\r\n']) {
      socket.write(command);
      await once(socket, 'data');
    }
    if (fault === 'hangs up') socket.end();
    else
      connectTls({
        socket,
        minVersion: 'TLSv1',
        maxVersion: 'TLSv1',
        ciphers: 'DEFAULT:@SECLEVEL=0',
      }).on('error', () => undefined);
    const failures = (): LogLine[] => lines.filter(({ event }) => event === 'TLS handshake failed');
    await eventually('the failure is logged', () => failures().length > 0);
    expect(failures()).toMatchObject([
      { client: '127.0.0.1', reason: expect.stringMatching(reason) },
    ]);
  },
);
