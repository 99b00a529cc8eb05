// When streamed data triggers a garbage collection.

import { afterEach, expect, it, vi } from 'vitest';
import { noteStreamedBytes } from '../../../../src/platform/http/short-lived-buffers.js';

function stream(megabytes: number): void {
  for (let i = 0; i < megabytes; i++) noteStreamedBytes(2 ** 20);
}

afterEach(() => void vi.unstubAllGlobals());

it('runs one minor collection per 8 MB, and no full one', () => {
  const gc = vi.fn();
  vi.stubGlobal('gc', gc);
  stream(24);
  expect(gc.mock.calls).toEqual(Array(3).fill([{ type: 'minor' }]));
});

it('works in an application that runs without --expose-gc', () => {
  vi.stubGlobal('gc', undefined);
  expect(() => stream(8)).not.toThrow();
});
