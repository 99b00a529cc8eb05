// A disk that works for its first operations only. A test raises their number until its scenario
// completes, and so sees a crash or a fault at every step.

import {
  appendTo,
  type Disk,
  type DiskFile,
  syncFile,
  systemDisk,
} from '../../../../src/platform/files/disk.js';

const MUTATING_METHODS = [
  'open',
  'replaceFile',
  'rename',
  'remove',
  'makeDirectory',
  'syncDirectory',
];

/**
 * Counts the operations that change something. From number `limit` on, `stop` is called instead.
 */
export function limitedDisk(limit: number, stop: () => Promise<never>) {
  const state = { operations: 0, stopped: false, running: new Set<Promise<unknown>>() };
  const step = <T>(run: () => Promise<T>): Promise<T> => {
    if (state.operations++ < limit) {
      const running = run();
      state.running.add(running);
      return running;
    }
    state.stopped = true;
    return stop();
  };
  const limitFile = (file: DiskFile): DiskFile => ({
    get size() {
      return file.size;
    },
    append: (buffers, done) => {
      step(() => appendTo(file, buffers)).then(() => done(null), done);
    },
    sync: (done) => {
      step(() => syncFile(file)).then(() => done(null), done);
    },
    overwrite: (position, bytes) => file.overwrite(position, bytes),
    read: (position, room) => file.read(position, room),
    truncate: (length) => step(() => file.truncate(length)),
    close: () => file.close(),
  });
  const disk: Disk = new Proxy(systemDisk, {
    get(target, name: keyof Disk) {
      const method = target[name] as (...args: unknown[]) => Promise<unknown>;
      if (!MUTATING_METHODS.includes(name)) return method;
      return async (...args: unknown[]) => {
        const result = await step(() => method(...args));
        return name === 'open' ? limitFile(result as DiskFile) : result;
      };
    },
  });
  return { disk, state };
}
