// Rebuilds V8's code cache after running a node briefly. V8 compiles functions lazily, so this adds
// the start-up code to the cache and saves a sixth of each start's CPU time. On failure, the
// existing cache is kept.

import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { built, program, storeCode } from '../bin/built.mjs';

const MS_MAX = 10_000;
const COMMANDS = ['RAFT.READY', 'SET a 1', 'GET a', 'INFO', 'CONFIG GET maxmemory', 'PING'];

const directory = mkdtempSync(join(tmpdir(), 'helios-build-'));
let other = null;
process.on('exit', () => {
  process.exitCode = 0;
  other?.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true, maxRetries: 9 });
});
setTimeout(() => process.exit(), MS_MAX);

async function freePort() {
  const server = createServer();
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address();
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** Sends an inline command and returns the raw reply. */
function ask(port, line) {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(`${line}\r\n`));
    socket.on('error', reject);
    socket.on('data', (bytes) => {
      resolve(String(bytes));
      socket.destroy();
    });
  });
}

const [port, ...ports] = [await freePort(), await freePort(), await freePort(), await freePort()];
const peers = `-raft-peers=one:127.0.0.1:${ports[0]},two:127.0.0.1:${ports[1]}`;
const flagsOf = (id, at, raftPort) => [
  `-data-dir=${directory}/${id}`,
  `-log-file=${directory}/${id}.log`,
  '-disk-reserve=0',
  `-listen=127.0.0.1:${at}`,
  '-raft=true',
  `-raft-node-id=${id}`,
  peers,
  `-raft-addr=127.0.0.1:${raftPort}`,
];
const file = fileURLToPath(new URL('../bin/helios-atlasd', import.meta.url));
const env = { PATH: process.env.PATH };
other = spawn(file, flagsOf('two', ports[2], ports[1]), { env, stdio: 'ignore' });
const { configure, main } = program('atlasd');
const { config } = configure({ argv: flagsOf('one', port, ports[0]), env: {} }, {});
await main(config);
while (!(await ask(port, 'RAFT.READY')).startsWith('+OK')) {
  await new Promise((resolve) => setTimeout(resolve, 50));
}
for (const command of COMMANDS) await ask(port, command);
// A running node changes V8's flags, and V8 accepts a cache only with the flags that made it.
const { systemProcess } = await built('platform/process.js');
systemProcess.limitHeapGrowth(false);
storeCode();
process.exit();
