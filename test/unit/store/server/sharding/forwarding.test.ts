// How a node retries a forwarded change, and what it tells the client when the owner fails.

import { afterEach, expect, it, vi } from 'vitest';
import { FORWARDING_LEVEL } from '../../../../../src/base/feature-levels.js';
import { FORWARDED_COMMAND } from '../../../../../src/store/machine/sharding/forwarded-change.js';
import { ErrorReply, OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { forwardChange } from '../../../../../src/store/server/sharding/forwarding.js';
import { RefusedError } from '../../../../../src/store/server/sharding/link.js';
import { Shards } from '../../../../../src/store/server/sharding/shards.js';
import { FakeServer } from '../fake-server.js';
import { twoShards } from './two-shards.js';

afterEach(() => void vi.restoreAllMocks());

/**
 * One outcome per attempt; the last repeats. An error code rejects the change, anything else
 * applies it.
 */
async function forward(outcomes: readonly string[]): Promise<[reply: Reply, applied: number]> {
  const [owner, other] = twoShards(FORWARDING_LEVEL);
  const { common } = owner.machine.slots;
  const { slots } = other.machine;
  const before = common.version;
  slots.common.version = before;
  let attempts = 0;
  const ask = async (...words: string[]): Promise<Reply> => {
    const outcome = outcomes[attempts++] ?? outcomes.at(-1)!;
    if (/^[A-Z]/.test(outcome)) throw new RefusedError(outcome);
    const answer = owner.writeOwn(0, FORWARDED_COMMAND, ...words.slice(3));
    if (outcome === 'lost') throw new Error('the connection ended');
    if (outcome !== 'unpropagated') slots.common.version = common.version;
    return answer;
  };
  const server = new FakeServer();
  vi.spyOn(Shards, 'of').mockReturnValue({
    server,
    slots,
    randomText: () => `id${attempts}`,
    openLink: async () => ({ ask, close: () => {} }),
    exchangeOn: async () => ({ now: owner.time }),
  } as unknown as Shards);
  const replies: Reply[] = [];
  forwardChange(server, server.connect(), [['FUNCTION', 'FLUSH']], (reply) => replies.push(reply));
  while (replies.length === 0) {
    await new Promise(setImmediate);
    server.clock.advance(500);
  }
  const [reply = null] = replies;
  return [reply instanceof ErrorReply ? reply.code : reply, common.version - before];
}

it.each([
  [['lost', 'CLUSTERDOWN', 'answered'], OK, 1],
  [['TRYAGAIN', 'UNKNOWN', 'answered'], OK, 1],
  [['lost'], 'UNKNOWN', 1],
  [['lost', 'CLUSTERDOWN'], 'UNKNOWN', 1],
  [['lost', 'MISCONF'], 'UNKNOWN', 1],
  [['unpropagated'], 'UNKNOWN', 1],
  [['TRYAGAIN'], 'CLUSTERDOWN', 0],
  [['MISCONF'], 'MISCONF', 0],
])('a forwarded change whose attempts end as %j replies %j', async (outcomes, reply, applied) => {
  expect(await forward(outcomes)).toEqual([reply, applied]);
});
