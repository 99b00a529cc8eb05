// Deployment directories in the layout of 0.5.0, which has everything that later versions dropped.

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readNodeFolders } from '../../../../src/deploy/files/node-folder.js';
import { textIn } from '../../../../src/deploy/hosts/protocol.js';
import { DeploymentDirectory } from '../../../../src/deploy/init/directory.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { cli } from '../run-cli.js';

const HOSTS = { 'node-1': 'a.test', 'node-2': 'ann@b.test', 'mail-1': 'm.test' };
const UNIT = 'node-1/systemd/helios-atlasd.service';
const DROP_IN = 'node-1/systemd/helios-.service.d/common.conf';
const OLD_SCRIPT = 'ssh "$host" ./install.sh\n';

let directory: string;

const init = (line: string) => cli(['init', ...line.split(' '), `--dir=${directory}`]);
const has = (name: string): boolean => existsSync(join(directory, name));
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');

function write(name: string, text: string): void {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), text);
}

beforeEach(async () => {
  directory = join(temporaryDirectory(), 'site');
  expect((await init('a.test b.test c.test --mail m.test')).code).toBe(0);
  // Deleting its folder retired a node.
  for (const name of ['hosts.yaml', 'private/nodes.json', 'node-3'])
    rmSync(join(directory, name), { recursive: true });
  for (const [id, host] of Object.entries(HOSTS)) write(`${id}/host`, `${host}\n`);
  write(UNIT, read(UNIT).replace('User=helios', ''));
  write(DROP_IN, '[Service]\nUser=helios\n');
  write('deploy.sh', OLD_SCRIPT);
});

it('migrates with the first change, and keeps the edits', async () => {
  const config = 'node-1/etc/atlasd.yaml';
  write(config, read(config).replace('b.test:7000', 'b.private:7000'));
  expect((await init('add d.test')).code).toBe(0);
  const inventory = parse(read('hosts.yaml'));
  expect(Object.keys(inventory).sort()).toEqual(['mail-1', 'node-1', 'node-2', 'node-4']);
  expect(inventory['node-2'].ssh).toBe('ann@b.test');
  expect(read(config)).toMatch(/b\.private:7000.*d\.test:7000/s);
  expect(read('mail-1/etc/store.url')).toContain('d.test:6379');
  for (const unit of [UNIT, UNIT.replace('node-1', 'node-4')])
    expect(read(unit).match(/^User=helios/gm)).toHaveLength(1);
  expect([has(DROP_IN), has('node-1/host')]).toEqual([false, false]);
  expect(read('deploy.sh')).toContain('helios-cli');
  expect(read('deploy-0.5.0.sh')).toBe(OLD_SCRIPT);
});

it('reads the directory, and refuses a command, without changing a file', async () => {
  const [first, second] = readNodeFolders(new DeploymentDirectory(directory));
  expect(second).toMatchObject({ id: 'node-2', login: 'ann@b.test', shard: 1 });
  expect(textIn(first!.files, '/etc/systemd/system/helios-atlasd.service')).toContain(
    'User=helios',
  );
  expect(Object.keys(first!.files).join()).not.toContain('common.conf');
  expect((await init('remove nobody')).code).toBe(1);
  expect([has('hosts.yaml'), has(DROP_IN), read('deploy.sh')]).toEqual([false, true, OLD_SCRIPT]);
});
