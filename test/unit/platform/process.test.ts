// Signals, facts about the process, and exit.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { OperationalError } from '../../../src/base/errors.js';
import { environment, exitFatal, onSignal, systemProcess } from '../../../src/platform/process.js';

afterEach(() => void vi.restoreAllMocks());

describe('systemProcess', () => {
  it('reports the pid, operating system, memory and CPU time', () => {
    expect(systemProcess.pid).toBe(process.pid);
    expect(systemProcess.os).toMatch(/^\S+ \S+ \S+$/);
    const { rss, used, heapUsed, heapTotal } = systemProcess.memory();
    expect(rss).toBeGreaterThan(heapUsed);
    expect(used).toBeGreaterThanOrEqual(heapUsed);
    expect(heapTotal).toBeGreaterThan(0);
    expect(systemProcess.totalMemory).toBeGreaterThan(rss);
    const before = systemProcess.cpu();
    while (systemProcess.cpu().user <= before.user) systemProcess.memory();
    expect(systemProcess.cpu().system).toBeGreaterThanOrEqual(before.system);
    expect(environment('HELIOS_NO_SUCH_VARIABLE')).toBeUndefined();
  });

  it('reports the last resident size while no file descriptor is free', () => {
    const { rss } = systemProcess.memory();
    vi.spyOn(process, 'memoryUsage').mockImplementation(() => {
      throw new Error('EMFILE: too many open files, uv_resident_set_memory');
    });
    expect(systemProcess.memory().rss).toBe(rss);
    expect(systemProcess.memory().heapUsed).toBeGreaterThan(0);
  });
});

describe('signals', () => {
  it('are received until cancelled', () => {
    let received = 0;
    const listening = onSignal('SIGUSR2', () => received++);
    process.emit('SIGUSR2');
    listening.cancel();
    process.emit('SIGUSR2');
    expect(received).toBe(1);
    expect(process.listenerCount('SIGUSR2')).toBe(0);
  });
});

it('exitFatal exits with 1 for an operational error and with 70 for a bug', () => {
  const codes: unknown[] = [];
  vi.spyOn(process, 'exit').mockImplementation((code) => {
    codes.push(code);
    throw new Error('exit');
  });
  expect(() => exitFatal(new OperationalError('E_TEST', 'expected in a test'))).toThrow('exit');
  expect(() => exitFatal(new Error('expected in a test'))).toThrow('exit');
  expect(codes).toEqual([1, 70]);
});
