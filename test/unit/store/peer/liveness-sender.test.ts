// When the liveness thread is told that this member's messages are delayed.

import { expect, it } from 'vitest';
import type { Dialer } from '../../../../src/store/peer/dialer.js';
import { LivenessSender } from '../../../../src/store/peer/liveness-sender.js';
import type { PeerNet } from '../../../../src/store/peer/peer-net.js';

const MIB = 2 ** 20;

function sender(nodeId: string): {
  liveness: LivenessSender;
  delayed: () => boolean;
  link: Dialer;
} {
  let delayed = false;
  const thread = { tick: (late: boolean) => (delayed = late), order: () => {}, stop: () => {} };
  const net = { startLiveness: () => thread } as unknown as PeerNet;
  const liveness = new LivenessSender({ nodeId, net, tickMs: 10, events: { onNotice: () => {} } });
  const target = { nodeId: 'b', host: 'b', port: 1 };
  const link = { target, endpoint: target, sentBytes: 0, pendingBytes: 0 } as unknown as Dialer;
  return { liveness, delayed: () => delayed, link };
}

function ticks({ liveness, link }: ReturnType<typeof sender>, count: number): void {
  for (let i = 0; i < count; i++) liveness.tick(1, 'a', new Map([['b', link]]));
}

it('assumes that messages are delayed for a while after a large write to the socket', () => {
  const leader = sender('a');
  ticks(leader, 1);
  expect(leader.delayed()).toBe(false);
  leader.link.sentBytes += 2 * MIB;
  ticks(leader, 100);
  expect(leader.delayed()).toBe(true);
  ticks(leader, 200);
  expect(leader.delayed()).toBe(false);
});

it('answers liveness messages only when it is a follower', () => {
  for (const [id, answers] of [
    ['a', false],
    ['c', true],
  ] as const) {
    const member = sender(id);
    ticks(member, 1);
    member.liveness.received();
    ticks(member, 1);
    expect(member.delayed()).toBe(answers);
    ticks(member, 30);
    expect(member.delayed()).toBe(false);
  }
});
