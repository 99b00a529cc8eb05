// A browser without any certificate opens the dashboard of a node that demands one.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HAS_BROWSER, navigate, openBrowser, openPage } from '../harness/browser.js';
import { certificate } from '../harness/certificates.js';
import { startAlone } from '../harness/daemon.js';
import { freePort } from '../harness/ports.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { cli } from '../integration/cli/run-cli.js';
import { endProcess } from './smtp/node.js';

it.skipIf(!HAS_BROWSER)('helios-cli dashboard prints a link that logs in', async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { cert, key } = certificate(directory, 'node');
  const tlsPort = await freePort();
  const httpPort = await freePort();
  const daemon = await startAlone(join(directory, 'data'), [
    '-requirepass=secret',
    `-gateway-listen=127.0.0.1:${httpPort}`,
    `-tls-port=${tlsPort}`,
    `-tls-cert-file=${cert}`,
    `-tls-key-file=${key}`,
    `-tls-ca-cert-file=${cert}`,
  ]);
  onTestFinished(async () => void (await daemon.kill()));
  const login = [
    `--url=valkeys://:secret@127.0.0.1:${tlsPort}`,
    `--cacert=${cert}`,
    `--cert=${cert}`,
    `--key=${key}`,
  ];
  const wrongPort = await cli([...login, 'dashboard', `--http-port=${await freePort()}`]);
  expect(wrongPort.error).toContain('Check gateway.listen');
  const tunnel = spawn('bin/helios-cli', [...login, 'dashboard', `--http-port=${httpPort}`]);
  onTestFinished(() => endProcess(tunnel, 'SIGKILL'));
  const [url] = /http:\S+/.exec(String(await once(tunnel.stdout, 'data')))!;
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const { page } = await openPage(browser, url);
  await navigate(page, 'Cluster');
  expect(await page.locator('.account').textContent()).toContain('default');
  // The tunnel itself grants no login.
  expect((await fetch(new URL('/api/v1/kv/a', url))).status).toBe(401);
});
