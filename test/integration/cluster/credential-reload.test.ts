// Programs and libraries reconnect with reloaded passwords and certificates.

import { spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connectStore } from '../../../src/client/connection/connect-store.js';
import { Store } from '../../../src/client/connection/store.js';
import { parseStoreUrl, type StoreAddress } from '../../../src/client/connection/store-url.js';
import { createCa, issueCertificate } from '../../../src/deploy/init/certificates.js';
import { mailSettings } from '../../../src/mail/settings/settings.js';
import { planStoreReload } from '../../../src/mail/settings/store-reload.js';
import { SharedMail } from '../../../src/mail/shared-mail.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { certificate } from '../../harness/certificates.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { mailConfigOf } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';

describe.skipIf(!hasPrograms('openssl'))('after a change of credentials', () => {
  let directory: string;
  let daemon: Daemon;
  let tlsPort: number;
  const pathOf = (name: string): string => join(directory, name);
  const pem = (name: string): string => readFileSync(pathOf(name), 'utf8');

  beforeAll(async () => {
    directory = temporaryDirectory();
    const ca = await createCa('ca');
    const { cert, key } = await issueCertificate(ca, 'node', ['127.0.0.1']);
    writeFileSync(pathOf('ca.pem'), ca.cert);
    writeFileSync(pathOf('node.pem'), `${cert}${key}`);
    for (const name of ['old', 'new']) certificate(directory, name);
    tlsPort = await freePort();
    daemon = await startAlone(pathOf('data'), [
      '-cluster-enabled=yes',
      `-tls-port=${tlsPort}`,
      `-tls-cert-file=${pathOf('node.pem')}`,
      `-tls-key-file=${pathOf('node.pem')}`,
      `-tls-ca-cert-file=${pathOf('old.pem')}`,
    ]);
  });
  afterAll(async () => {
    await daemon.kill();
    rmSync(directory, { recursive: true });
  });

  /** Makes the store accept only the password and the client certificate with this name. */
  async function accept(name: string): Promise<void> {
    expect(await ask(daemon.port, `ACL SETUSER app reset on >${name} ~* +@all`)).toBe('OK');
    const file = pathOf(`${name}.pem`);
    expect(await ask(daemon.port, `CONFIG SET tls-ca-cert-file ${file}`)).toBe('OK');
  }
  const disconnect = () => ask(daemon.port, 'CLIENT KILL USER app');
  const tlsOf = (name: string) => ({ cert: pem(`${name}.pem`), key: pem(`${name}.key`) });
  const settingsOf = (name: string) => ({
    url: `valkeys://app:${name}@127.0.0.1:${tlsPort}`,
    tls: { ca: pathOf('ca.pem'), cert: pathOf(`${name}.pem`), key: pathOf(`${name}.key`) },
  });

  it.each([
    ['smtp', '-smtp-port=0'],
    ['proxy', '-smtp-port=0'],
    ['policy', '-policy-listen=127.0.0.1:0'],
  ])('helios-%s tests the login on SIGHUP, and reconnects', async (program, listen) => {
    const file = pathOf('config.yaml');
    await accept('old');
    writeFileSync(file, JSON.stringify({ store: settingsOf('old') }));
    const child = spawn(`bin/helios-${program}`, [`-config=${file}`, '-metrics-port=0', listen]);
    onTestFinished(() => endProcess(child, 'SIGKILL'));
    let log = '';
    child.stdout.on('data', (text) => {
      log += String(text);
    });
    const logs = (text: string) => eventually(text, () => log.includes(text));
    await logs('Store connected');
    await logs('Ready');
    writeFileSync(file, JSON.stringify({ store: settingsOf('new') }));
    if (program !== 'smtp') await accept('new');
    child.kill('SIGHUP');
    if (program === 'smtp') {
      await logs('Store login fails');
      const doctor = () => cli(['-p', String(daemon.port), 'doctor']);
      await eventually('a finding', async () => (await doctor()).out.includes('login fails'));
      await accept('new');
    }
    await logs('Store credentials verified');
    expect(log).not.toContain('Reload skipped');
    log = '';
    await disconnect();
    await logs('Store connected');
  });

  it('the libraries and their blocking connections reconnect', async () => {
    await accept('old');
    const settings = settingsOf('old');
    const store = await connectStore(settings.url, { tls: { ca: pem('ca.pem'), ...tlsOf('old') } });
    const waiter = store.openWaiter();
    const mail = new SharedMail({ store: settings, log: { level: 'silent' } });
    onTestFinished(async () => {
      waiter.close();
      store.close();
      await mail.stop();
    });
    const useAll = () =>
      Promise.all([store.bytes('a'), waiter.ask!(1_000, 'PING'), mail.queueDepth()]);
    await eventually('the connections', useAll);
    await accept('new');
    store.useCredentials({ password: 'new', tls: tlsOf('new') });
    mail.useStoreCredentials({ password: 'new', tls: tlsOf('new') });
    await disconnect();
    await eventually('the reconnections', useAll);
  });

  it('a cluster client reconnects, although the certificate does not name the first host', async () => {
    await accept('old');
    const store = new Store({
      address: parseStoreUrl(
        `valkeys://app:old@localhost:${tlsPort},127.0.0.1:${tlsPort}`,
      ) as StoreAddress,
      cluster: true,
      commandTimeoutMs: 5_000,
      tls: { ca: pem('ca.pem'), ...tlsOf('old'), verify: true },
      clientName: 'test',
      clock: systemClock,
      log: silentLogger,
      observe() {},
    });
    onTestFinished(() => store.close());
    await eventually('the connection', () => store.command('SET', 'a', '1'));
    await accept('new');
    store.useCredentials({ password: 'new', tls: tlsOf('new') });
    await disconnect();
    await eventually('the reconnection', () => store.command('SET', 'a', '2'));
  });
});

it.each([
  ['valkey://:new@a,b', 'new', []],
  ['valkey://:new@b,c', 'new', ['store.url']],
  ['valkey://:new@c', 'old', ['store.url']],
  ['valkeys://:new@a,b', 'old', ['store.url']],
])('a reload from valkey://:old@a,b to %s uses the %s password', (url, password, kept) => {
  const before = mailConfigOf('store: { url: "valkey://:old@a,b" }');
  const plan = planStoreReload(mailSettings, before, mailConfigOf(`store: { url: "${url}" }`));
  expect(plan.config.storeUrl).toEqual({ ...before.storeUrl, password });
  expect(plan.kept).toEqual(kept);
});
