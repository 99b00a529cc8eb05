// Opens stable stores in a separate process, since LevelDB is native code and can end it. Reads one
// directory per line from standard input, and answers each with a line of JSON: the state found, or
// the code of the error. Uses dist/.

import { createInterface } from 'node:readline';
import { systemDisk } from '../../../dist/platform/files/disk.js';
import { systemClock } from '../../../dist/platform/time/clock.js';
import { openLevel } from '../../../dist/store/platform/key-value.js';
import { openStableStore } from '../../../dist/store/storage/stable-store.js';

async function open(directory) {
  try {
    const store = await openStableStore({
      directory,
      disk: systemDisk,
      clock: systemClock,
      openKeyValue: openLevel,
      notice: () => {},
    });
    const { hardState } = await store.load();
    await store.close();
    return hardState;
  } catch (error) {
    return { code: error.code ?? 'none', message: String(error.stack) };
  }
}

for await (const directory of createInterface({ input: process.stdin })) {
  process.stdout.write(`${JSON.stringify(await open(directory))}\n`);
}
