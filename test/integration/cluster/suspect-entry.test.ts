// A node names the log entry on which it hangs or is killed.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startAlone } from '../../harness/daemon.js';
import { FAULT_DAEMON } from '../../harness/faults.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const SLOW_ENTRY = 'A log entry is taking long to apply';
const SUSPECT = 'The previous run ended while it applied a log entry';

test('a hang names its entry, and so does the start after a second kill', async () => {
  const directory = temporaryDirectory();
  let node = await startAlone(join(directory, 'data'), [], { command: FAULT_DAEMON });
  onTestFinished(async () => {
    await node.kill();
    rmSync(directory, { recursive: true });
  });
  const restartUntil = async (text: string): Promise<void> => {
    await node.kill();
    node.launch();
    await node.prints(text);
  };
  await ask(node.port, 'SET before 1');
  await restartUntil('Ready to accept');
  await restartUntil('Ready to accept');
  expect(node.output).not.toContain(SUSPECT);

  ask(node.port, 'SORT hang').catch(() => {});
  await node.prints(SLOW_ENTRY);
  const [, entry] = /\[entry (\d+:\w{8}) command "SORT hang"/.exec(node.output)!;
  await restartUntil(SLOW_ENTRY);
  await restartUntil(SUSPECT);
  expect(node.output).toContain(`[entry ${entry} commands "SORT hang"`);
  expect(node.output).toContain(`-skip-entry=${entry}`);

  await node.kill();
  node = node.with(`-skip-entry=${entry}`);
  await restartUntil('Ready to accept');
  expect(await ask(node.port, 'GET before')).toBe('1');
}, 120_000);
