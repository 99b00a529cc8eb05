// A snapshot that a backup waits for does not pause between slices.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Pacer } from '../../../../src/store/platform/pacer.js';
import { NodeGroup } from '../replica/in-process-nodes.js';

it.each([
  ['the backup starts', false],
  ['is already running', true],
])('a backup turns off the throttling of a snapshot that %s', async (_, isRunning) => {
  const group = await NodeGroup.start(1);
  const rest = vi.spyOn(Pacer.prototype, 'rest');
  onTestFinished(async () => {
    rest.mockRestore();
    await group.stop();
  });
  const { client, components } = group.nodes[0]!;
  await client.set('a', '1');
  const background = isRunning ? components.snapshotter.take(false) : null;
  (await components.copies.begin()).close();
  await background;
  const pauses = (rest.mock.contexts as Pacer[]).map(({ restMs }) => restMs);
  expect(new Set(pauses)).toEqual(new Set([0]));
});
