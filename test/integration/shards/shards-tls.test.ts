// With TLS enabled, helios-cli reaches every member and shard on its TLS port.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Certificate, certificate } from '../../harness/certificates.js';
import { Cluster } from '../../harness/cluster.js';
import { type Daemon, startAlone } from '../../harness/daemon.js';
import { freePorts } from '../../harness/ports.js';
import { hasPrograms } from '../../harness/programs.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { type CliOutput, cli } from '../cli/run-cli.js';

const CAN_RUN = hasPrograms('openssl');

let directory = '';
let authority: Certificate;
let node: Certificate;
let ports: readonly number[] = [];
let members: Cluster;
let other: Daemon;

beforeAll(async () => {
  if (!CAN_RUN) return;
  directory = temporaryDirectory();
  authority = certificate(directory, 'authority');
  node = certificate(directory, 'node', authority);
  ports = await freePorts(3);
  const flags = (at: number): string[] => [
    `-tls-port=${ports[at]}`,
    `-tls-cert-file=${node.cert}`,
    `-tls-key-file=${node.key}`,
    `-tls-ca-cert-file=${authority.cert}`,
  ];
  const both = [1, 2];
  members = await Cluster.prepare([both, both], flags);
  [other] = await Promise.all([
    startAlone(join(directory, 'other'), flags(both.length)),
    members.startAll(),
  ]);
  await members.ready();
});
afterAll(async () => {
  if (!CAN_RUN) return;
  await Promise.all([members?.stop(), other?.kill()]);
  rmSync(directory, { recursive: true });
});

/** Runs helios-cli against the first member of the first shard. */
function withTls(...args: readonly string[]): Promise<CliOutput> {
  const own = ['--tls', '--cacert', authority.cert, '--cert', node.cert, '--key', node.key];
  return cli(['-p', String(ports[0]), ...own, ...args]);
}

describe.skipIf(!CAN_RUN)('helios-cli with TLS', () => {
  it('status and listpeers show the TLS address of a member', async () => {
    const { out, code } = await withTls('--json', 'status');
    expect(code).toBe(0);
    expect(out).toContain(`127.0.0.1:${ports[1]}`);
    expect(out).not.toContain('wrong version');
    expect((await withTls('listpeers')).out).toContain(`resp=127.0.0.1:${ports[1]}`);
  });

  it('adds a shard, rebalances, and queries each shard', async () => {
    const at = `127.0.0.1:${ports[2]}`;
    expect((await withTls('shards', 'add', at)).out).toMatch(/ was added\./);
    expect((await withTls('shards', 'rebalance')).out).toBe('8,192 slots moved.');
    const listed = await withTls('shards');
    expect(listed).toMatchObject({ code: 0, error: '' });
    expect(listed.out).toContain(at);
    expect(await withTls('status')).toMatchObject({ code: 0, error: '' });
    expect((await withTls('doctor')).out).not.toMatch(
      /is unavailable|cannot be reached|wrong version/,
    );
    const backup = await withTls('backup', '--to', join(directory, 'backups'));
    expect(backup.out.match(/up to entry/g)).toHaveLength(2);
    expect((await withTls('shards', 'drain', at)).out).toBe('8,192 slots moved.');
    expect((await withTls('shards', 'remove', at)).out).toMatch(/was removed\.$/);
  });
});
