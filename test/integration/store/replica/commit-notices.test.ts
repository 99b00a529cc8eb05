// A follower runs a long command in parallel with the leader only if the commit index has left the
// leader before the command blocks its event loop.

import { expect, it, onTestFinished, vi } from 'vitest';
import { until } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

it('does not queue a commit index behind an earlier TLS write before a script', async () => {
  // With two voters, the leader's own sync completes the quorum.
  const group = await NodeGroup.start(2, ['-raft-election-timeout=2s']);
  onTestFinished(() => group.stop());
  await until(() => group.nodes.some(({ components }) => components.core.membershipSettled));
  const leader = group.nodes.find(({ components }) => components.core.role === 'leader')!;
  const follower = group.nodes.find((node) => node !== leader)!;
  const { core, durable, links, machine } = leader.components;
  await leader.client.eval("redis.call('SET', 'count', 0)", 0);

  const completions: (() => void)[] = [];
  const submit = durable.submit.bind(durable);
  const slowDisk = vi.spyOn(durable, 'submit').mockImplementation((state, records, done) => {
    submit(state, records, () => completions.push(done));
  });
  const received = vi.spyOn(core, 'step');
  const isAcknowledged = (): boolean =>
    received.mock.calls.some(
      ([message]) => message.type === 'appendResponse' && message.index === core.lastIndex,
    );
  const reply = leader.client.eval("return redis.call('INCR', 'count')", 0);
  await until(() => completions.length > 0 && durable.oldest === null && isAcknowledged());
  slowDisk.mockRestore();

  links.send({
    type: 'heartbeat',
    from: leader.id,
    to: follower.id,
    term: core.term,
    commitIndex: core.commitIndex,
    readRound: 0,
  });
  links.flush();
  expect(links.isSending(follower.id)).toBe(true);

  const events: string[] = [];
  const flush = links.flush.bind(links);
  vi.spyOn(links, 'flush').mockImplementation(() => {
    events.push(links.isSending(follower.id) ? 'queued' : 'sent');
    flush();
  });
  machine.on('scriptStart', () => events.push('script'));
  for (const complete of completions) complete();
  expect(await reply).toBe(1);
  expect(events.slice(0, 2)).toEqual(['sent', 'script']);
});

it.each([
  ['EVAL', 'return 1', '0'],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['FUNCTION', 'LOAD', "#!lua name=first\nredis.register_function('one', function() end)"],
])('does not wait for the slower follower to acknowledge the first %s', async (name, ...args) => {
  const group = await NodeGroup.start(3, ['-raft-election-timeout=2s']);
  onTestFinished(() => group.stop());
  await until(() => group.nodes.some(({ components }) => components.core.membershipSettled));
  const leader = group.nodes.find(({ components }) => components.core.role === 'leader')!;
  const slower = group.nodes.find((node) => node !== leader)!;
  const { core, links, machine } = leader.components;
  await leader.client.set('count', 0);
  await until(() => slower.components.machine.appliedIndex === core.lastIndex);

  const step = core.step.bind(core);
  vi.spyOn(core, 'step').mockImplementation((message) => {
    if (message.from !== slower.id) step(message);
  });
  const sent = vi.spyOn(links, 'send');
  const notified: boolean[] = [];
  machine.on('engineStart', () => {
    const toSlower = sent.mock.calls.flat().filter(({ to }) => to === slower.id);
    const commitsEntry = toSlower.some(
      (message) => message.type === 'append' && message.commitIndex === core.commitIndex,
    );
    notified.push(commitsEntry && !links.hasFrames);
  });
  await leader.client.call(name, ...args);
  expect(notified).toEqual([true]);
});
