// Clients connect with TLS, with and without certificates of their own. Certificates are replaced
// while clients are connected.

import { spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { type Certificate, certificate } from '../../harness/certificates.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { atlasd, hasPrograms, run } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { runConfigure } from '../../harness/settings.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { cli as heliosCli } from '../cli/run-cli.js';

const CAN_RUN = hasPrograms('openssl', 'redis-cli');

let directory = '';
let authority: Certificate;
let server: Certificate;
let client: Certificate;
let untrusted: Certificate;
let daemon: Daemon;
let port = 0;
const open: Redis[] = [];

beforeAll(() => {
  if (!CAN_RUN) return;
  directory = temporaryDirectory();
  authority = certificate(directory, 'authority');
  server = certificate(directory, 'server', authority, 90);
  client = certificate(directory, 'client', authority);
  untrusted = certificate(directory, 'stranger');
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));
afterEach(async () => {
  for (const each of open.splice(0)) each.disconnect();
  await daemon?.kill();
  rmSync(daemon.dataDir, { recursive: true, force: true });
});

async function start(...flags: string[]): Promise<void> {
  port = await freePort();
  daemon = await startAlone(join(directory, 'data'), [
    `-tls-port=${port}`,
    `-tls-cert-file=${server.cert}`,
    `-tls-key-file=${server.key}`,
    ...flags,
  ]);
}

const pem = (file: string): string => readFileSync(file, 'utf8');

function options(own: Certificate | null = null): ConnectionOptions {
  const certificates = own === null ? {} : { cert: pem(own.cert), key: pem(own.key) };
  return { ca: pem(authority.cert), ...certificates };
}

function connect(own: Certificate | null = null, more: { password?: string } = {}): Redis {
  const connection = new Redis(`rediss://127.0.0.1:${port}`, {
    tls: options(own),
    retryStrategy: () => null,
    maxRetriesPerRequest: 0,
    ...more,
  });
  connection.on('error', () => {});
  open.push(connection);
  return connection;
}

/** Returns the common name of the certificate that the node presents. */
function presentedName(): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket: TLSSocket = connectTls({ port, host: '127.0.0.1', ...options(client) }, () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

/** Returns the first chunk of the response body. */
function overHttps(path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const at = { host: '127.0.0.1', port: httpPort(daemon), path, ca: pem(authority.cert) };
    get({ ...at, agent: false }, (response) => {
      response.setEncoding('utf8').once('data', resolve);
    }).on('error', reject);
  });
}

const redisCli = (...args: string[]) => run('redis-cli', ['-p', String(port), ...args]);

describe.skipIf(!CAN_RUN)('TLS for clients', () => {
  it('works with ioredis, redis-cli, helios-cli, HTTPS and the health check, without a plain port', async () => {
    await start('-tls-auth-clients=no', '-requirepass=pw', '-listen=127.0.0.1:0', FREE_HTTP_PORT);
    const value = 'x'.repeat(3_000_000);
    const redis = connect(null, { password: 'pw' });
    expect(await redis.set('a', value)).toBe('OK');
    expect(await redis.get('a')).toBe(value);
    const cliResult = await redisCli(
      '--tls',
      '--cacert',
      authority.cert,
      '-a',
      'pw',
      'STRLEN',
      'a',
    );
    expect(cliResult.output).toContain('3000000');
    expect(await ask(port, 'PING').catch((error: Error) => error.message)).not.toBe('PONG');
    const cli = ['-p', String(port), '--tls', '--cacert', authority.cert, '-a', 'pw'];
    const ended = await run('bin/helios-cli', [...cli, 'ttl', 'a']);
    expect(ended.output.trim()).toBe('-1');
    const address = `rediss://127.0.0.1:${port}`;
    expect((await run(process.execPath, ['dist/cli/health.js', address])).output).toBe('');
    expect(await overHttps('/healthz')).toBe('{"status":"healthy"}\n');
    expect(await redis.info('server')).toMatch(/listener0:name=tls,bind=127.0.0.1,port=\d+/);
    expect(await redis.info('server')).toMatch(/tls_certificate_days_left:89/);
  });

  it("doctor warns about a connected client's certificate until the client renews it", async () => {
    await start(`-tls-ca-cert-file=${authority.cert}`);
    const lastYear = Date.now() - 365 * 86_400_000;
    const connectWith = async (name: string, days: number, validFrom?: number): Promise<Redis> => {
      const tls = options(certificate(directory, name, authority, days, validFrom));
      const redis = new Redis({ host: '127.0.0.1', port, tls });
      open.push(redis);
      await redis.ping();
      return redis;
    };
    const warnings = async (): Promise<string[]> => {
      const { out } = await heliosCli(['--port', String(daemon.port), '--json', 'doctor']);
      return out.match(/(?<=the certificate of the client ).*? days?/g) ?? [];
    };
    await connectWith('short-lived', 1);
    await connectWith('lasting', 200);
    const leaving = await connectWith('leaving', 9.5, lastYear);
    await connectWith('app', 5.5, lastYear);
    expect(await warnings()).toEqual([
      expect.stringMatching(/CN=app.* at 127.0.0.1 expires in 5 days/),
      expect.stringMatching(/CN=leaving.* expires in 9 days/),
    ]);
    await connectWith('app', 365);
    leaving.disconnect();
    await eventually('no warning', async () => (await warnings()).length === 0);
  });

  it('SENTINEL and CLUSTER advertise the TLS port to TLS clients', async () => {
    await start('-tls-auth-clients=no', '-cluster-enabled=yes');
    const redis = connect();
    for (const question of ['SENTINEL MASTER x', 'CLUSTER NODES']) {
      const [command, ...args] = question.split(' ');
      expect(String(await redis.call(command!, ...args))).toContain(String(port));
      expect(await ask(daemon.port, question)).toContain(String(daemon.port));
    }
  });

  it('connects SMTP nodes', async () => {
    await start('-tls-auth-clients=no', '-requirepass=p@ss');
    const env = {
      VALKEY_URL: `valkeys://:p%40ss@127.0.0.1:${port}`,
      STORE_TLS_CA: authority.cert,
      SMTP_HOST: '127.0.0.1',
      SMTP_PORT: '0',
      METRICS_HOST: '127.0.0.1',
      METRICS_PORT: '0',
    };
    const node = spawn('bin/helios-smtp', [], { env: { ...process.env, ...env } });
    let output = '';
    node.stdout.on('data', (chunk) => {
      output += String(chunk);
    });
    try {
      await eventually('the store', () => /Store connected \[store valkeys:/.test(output));
      expect(output).not.toContain('p@ss');
    } finally {
      node.kill('SIGKILL');
    }
  });

  it('requires client certificates, unless they are optional or off', async () => {
    await start(`-tls-ca-cert-file=${authority.cert}`);
    expect(await connect(client).ping()).toBe('PONG');
    await expect(connect().ping()).rejects.toThrow();
    await expect(connect(untrusted).ping()).rejects.toThrow();
    expect(await ask(daemon.port, 'CONFIG SET tls-auth-clients optional')).toBe('OK');
    expect(await connect().ping()).toBe('PONG');
    expect(await connect(client).ping()).toBe('PONG');
    await expect(connect(untrusted).ping()).rejects.toThrow();
    expect(await ask(daemon.port, 'CONFIG SET tls-auth-clients no')).toBe('OK');
    expect(await connect(untrusted).ping()).toBe('PONG');
  });

  it('requires a certificate for HTTPS too, unless gateway.tls_auth_clients relaxes that', async () => {
    const file = join(directory, 'gateway.yaml');
    writeFileSync(file, 'gateway: { workers_max: 10 }');
    await start(`-tls-ca-cert-file=${authority.cert}`, FREE_HTTP_PORT, `-config=${file}`);
    await daemon.prints('Ready to accept connections');
    await expect(overHttps('/healthz')).rejects.toThrow();
    writeFileSync(file, 'gateway: { tls_auth_clients: no }');
    process.kill(daemon.pid, 'SIGHUP');
    expect(await eventually('HTTPS', () => overHttps('/healthz'))).toContain('healthy');
    await expect(connect().ping()).rejects.toThrow();
    expect(runConfigure(['-gateway-tls-auth-clients=yes']).err).toContain('need TLS and a CA');
  });

  it('helios-cli names the TLS flag that is missing or wrong', async () => {
    await start(`-tls-ca-cert-file=${authority.cert}`);
    const trusting = ['--tls', '--cacert', authority.cert];
    for (const [at, flags, advice] of [
      [port, [], 'needs --tls'],
      [port, ['--tls'], '--cacert'],
      [port, trusting, '--cert and --key'],
      [port, [...trusting, '--cert', untrusted.cert, '--key', untrusted.key], 'another CA'],
      [daemon.port, trusting, 'its TLS port'],
    ] as const) {
      expect((await heliosCli(['-p', String(at), ...flags, 'status'])).error).toContain(advice);
    }
  });

  it('reloads the certificate on SIGHUP and CONFIG SET, unless the new one is invalid', async () => {
    await start('-tls-auth-clients=no');
    const redis = connect();
    expect(await presentedName()).toBe('server');
    const next = certificate(directory, 'next', authority);
    const files = `tls-cert-file ${next.cert} tls-key-file ${next.key}`;
    expect(await ask(daemon.port, `CONFIG SET ${files}`)).toBe('OK');
    expect(await presentedName()).toBe('next');
    for (const [change, why] of [
      [`tls-cert-file ${server.cert}`, /key values mismatch/],
      [`tls-cert-file ${directory}/none`, /cannot read .*none \(ENOENT\)/],
      [`tls-ca-cert-file ${directory}/none timeout 7`, /cannot read/],
    ] as const) {
      expect(await ask(daemon.port, `CONFIG SET ${change}`)).toMatch(why);
      expect(await presentedName()).toBe('next');
    }
    expect(await redis.config('GET', 'timeout')).toEqual(['timeout', '0']);
    const renewed = certificate(directory, 'renewed', authority);
    writeFileSync(next.cert, pem(renewed.cert));
    process.kill(daemon.pid, 'SIGHUP');
    await daemon.prints('does not match the certificate');
    expect(await presentedName()).toBe('next');
    writeFileSync(next.key, pem(renewed.key));
    process.kill(daemon.pid, 'SIGHUP');
    await eventually('the renewed certificate', async () => (await presentedName()) === 'renewed');
    expect(await redis.ping()).toBe('PONG');
  });
});

describe('the configuration of TLS', () => {
  it('is checked before anything starts', async () => {
    const flags = ['-tls-port=6380', '-data-dir=/nowhere'];
    const { err, code } = runConfigure(flags);
    expect(err).toMatch(/-tls-port: TLS needs a certificate; expected atlas.tls_cert_file/);
    expect(err).toMatch(/clients need a certificate; expected the CA/);
    expect(code).toBe(2);
    const absent = ['-tls-auth-clients=no', '-tls-cert-file=/none', '-tls-key-file=/none'];
    const missing = await atlasd([...flags, ...absent]);
    expect(missing.output).toMatch(/cannot read \/none \(ENOENT\); expected a PEM file/);
    expect(missing.code).toBe(2);
  });
});
