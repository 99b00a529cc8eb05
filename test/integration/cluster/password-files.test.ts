// The store, the mail programs and helios-cli share one password file, as they do on Kubernetes.

import { spawn } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { endProcess } from '../../e2e/smtp/node.js';
import { startAlone } from '../../harness/daemon.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';

const OLD = 'a/b@c%41#d?';
const NEW = 'e/f+g=';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

async function startStore(name: string) {
  const file = join(directory, `${name}.password`);
  writeFileSync(file, `${OLD}\r\n`);
  const flags = [`-requirepass-file=${file}`, '-requirepass-follow=true'];
  const daemon = await startAlone(join(directory, name), flags);
  onTestFinished(async () => void (await daemon.kill()));
  await daemon.prints('Ready to accept connections');
  return {
    file,
    daemon,
    accepts: async (password: string) => (await ask(daemon.port, `AUTH ${password}`)) === 'OK',
    admin: (...args: string[]) =>
      cli(['-p', String(daemon.port), ...args], { HELIOS_PASSWORD_FILE: file }),
  };
}

it('adds a changed password, and warns until the old one is revoked', async () => {
  const { file, daemon, accepts, admin } = await startStore('follow');
  const doctor = async () => (await admin('--json', 'doctor')).out;
  writeFileSync(file, NEW);
  await eventually('the new password works', () => accepts(NEW));
  expect(await accepts(OLD)).toBe(true);
  expect(await doctor()).toContain('another password is still valid');

  expect((await admin('call', 'CONFIG', 'SET', 'requirepass', NEW)).code).toBe(0);
  expect(await doctor()).not.toContain('requirepass');

  await daemon.end('SIGTERM');
  writeFileSync(file, 'changed-while-stopped');
  await daemon.start();
  await eventually('the third password works', () => accepts('changed-while-stopped'));
  expect(await accepts(OLD)).toBe(false);
});

it.each([
  ['smtp', '-smtp-port=0'],
  ['proxy', '-smtp-port=0'],
  ['policy', '-policy-listen=127.0.0.1:0'],
])('helios-%s reads and reloads store.password', async (program, listen) => {
  const { file, daemon, admin } = await startStore(program);
  const child = spawn(`bin/helios-${program}`, [
    `-valkey-url=valkey://127.0.0.1:${daemon.port}`,
    `-store-password-file=${file}`,
    '-metrics-port=0',
    listen,
  ]);
  onTestFinished(() => endProcess(child, 'SIGKILL'));
  let log = '';
  child.stdout.on('data', (text) => {
    log += String(text);
  });
  await eventually('the login', () => log.includes('Store connected') && log.includes('Ready'));
  expect((await admin('call', 'CONFIG', 'SET', 'requirepass', NEW)).code).toBe(0);
  writeFileSync(file, NEW);
  child.kill('SIGHUP');
  await eventually('the new login', () => log.includes('Store credentials verified'));
});

it('helios-cli names a missing password file', async () => {
  const { code, error } = await cli(['status'], { HELIOS_PASSWORD_FILE: join(directory, 'none') });
  expect(error).toContain('HELIOS_PASSWORD_FILE: cannot read');
  expect(code).toBe(1);
});
