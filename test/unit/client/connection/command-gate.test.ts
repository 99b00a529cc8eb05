// The order of commands while a store changes its connection.

import { expect, it } from 'vitest';
import { CommandGate } from '../../../../src/client/connection/command-gate.js';
import { TestClock } from '../../../../src/testing/exports.js';

it('a whenIdle callback runs after the commands in flight and before commands submitted later', async () => {
  const gate = new CommandGate(new TestClock());
  const events: string[] = [];
  let fail = (): void => {};
  const running = gate.run(
    () =>
      new Promise((_, reject) => {
        fail = () => reject(new Error('lost'));
      }),
  );
  const change = gate.whenIdle(() => events.push('change'));
  const later = ['a', 'b'].map((name) => gate.run(async () => events.push(name)));
  expect(events).toEqual([]);
  fail();
  await expect(running).rejects.toThrow('lost');
  await Promise.all([change, ...later]);
  expect(events).toEqual(['change', 'a', 'b']);
});
