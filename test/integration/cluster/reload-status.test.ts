// Every daemon reports failed reloads and unapplied settings, and notices replaced certificates.

import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, describe, expect, it, type TestContext } from 'vitest';
import { certificateFilesProblem } from '../../../src/platform/network/credential-files.js';
import { endProcess } from '../../e2e/smtp/node.js';
import { type Certificate, certificate } from '../../harness/certificates.js';
import { startAlone } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { ask, infoAt } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli } from '../cli/run-cli.js';

const WAIT_MS = 40_000;
const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

/** A folder whose files are replaced through a symbolic link, as in a Kubernetes volume. */
class Volume {
  readonly cert: string;
  readonly key: string;
  readonly #path: string;
  #version = 0;

  constructor(name: string, initial: Certificate) {
    this.#path = join(directory, `${name}-volume`);
    this.cert = join(this.#path, 'cert');
    this.key = join(this.#path, 'key');
    this.replace(initial);
  }

  replace({ cert, key }: Certificate): void {
    const next = `${this.#path}-${this.#version++}`;
    mkdirSync(next);
    writeFileSync(join(next, 'cert'), readFileSync(cert));
    writeFileSync(join(next, 'key'), readFileSync(key));
    symlinkSync(next, `${next}.link`);
    renameSync(`${next}.link`, this.#path);
  }
}

const first = certificate(directory, 'first');
const second = certificate(directory, 'second');

async function startStore(
  name: string,
  context: TestContext,
  initial = first,
  more: string[] = [],
) {
  const volume = new Volume(`${name}-store`, initial);
  const tlsPort = await freePort();
  const daemon = await startAlone(join(directory, name), [
    `-tls-port=${tlsPort}`,
    `-tls-cert-file=${volume.cert}`,
    `-tls-key-file=${volume.key}`,
    `-tls-ca-cert-file=${first.cert}`,
    ...more,
  ]);
  context.onTestFinished(async () => void (await daemon.kill()));
  const doctor = async () => (await cli(['-p', String(daemon.port), '--json', 'doctor'])).out;
  const presented = () =>
    new Promise<unknown>((resolve, reject) => {
      const socket = connect(
        { host: '127.0.0.1', port: tlsPort, rejectUnauthorized: false },
        () => {
          resolve(socket.getPeerCertificate().subject.CN);
          socket.destroy();
        },
      ).on('error', reject);
    });
  return {
    daemon,
    volume,
    tlsPort,
    presented,
    presents: (subject: string) =>
      eventually(subject, async () => (await presented()) === subject, WAIT_MS),
    reports: (text: string) =>
      eventually(text, async () => (await doctor()).includes(text), WAIT_MS),
    clears: (text: string) =>
      eventually(`no ${text}`, async () => !(await doctor()).includes(text), WAIT_MS),
  };
}

async function scrape(port: number): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
}

describe.concurrent('the reload status', { timeout: 120_000 }, () => {
  it('of a store node lists failures and each kind of unapplied setting', async (context) => {
    const file = join(directory, 'atlasd.yaml');
    const secret = join(directory, 'secret');
    const port = await freePort();
    writeFileSync(file, 'atlas: { maxmemory: 100mb }');
    writeFileSync(secret, 'a'.repeat(32));
    const { daemon, reports, clears } = await startStore('status', context, first, [
      `-config=${file}`,
      `-cluster-secret-file=${secret}`,
      `-metrics-port=127.0.0.1:${port}`,
    ]);
    writeFileSync(file, 'misspelt: 1');
    process.kill(daemon.pid, 'SIGHUP');
    await reports('its last reload failed');
    expect(await scrape(port)).toMatch(/^helios_config_last_reload_successful\S* 0/m);
    writeFileSync(file, 'atlas: { maxmemory: 100mb, sentinel_port: 1 }');
    process.kill(daemon.pid, 'SIGHUP');
    await reports('need a restart: atlas.sentinel_port');
    await clears('reload failed');
    writeFileSync(secret, 'b'.repeat(32));
    await reports(`not loaded: ${secret}`);
    await ask(daemon.port, 'CONFIG SET maxmemory 200mb');
    await reports('differ from its configuration: maxmemory');
    expect(await scrape(port)).toMatch(/^helios_config_unapplied_settings\S* 3/m);
  });

  it('names the settings of an edited file until it is reloaded', async (context) => {
    const file = join(directory, 'edited.yaml');
    writeFileSync(file, 'atlas: { maxmemory_policy: allkeys-lru, maxclients: 90 }');
    const { daemon, reports, clears } = await startStore('edited', context, first, [
      `-config=${file}`,
    ]);
    writeFileSync(file, 'atlas: { maxmemory_policy: noeviction, maxclients: 90 }');
    await reports('not loaded: atlas.maxmemory_policy"');
    writeFileSync(file, 'atlas: {');
    await reports(`not loaded: ${file}`);
    writeFileSync(file, '# A comment\natlas: { maxmemory_policy: allkeys-lru, maxclients: 90 }');
    await clears('not loaded');
    writeFileSync(file, 'atlas: { maxmemory_policy: noeviction, maxclients: 90 }');
    await reports('not loaded');
    process.kill(daemon.pid, 'SIGHUP');
    await clears('not loaded');
    await clears('differ from');
  });

  it('names the settings of the file that a flag or CONFIG SET overrides', async (context) => {
    const file = join(directory, 'overridden.yaml');
    const settings = 'maxmemory_policy: noeviction, maxmemory: 1gb, maxclients: 90, timeout: 60';
    writeFileSync(file, `atlas: { ${settings} }`);
    const flags = ['-maxmemory-policy=allkeys-lru', '-maxmemory=1024mb', '-timeout=70'];
    const { daemon } = await startStore('overridden', context, first, [
      `-config=${file}`,
      ...flags,
    ]);
    const overridden = async () => (await infoAt(daemon.port)).config_overridden!.split(',').sort();
    await expect.poll(overridden, { timeout: WAIT_MS }).toEqual(['maxmemory-policy']);
    await ask(daemon.port, 'CONFIG SET maxclients 80');
    expect(await overridden()).toEqual(['maxclients', 'maxmemory-policy']);
  });

  it('shows a mismatched key, which a store node does not load', async (context) => {
    const store = await startStore('mismatch', context);
    store.volume.replace({ cert: second.cert, key: first.key });
    await store.reports('does not match');
    expect(await store.presented()).toBe('first');
    store.volume.replace(second);
    await store.presents('second');
    await store.clears('reload failed');
  });

  it('clears when a postdated certificate becomes valid', async (context) => {
    const early = certificate(directory, 'early', null, 30, Date.now() + 3_600_000);
    const store = await startStore('postdated', context, early);
    await store.daemon.prints('is not valid before');
    const validFrom = Math.ceil(Date.now() / 1_000) * 1_000 + 8_000;
    store.volume.replace(certificate(directory, 'later', null, 30, validFrom));
    process.kill(store.daemon.pid, 'SIGHUP');
    await store.daemon.prints('Configuration reload failed');
    await store.presents('later');
    expect(Date.now()).toBeGreaterThanOrEqual(validFrom);
    await store.clears('reload failed');
  });

  it.for([
    ['smtp', '-smtp-port=0'],
    ['proxy', '-smtp-port=0'],
    ['policy', '-policy-listen=127.0.0.1:0'],
  ] as const)(
    'of helios-%s reaches doctor with a renewed certificate',
    async ([name, listen], context) => {
      const { tlsPort, reports, clears } = await startStore(name, context);
      // The store does not trust this certificate.
      const volume = new Volume(name, second);
      const tls = { ca: first.cert, cert: volume.cert, key: volume.key };
      const store = { url: `valkeys://127.0.0.1:${tlsPort}`, tls };
      const file = join(directory, `${name}.yaml`);
      const port = await freePort();
      writeFileSync(file, JSON.stringify({ store }));
      const child = spawn(`bin/helios-${name}`, [
        `-config=${file}`,
        `-metrics-port=${port}`,
        listen,
      ]);
      context.onTestFinished(() => endProcess(child, 'SIGKILL'));
      let log = '';
      child.stdout.on('data', (text) => {
        log += String(text);
      });
      await eventually('the start', () => log.includes('Ready'), WAIT_MS);
      expect(log).not.toContain('Store connected');
      // An invalid configuration file must not hold up the renewal.
      writeFileSync(file, 'misspelt: 1');
      child.kill('SIGHUP');
      volume.replace(first);
      await reports('its last reload failed');
      expect(await scrape(port)).toMatch(/^helios_config_last_reload_successful\S* 0/m);
      writeFileSync(file, JSON.stringify({ store: { ...store, zone: 'b' } }));
      child.kill('SIGHUP');
      await reports('need a restart: store.zone');
      expect(await scrape(port)).toMatch(/^helios_config_unapplied_settings\S* 1/m);
      writeFileSync(file, JSON.stringify({ store }));
      child.kill('SIGHUP');
      await clears('need a restart');
    },
  );
});

it('rejects unusable files that OpenSSL would load', () => {
  const file = join(directory, 'unusable.pem');
  const problem = (role: string, text: string | Buffer): string | null => {
    writeFileSync(file, text);
    return certificateFilesProblem({ ...first, ca: first.cert, [role]: file }, Date.now());
  };
  const pem = readFileSync(first.cert, 'utf8');
  const otherType = generateKeyPairSync('ed25519').privateKey;
  expect(problem('key', otherType.export({ type: 'pkcs8', format: 'pem' }))).toContain(
    'does not match',
  );
  expect(problem('ca', '')).toContain('contains no certificate');
  expect(problem('ca', pem + pem.slice(0, 100))).toContain('truncated');
  expect(problem('cert', `\uFEFF${pem.replaceAll('\n', '\r\n')}`)).toBeNull();
});
