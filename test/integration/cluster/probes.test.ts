// All four daemons serve /livez and /readyz alike, keep the released meaning of /healthz, and
// handle SIGHUP and SIGTERM.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { endProcess } from '../../e2e/smtp/node.js';
import { Cluster } from '../../harness/cluster.js';
import { END_WITH_PARENT } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../../harness/http-api.js';
import { freePort } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { eventually } from '../../harness/waiting.js';

interface MailDaemon {
  readonly child: ChildProcess;
  readonly port: number;
  output: string;
}

let cluster: Cluster;
let storePorts: readonly number[];
const mail: MailDaemon[] = [];

async function startMail(name: string, listen: string): Promise<void> {
  const port = await freePort();
  const store = `--valkey-url=valkey://127.0.0.1:${cluster.daemons[0]!.port}`;
  const child = spawn(join(REPOSITORY, 'bin', name), [store, listen, `--metrics-port=${port}`], {
    env: { ...process.env, NODE_OPTIONS: END_WITH_PARENT },
  });
  const daemon = { child, port, output: '' };
  child.stdout.on('data', (chunk) => {
    daemon.output += chunk;
  });
  mail.push(daemon);
  await eventually(`${name} has started`, () => daemon.output.includes('Ready'));
}

async function statusOf(port: number, path: string, method = 'GET'): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`, { method });
  await response.arrayBuffer();
  return response.status;
}

async function probesAnswer(port: number, readyz: number, healthz: number): Promise<void> {
  await eventually(
    `port ${port} answers /readyz with ${readyz}, /healthz with ${healthz}`,
    async () =>
      (await statusOf(port, '/readyz')) === readyz &&
      (await statusOf(port, '/healthz')) === healthz,
  );
  expect(await statusOf(port, '/livez')).toBe(200);
  expect(await statusOf(port, '/livez', 'HEAD')).toBe(200);
}

beforeAll(async () => {
  const metricsPort = await freePort();
  const http = [FREE_HTTP_PORT, `-metrics-port=127.0.0.1:${metricsPort}`];
  cluster = await Cluster.prepare(
    [
      [1, 2],
      [1, 2],
    ],
    (node) => (node === 0 ? http : []),
  );
  await Promise.all(cluster.daemons.map((daemon) => daemon.start()));
  storePorts = [metricsPort, httpPort(cluster.daemons[0]!)];
  await startMail('helios-smtp', '--smtp-port=0');
  await startMail('helios-proxy', '--smtp-port=0');
  await startMail('helios-policy', '--policy-listen=127.0.0.1:0');
});

afterAll(async () => {
  await Promise.all(mail.map(({ child }) => endProcess(child, 'SIGKILL')));
  await cluster.stop();
});

it('every daemon is live and ready while the store has a quorum', async () => {
  for (const port of storePorts) await probesAnswer(port, 200, 200);
  for (const { port } of mail) await probesAnswer(port, 200, 200);
});

it("the proxy and the policy server answer HAProxy's OPTIONS check", async () => {
  for (const { port } of mail.slice(1))
    expect(await statusOf(port, '/healthz', 'OPTIONS')).toBe(200);
});

it('the mail daemons reload on SIGHUP', async () => {
  for (const daemon of mail) {
    daemon.child.kill('SIGHUP');
    await eventually('the reload is logged', () => daemon.output.includes(' reloaded'));
  }
});

it('without a quorum the store is live, but neither ready nor healthy', async () => {
  await cluster.daemons[1]!.kill();
  for (const port of storePorts) await probesAnswer(port, 503, 503);
});

it('without the store the mail daemons are live and healthy, but not ready', async () => {
  await cluster.daemons[0]!.kill();
  for (const { port } of mail) await probesAnswer(port, 503, 200);
});

it('the mail daemons exit with code 0 on SIGTERM', async () => {
  await Promise.all(mail.map(({ child }) => endProcess(child, 'SIGTERM')));
  expect(mail.map(({ child }) => child.exitCode)).toEqual([0, 0, 0]);
});
