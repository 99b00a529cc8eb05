// Which changes of the peer list need a restart.

import { rmSync, writeFileSync } from 'node:fs';
import { afterAll, expect, it } from 'vitest';
import { loadConfig } from '../../../../src/store/settings/load.js';
import { reloadConfig } from '../../../../src/store/settings/reload.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

function writePeers(others: string): string {
  const file = `${directory}/atlasd.yaml`;
  const raft = `{ enabled: true, node_id: a, peers: [a:127.0.0.1:7000, ${others}] }`;
  writeFileSync(file, `atlas: { listen: "127.0.0.1:6379", raft: ${raft} }`);
  return file;
}

it.each([
  ['follows the members', 'c:127.0.0.1:7002', ['c', 'a'], []],
  ['differs from the members', 'c:127.0.0.1:7002', ['a', 'b'], ['atlas.raft.peers']],
  ['moves a member', 'b:127.0.0.1:7002', ['a', 'b'], ['atlas.raft.peers']],
])('a reloaded peer list that %s', (_, others, members, needsRestart) => {
  const command = loadConfig({ argv: [`-config=${writePeers('b:127.0.0.1:7001')}`], env: {} });
  if (command.do !== 'run') throw new Error('expected a configuration');
  writePeers(others);
  const context = { members, isRevoked: () => false };
  const { kept } = reloadConfig(command.config, context);
  expect(kept.map(({ setting }) => setting)).toEqual(needsRestart);
});
