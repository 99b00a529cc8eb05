// Configuration reload at run time, by SIGHUP and over HTTP.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, type HttpAnswer, http } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

const directory = temporaryDirectory();
const file = join(directory, 'node.yaml');

function writeConfig(atlas: string, observability = 'log_level: info'): void {
  writeFileSync(file, `atlas: { ${atlas} }\nobservability: { ${observability} }\n`);
}

let daemon: Daemon;
beforeAll(async () => {
  writeConfig('write_timeout: 5s');
  const flags = [`-config=${file}`, FREE_HTTP_PORT];
  daemon = await startAlone(join(directory, 'node-1'), flags);
});
afterAll(async () => {
  await daemon.end('SIGTERM');
  rmSync(directory, { recursive: true });
});

function setting(name: string): Promise<string> {
  return ask(daemon.port, `CONFIG GET ${name}`);
}

function reload(): Promise<HttpAnswer> {
  return http(daemon, 'POST', '/admin/config/reload');
}

it('SIGHUP changes the log level and the election timeout', async () => {
  writeConfig('raft: { election_timeout: 1s }, write_timeout: 5s', 'log_level: debug');
  process.kill(daemon.pid, 'SIGHUP');
  await daemon.prints('Configuration reloaded');
  expect(await setting('loglevel')).toContain('debug');
  expect(await setting('raft-election-timeout')).toContain('1000');
});

it('an HTTP reload reports which settings changed and which need a restart', async () => {
  const same = 'raft: { election_timeout: 1s }';
  const others = 'write_timeout: 7s, log_segment_size: 32mb, maxmemory: 100mb';
  writeConfig(`${same}, ${others}`, 'log_level: debug');
  expect(await reload()).toEqual({
    status: 200,
    body: {
      // maxmemory is a cluster-wide setting, but this node is the only member.
      changed: ['atlas.write_timeout', 'atlas.maxmemory'],
      kept: [{ setting: 'atlas.log_segment_size', needs: 'a restart of this node' }],
    },
  });
  expect(await setting('helios-write-timeout-ms')).toContain('7000');
  await eventually('it is written', async () => (await setting('maxmemory')).includes('104857600'));
});

it('an invalid configuration changes nothing', async () => {
  writeConfig('write_timeout: 9s, raft: { election_timeout: 1ms }');
  const { status, body } = await reload();
  expect(status).toBe(409);
  expect((body as { error: string }).error).toMatch(/^nothing was changed: .*election_timeout/);
  expect(await setting('helios-write-timeout-ms')).toContain('7000');
  const { body: log } = await eventually('it is in the audit log', async () => {
    const answer = await http(daemon, 'GET', '/admin/audit?count=1');
    return JSON.stringify(answer.body).includes('election_timeout') && answer;
  });
  expect(log).toMatchObject({ actions: [{ action: 'reload of the configuration' }] });
});
