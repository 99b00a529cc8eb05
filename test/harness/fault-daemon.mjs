// helios-atlasd with a disk that can stall, fail or be full, and a clock that can be
// set. Everything else is the real program. It reads commands from the unix socket
// `DATADIR.control` (faults.ts sends them) and answers each with "done":
//   stall, flow             hold back every sync; release them
//   slow MS                 every sync takes MS milliseconds longer
//   freeze                  synchronous writes block until `DATADIR.frozen` is deleted
//   read-only               writes fail with EROFS
//   full, room              writes fail with ENOSPC; writes succeed again
//   free BYTES              the volume reports BYTES free, less later log and snapshot growth
//   fail-sync, fail-write   the next sync or write fails with an I/O error
//   fail-snapshot           the next sync of a snapshot fails with an I/O error
//   clock MS                the wall clock is MS milliseconds ahead
//   busy MS                 the main thread blocks for MS milliseconds
// `APPEND` to a key that begins with "assertion" fails an assertion, on every member alike.
// HELIOS_FAULT_PROGRAM is the directory of another build to run.

import fs, { readdirSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:net';

const root = process.env.HELIOS_FAULT_PROGRAM ?? new URL('../..', import.meta.url).pathname;
const { program } = await import(`${root}/bin/built.mjs`);
const { configure, main, systemPlatform, DiskError, AssertionError, allCommands } =
  program('atlasd');
const { disk, clock } = systemPlatform;

/** Syncs held back; null when syncs run normally. */
let stalledSyncs = null;
let slowMs = 0;
let full = false;
let isReadOnly = false;
let volumeBytes = null;
/** The operation that will fail next. */
let failingOperation = '';
let clockOffset = 0;

const COMMANDS = {
  stall: () => {
    stalledSyncs ??= [];
  },
  flow: () => {
    const waiting = stalledSyncs ?? [];
    stalledSyncs = null;
    for (const sync of waiting) sync();
  },
  slow: (ms) => {
    slowMs = Number(ms);
  },
  freeze: () => {
    const marker = `${config.dataDir}.frozen`;
    const nothing = new Int32Array(new SharedArrayBuffer(4));
    fs.writeFileSync(marker, '');
    for (const name of ['writeSync', 'writevSync']) {
      const write = fs[name];
      fs[name] = (...args) => {
        while (fs.existsSync(marker)) Atomics.wait(nothing, 0, 0, 50);
        return write(...args);
      };
    }
  },
  'read-only': () => {
    isReadOnly = true;
  },
  full: () => {
    full = true;
  },
  room: () => {
    full = false;
  },
  free: (bytes) => {
    volumeBytes = usedBytes() + Number(bytes);
  },
  'fail-sync': () => {
    failingOperation = 'fdatasync';
  },
  'fail-write': () => {
    failingOperation = 'write';
  },
  'fail-snapshot': () => {
    failingOperation = 'fdatasync of a snapshot';
  },
  clock: (ms) => {
    clockOffset = Number(ms);
  },
  busy: (ms) => {
    const nothing = new Int32Array(new SharedArrayBuffer(4));
    setImmediate(() => Atomics.wait(nothing, 0, 0, Number(ms)));
  },
};

/** The size of the log and the snapshots. */
function usedBytes() {
  const directory = `${config.dataDir}/appendonlydir`;
  const sizeOf = (name) => statSync(`${directory}/${name}`, { throwIfNoEntry: false })?.size ?? 0;
  return readdirSync(directory).reduce((sum, name) => sum + sizeOf(name), 0);
}

async function freeBytes(directory) {
  if (full) return 0;
  return volumeBytes === null ? disk.freeBytes(directory) : Math.max(0, volumeBytes - usedBytes());
}

function fault(operation, path, code) {
  return new DiskError(operation, path, Object.assign(new Error(code), { code }));
}

/** The error that this operation fails with, or null. */
function nextFault(operation, path) {
  if (isReadOnly) return fault(operation, path, 'EROFS');
  const isOfSnapshot = operation === 'fdatasync' && path.includes('temp-snapshot');
  if (failingOperation === (isOfSnapshot ? `${operation} of a snapshot` : operation)) {
    failingOperation = '';
    return fault(operation, path, 'EIO');
  }
  return operation === 'write' && full ? fault(operation, path, 'ENOSPC') : null;
}

/** Wraps the file's append and sync methods with fault injection. */
function withFaults(file, path) {
  const append = file.append.bind(file);
  const sync = file.sync.bind(file);
  file.append = (buffers, done) => {
    const error = nextFault('write', path);
    if (error === null) return append(buffers, done);
    // A full disk writes a part of the data.
    const bytes = Buffer.concat(buffers);
    append([bytes.subarray(0, bytes.length >> 1)], () => done(error));
  };
  file.sync = (done) => {
    const error = nextFault('fdatasync', path);
    if (error !== null) setImmediate(() => done(error));
    else if (stalledSyncs !== null) stalledSyncs.push(() => sync(done));
    else if (slowMs > 0) setTimeout(() => sync(done), slowMs);
    else sync(done);
  };
  return file;
}

const faultyDisk = {
  ...disk,
  open: async (path, options) => withFaults(await disk.open(path, options), path),
  replaceFile: async (path, bytes) => {
    if (full) throw fault('replace', path, 'ENOSPC');
    await disk.replaceFile(path, bytes);
  },
  freeBytes,
};

const append = allCommands.get('append');
const { run } = append;
append.run = (context, args) => {
  if (args[1].startsWith('assertion')) throw new AssertionError('caused by a test');
  return run(context, args);
};

const sort = allCommands.get('sort');
const { run: runSort } = sort;
sort.run = (context, args) => {
  if (args[1] === 'hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  return runSort(context, args);
};

const { config, exitCode } = configure(
  { argv: process.argv.slice(2), env: process.env },
  { out: (text) => process.stdout.write(text), err: (text) => process.stderr.write(text) },
);
if (config === null) process.exit(exitCode);

const control = `${config.dataDir}.control`;
rmSync(control, { force: true });
createServer((socket) => {
  socket.on('error', () => {});
  socket.on('data', (chunk) => {
    for (const line of chunk.toString().trim().split('\n')) {
      const [name, argument] = line.split(' ');
      COMMANDS[name](argument);
      socket.write('done\n');
    }
  });
}).listen(control);

await main(config, {
  ...systemPlatform,
  disk: faultyDisk,
  clock: { ...clock, now: () => clock.now() + clockOffset },
});
