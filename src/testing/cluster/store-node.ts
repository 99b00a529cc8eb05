// The entry point of a store node in a test cluster: helios-atlasd with a cluster clock that
// advance() can step. The released program has no setting or command for that.

import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import type * as Atlasd from '../../programs/atlasd/program.js';
import { OFFSET_FILE_VARIABLE, offsetClock } from './clock-offset.js';
import { loadProgram, programInput } from './node-program.js';
import { HOLD_FILE_VARIABLE } from './protocol.js';

const HOLD_POLL_MS = 10;

const { configure, main, systemPlatform, validateUsers } =
  await loadProgram<typeof Atlasd>('atlasd');
const { config, exitCode } = configure(programInput, programInput, validateUsers);
if (config === null) {
  process.exitCode = exitCode;
} else {
  while (existsSync(process.env[HOLD_FILE_VARIABLE]!)) await pause(HOLD_POLL_MS);
  const clusterClock = offsetClock(systemPlatform.clock, process.env[OFFSET_FILE_VARIABLE]!);
  await main(config, { ...systemPlatform, clusterClock });
}
