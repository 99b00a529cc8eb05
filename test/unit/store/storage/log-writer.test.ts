// Group commit: which appends are written together, and when they are acknowledged.

import { describe, expect, it } from 'vitest';
import type { DiskFile } from '../../../../src/platform/files/disk.js';
import { DiskError } from '../../../../src/platform/files/disk-fault.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { type FsyncPolicy, LogWriter } from '../../../../src/store/storage/log-writer.js';

type Callback = (error: Error | null) => void;

/** A file whose operations wait in `pending` until the test completes them. */
class SteppedFile implements DiskFile {
  size = 0;
  readonly log: string[] = [];
  pending: { what: string; done: Callback } | null = null;

  append(buffers: readonly Uint8Array[], done: Callback): void {
    const text = buffers.map((buffer) => Buffer.from(buffer).latin1Slice()).join('');
    this.#begin(`write ${text}`, done);
  }

  sync(done: Callback): void {
    this.#begin('sync', done);
  }

  finish(error: Error | null = null): void {
    const { done } = this.pending!;
    this.pending = null;
    done(error);
  }

  #begin(what: string, done: Callback): void {
    if (this.pending !== null) throw new Error('two operations at once');
    this.log.push(what);
    this.pending = { what, done };
  }

  overwrite = () => expect.unreachable();
  read = () => Promise.reject(new Error('not here'));
  truncate = () => Promise.reject(new Error('not here'));
  close = () => Promise.resolve();
}

/** A manual clock that also advances by `msPerReading` ms on each reading. */
function steppedClock(msPerReading: number) {
  let tick: () => void = () => undefined;
  let now = 0;
  const clock = {
    ...systemClock,
    monotonic: () => (now += msPerReading),
    every: (_: number, run: () => void) => {
      tick = run;
      return { cancel: () => (tick = () => undefined) };
    },
    endOfTurn: (run: () => void) => run(),
    soon: (run: () => void) => run(),
  };
  return { clock, second: () => tick() };
}

/** Bytes written at a time. */
const CHUNK_BYTES = 4;

function setup(policy: FsyncPolicy, msPerReading = 100) {
  const file = new SteppedFile();
  const fatal: Error[] = [];
  const done: string[] = [];
  const { clock, second } = steppedClock(msPerReading);
  const fail = (error: Error): void => void fatal.push(error);
  const writer = new LogWriter({ seq: 1, file }, policy, clock, fail, undefined, CHUNK_BYTES);
  const append = (text: string): void => {
    writer.append([Buffer.from(text)], () => done.push(text));
  };
  return { file, fatal, done, second, writer, append };
}

const eio = new DiskError('write', 'x', Object.assign(new Error('bad'), { code: 'EIO' }));

describe('log writer', () => {
  it('writes everything appended during a write and sync in the next round', () => {
    const { file, done, append, writer } = setup('every');
    append('a');
    append('b');
    append('c');
    file.finish();
    append('d');
    expect(done).toEqual([]);
    expect(writer.pendingBytes).toBe(4);
    file.finish();
    expect(done).toEqual(['a']);
    expect(file.pending?.what).toBe('write bcd');
    file.finish();
    file.finish();
    expect(done).toEqual(['a', 'b', 'c', 'd']);
    expect(file.log).toEqual(['write a', 'sync', 'write bcd', 'sync']);
    expect(file.pending).toBeNull();
    expect(writer.fsyncMicros.count).toBe(2);
    expect(writer.pendingBytes).toBe(0);
  });

  it('with `interval`, acknowledges after the write and syncs each second', () => {
    const { file, done, append, second } = setup('interval');
    append('a');
    file.finish();
    expect(done).toEqual(['a']);
    expect(file.pending).toBeNull();
    second();
    expect(file.pending).toMatchObject({ what: 'sync' });
    append('b');
    expect(done).toEqual(['a']);
    file.finish();
    file.finish();
    expect(done).toEqual(['a', 'b']);
    second();
    second();
    file.finish();
    second();
    expect(file.log).toEqual(['write a', 'sync', 'write b', 'sync']);
  });

  it('with `none`, never syncs except before a barrier', async () => {
    const { file, done, append, second, writer } = setup('none');
    append('a');
    file.finish();
    second();
    expect(file.log).toEqual(['write a']);
    const barrier = writer.barrier(async () => void done.push('step'));
    append('b');
    file.finish();
    await barrier;
    await new Promise(setImmediate);
    expect(done).toEqual(['a', 'step']);
    expect(file.log).toEqual(['write a', 'sync', 'write b']);
  });

  it('runs a barrier once earlier appends are durable and before later ones are written', async () => {
    const { file, done, append, writer } = setup('every');
    append('a');
    append('b');
    const barrier = writer.barrier(async () => void done.push('step'));
    append('c');
    for (let i = 0; i < 4; i++) file.finish();
    expect(done).toEqual(['a', 'b', 'step']);
    await barrier;
    await new Promise(setImmediate);
    expect(file.pending).toMatchObject({ what: 'write c' });
  });

  it.each(['every', 'interval', 'none'] as const)(
    'stops permanently at the first failure (%s)',
    (policy) => {
      const { file, done, fatal, append, second } = setup(policy);
      append('a');
      append('b');
      file.finish(eio);
      append('c');
      second();
      expect(fatal).toEqual([eio]);
      expect(done).toEqual([]);
      expect(file.log).toEqual(['write a']);
      expect(file.pending).toBeNull();
    },
  );

  it.each([
    ['every', ['write abcd', 'sync', 'write efgh', 'sync', 'write i', 'sync', 'sync', 'write x']],
    ['none', ['write abcd', 'write efgh', 'write i', 'write x']],
  ] as const)(
    'splits a large append into chunks and reports progress for each (%s)',
    async (policy, steps) => {
      const { file, done, append, writer } = setup(policy);
      append('abcdefghi');
      append('x');
      const progress: number[] = [];
      while (!file.log.includes('write x')) {
        expect(done).toEqual([]);
        progress.push(writer.pieces);
        file.finish();
        await new Promise(setImmediate);
      }
      expect(file.log).toEqual(steps);
      expect(done).toEqual(['abcdefghi']);
      expect(new Set(progress)).toContain(2);
      expect(writer.pieces).toBe(3);
    },
  );

  it('increases the chunk size while the disk is fast', async () => {
    const { file, done, append } = setup('none', 1);
    append('abcdefghijklmno');
    while (file.pending !== null) {
      file.finish();
      await new Promise(setImmediate);
    }
    expect(file.log).toEqual(['write abcd', 'write efghijkl', 'write mno']);
    expect(done).toEqual(['abcdefghijklmno']);
  });

  it('stops permanently when writing a chunk fails', async () => {
    const { file, done, fatal, append } = setup('every');
    append('abcdefghi');
    file.finish();
    await new Promise(setImmediate);
    file.finish(eio);
    await new Promise(setImmediate);
    expect([fatal, done, file.pending]).toEqual([[eio], [], null]);
  });

  it('does not sync at its interval after a failure elsewhere', () => {
    const { file, append, second, writer } = setup('interval');
    append('a');
    file.finish();
    writer.fail(eio);
    second();
    expect(file.log).toEqual(['write a']);
  });

  it('stops when a sync fails, and does not retry it', () => {
    const { file, done, fatal, append, writer } = setup('every');
    append('a');
    file.finish();
    append('b');
    file.finish(eio);
    expect([fatal, done]).toEqual([[eio], []]);
    writer.fail(eio);
    append('c');
    expect(fatal.length).toBe(1);
    expect(file.log).toEqual(['write a', 'sync']);
  });
});
