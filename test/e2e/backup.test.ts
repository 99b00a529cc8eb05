// Copies a running member's data directory as docs/operate/backup.md describes, and restores the
// copy to three new nodes that have no peer list.

import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../harness/cluster.js';
import { Daemon } from '../harness/daemon.js';
import { digestsOfOneIndex } from '../harness/digests.js';
import { blockWith } from '../harness/manual.js';
import { waitForVoters } from '../harness/membership.js';
import { freePorts } from '../harness/ports.js';
import { run } from '../harness/programs.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';
import { eventually } from '../harness/waiting.js';
import { cli } from '../integration/cli/run-cli.js';
import { Load, strictClient, verifyWrites, type WriteTally } from '../integration/cluster/load.js';

let original: Cluster;
let restored: Daemon[] = [];
afterEach(async () => {
  await Promise.all(restored.map((daemon) => daemon.kill()));
  restored = [];
  await original?.stop();
});

function cloneTally({ counts, pushed, set, ...rest }: WriteTally): WriteTally {
  return { ...rest, counts: [...counts], pushed: new Set(pushed), set: new Map(set) };
}

const COPY = blockWith('docs/operate/backup.md', 'cp -rl').trimEnd().split('\n');
const RESTORE = ['bin/helios-cli restore --from backup-* --data-dir data/restored1'];
const START = [1, 2, 3].map(
  (node) =>
    `bin/helios-atlasd -data-dir=data/restored${node} -listen=:${6378 + node} -raft=true ` +
    `-raft-node-id=node-${node} -raft-addr=127.0.0.1:${6999 + node} &`,
);
const ADD_PEERS = [2, 3].map(
  (node) => `bin/helios-cli -p 6379 addpeer node-${node} 127.0.0.1:${6999 + node}`,
);

/** Maps each documented port to a free port, consistently across calls. */
async function withFreePorts(blocks: readonly string[][]): Promise<string[][]> {
  const documented = [
    ...new Set(
      blocks
        .flat()
        .join(' ')
        .match(/\b(?:63|70)\d\d\b/g),
    ),
  ];
  const ports = await freePorts(documented.length);
  const replaced = (port: string): string => String(ports[documented.indexOf(port)]);
  return blocks.map((block) => block.map((line) => line.replace(/\b(?:63|70)\d\d\b/g, replaced)));
}

/** Runs the lines of a block in `directory`. Lines that end with & start a background daemon. */
async function runBlock(lines: readonly string[], directory: string): Promise<string> {
  let output = '';
  for (const line of lines) {
    const inDirectory = (command: string): string[] => ['-c', `cd ${directory} && ${command}`];
    if (line.endsWith('&')) {
      const port = Number(/-listen=:(\d+)/.exec(line)![1]);
      const id = /-raft-node-id=(\S+)/.exec(line)![1]!;
      const place = { id, port, raftPort: 0, dataDir: join(directory, `restored-${id}`) };
      const command = ['sh', ...inDirectory(`exec ${line.slice(0, -1)}`)];
      restored.push(new Daemon(place, [], { command }));
      restored.at(-1)!.launch();
      continue;
    }
    const result = await run('sh', inDirectory(line), { msMax: 60_000 });
    expect(result.code, `${line}\n${result.output}`).toBe(0);
    output += result.output;
  }
  return output;
}

it('restores a copy taken while a follower writes its log and snapshot', async () => {
  original = await Cluster.start(3, [
    '-snapshot-min-interval=100ms',
    '-snapshot-interval-cmds=100',
  ]);
  const directory = original.directory;
  symlinkSync(join(REPOSITORY, 'bin'), join(directory, 'bin'));
  const [follower] = original.others(await original.leader()) as [Daemon];
  await run('mkdir', [join(directory, 'data')]);
  symlinkSync(follower.dataDir, join(directory, 'data/node2'));
  const client = strictClient(follower.port);
  const sha = String(await client.script('LOAD', "return redis.call('get', KEYS[1])"));
  await client.set('before', 'the copy');
  await client.acl('SETUSER', 'ann', 'on', '>pw', '~a*', '+get');
  const users = await client.acl('LIST');
  const load = new Load([follower.port], 3);
  await eventually('200 writes', () => load.acknowledged > 200);
  await eventually('BGSAVE', async () => (await client.bgsave()).startsWith('Back'));
  const [start, addPeers] = await withFreePorts([START, ADD_PEERS]);
  const before = cloneTally(load.tally);
  await runBlock(COPY, directory);
  const after = await load.stop();
  client.disconnect();
  await original.killAll();

  expect(await runBlock(RESTORE, directory)).toMatch(/^Restored \d+ keys at index \d+ from backup/);
  await runBlock(start!, directory);
  await Promise.all(restored.map((daemon) => daemon.prints('Ready to accept connections')));
  await runBlock(addPeers!, directory);
  await waitForVoters(restored[0]!, 3);
  const digests = await digestsOfOneIndex(
    restored.map(({ port }) => ({ host: '127.0.0.1', port })),
  );
  expect(new Set(digests).size).toBe(1);
  expect(await ask(restored[2]!.port, `EVALSHA ${sha} 1 before`)).toBe('the copy');
  expect(await ask(restored[2]!.port, 'ACL LIST')).toBe(String(users));
  expect((await verifyWrites(restored[1]!.port, before)).lost).toEqual([]);
  expect((await verifyWrites(restored[1]!.port, after)).doubled).toEqual([]);
  expect(restored.flatMap((daemon) => daemon.errorLines)).toEqual([]);
});

it('gives a restored cluster the passwords of its ACL file, not the revoked ones', async () => {
  original = await Cluster.start(1);
  const [source] = original.daemons as [Daemon];
  await ask(source.port, 'ACL SETUSER ann on >revoked +@all');
  await original.killAll();
  const aclFile = join(original.directory, 'users.acl');
  writeFileSync(aclFile, 'user ann on >current +@all\n');
  const peers = [1, 2];
  const cluster = await Cluster.prepare([peers, peers], [`-aclfile=${aclFile}`]);
  onTestFinished(() => cluster.stop());
  const [first, second] = cluster.daemons as [Daemon, Daemon];
  expect((await cli(['restore', '--from', source.dataDir, '--data-dir', first.dataDir])).code).toBe(
    0,
  );
  first.launch();
  await first.prints('Configured users applied');
  await second.start();
  await eventually(
    'the new password',
    async () => (await ask(second.port, 'AUTH ann current')) === 'OK',
  );
  expect(await ask(second.port, 'AUTH ann revoked')).toContain('WRONGPASS');
});
