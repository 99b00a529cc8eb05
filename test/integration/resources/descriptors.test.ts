// With more connections than file descriptors, each daemon refuses the surplus and keeps a reserve.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { certificate } from '../../harness/certificates.js';
import { Cluster } from '../../harness/cluster.js';
import { ATLASD, type Daemon } from '../../harness/daemon.js';
import { IdleConnections } from '../../harness/idle-connections.js';
import { freePorts } from '../../harness/ports.js';
import { run } from '../../harness/programs.js';
import { REPOSITORY } from '../../harness/repository.js';
import { infoAt, RespClient } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { startMailProgram } from './mail-program.js';

const LIMIT = 200;
const UNDER_LIMIT = ['-c', `ulimit -n ${LIMIT} && exec "$@"`, 'sh'];

/** Leaks connections until the test ends. Resolves with what the refused ones received. */
async function exhaust(pid: number, port: number): Promise<string> {
  const leak = new IdleConnections();
  onTestFinished(() => leak.close());
  await leak.open('127.0.0.1', port, LIMIT + 50);
  await eventually('the surplus is refused', () => leak.refusals.length >= LIMIT / 2);
  expect(readdirSync(`/proc/${pid}/fd`).length).toBeLessThan(LIMIT - 20);
  return leak.refusals.join('');
}

describe.skipIf(!existsSync('/proc/self/fd'))('under a low limit of open files', () => {
  let cluster: Cluster;
  let store: Daemon;
  let ports: Record<'RESP' | 'HTTP' | 'gRPC' | 'Raft', number>;

  beforeAll(async () => {
    const [HTTP, gRPC] = (await freePorts(2)) as [number, number];
    const flags = [`-gateway-listen=127.0.0.1:${HTTP}`, `-grpc-addr=127.0.0.1:${gRPC}`];
    cluster = await Cluster.prepare([[1]], flags, { command: ['sh', ...UNDER_LIMIT, ATLASD] });
    store = await cluster.startAll();
    ports = { RESP: store.port, HTTP, gRPC, Raft: store.raftPort };
  });
  afterAll(() => cluster.stop());

  async function awaitRelease(): Promise<void> {
    await eventually('the descriptors are released', async () => {
      return Number((await infoAt(store.port, 'clients')).client_descriptors) < 3;
    });
  }

  it.each(['RESP', 'HTTP', 'gRPC', 'Raft'] as const)(
    'the store takes a snapshot during a leak on its %s port',
    async (name) => {
      await awaitRelease();
      const client = await RespClient.connect('127.0.0.1', store.port, 20_000);
      onTestFinished(() => client.close());
      await exhaust(store.pid, ports[name]);
      expect(await client.call(['SET', 'port', name])).toBe('OK');
      expect(await client.call(['SAVE'])).toBe('OK');
    },
  );

  it('TLS connections that stay silent on the Raft port leave the reserve to the log', async () => {
    await awaitRelease();
    const client = await RespClient.connect('127.0.0.1', store.port, 20_000);
    onTestFinished(() => client.close());
    await exhaust(store.pid, ports.RESP);
    const { cert, key } = certificate(cluster.directory, 'monitor');
    const leak = new IdleConnections();
    onTestFinished(() => leak.close());
    const tls = { cert: readFileSync(cert), key: readFileSync(key) };
    await leak.open('127.0.0.1', ports.Raft, LIMIT / 2, tls);
    expect(await client.call(['SET', 'port', 'TLS'])).toBe('OK');
    expect(await client.call(['SAVE'])).toBe('OK');
  });

  it.each([
    ['RESP', /max number of clients/],
    ['HTTP', /PROBLEM .* file descriptors/],
  ] as const)('doctor reports a leak on the %s port', async (name, finding) => {
    await awaitRelease();
    await exhaust(store.pid, ports[name]);
    const { output } = await run(join(REPOSITORY, 'bin/helios-cli'), [
      '-p',
      String(store.port),
      'doctor',
    ]);
    expect(output).toMatch(finding);
  });

  it.each([
    [
      'helios-smtp',
      ['--smtp-host=127.0.0.1', '--smtp-port=PORT', '--next-hop-host=127.0.0.1'],
      /421 4\.3\.2 Too many/,
    ],
    ['helios-proxy', ['--smtp-host=127.0.0.1', '--smtp-port=PORT'], /421 4\.3\.2 Too many/],
    ['helios-policy', ['--policy-listen=127.0.0.1:PORT'], /^$/],
  ])('%s refuses surplus clients', async (program, flags, refusal) => {
    await awaitRelease();
    const { pid, port } = await startMailProgram(program, flags, store, ['sh', ...UNDER_LIMIT]);
    expect(await exhaust(pid, port)).toMatch(refusal);
  });
});
