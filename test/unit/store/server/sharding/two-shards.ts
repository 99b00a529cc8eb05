// Two state machines as shards A and B, connected without a network. A owns all slots.

import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';
import { SLOTS_COMMAND } from '../../../../../src/store/machine/sharding/slots.js';
import { ErrorReply, type Reply } from '../../../../../src/store/resp/reply.js';
import type { ShardsHost } from '../../../../../src/store/server/sharding/host.js';
import { RefusedError } from '../../../../../src/store/server/sharding/link.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';

export function twoShards(level: number): [source: LoneMachine, target: LoneMachine] {
  const source = new LoneMachine();
  const target = new LoneMachine();
  for (const shard of [source, target]) shard.raise(level);
  source.writeOwn(0, SLOTS_COMMAND, 'found', 'A', 'secret');
  source.writeOwn(0, SLOTS_COMMAND, 'group', JSON.stringify({ id: 'B', members: [] }));
  const owned = source.machine.slots.map!.dump();
  const invitation = { self: 'B', secret: 'secret', groups: [{ id: 'A', members: [] }], owned };
  target.writeOwn(0, SLOTS_COMMAND, 'join', JSON.stringify(invitation));
  return [source, target];
}

/** The leader of the source. `beforeStep` runs before each step that is written to a log. */
export function hostOf(
  source: LoneMachine,
  target: LoneMachine,
  beforeStep: (step: string) => void,
): ShardsHost {
  const change = async (shard: LoneMachine, args: readonly string[]): Promise<Reply> => {
    beforeStep(args[0]!);
    const reply = shard.writeOwn(0, SLOTS_COMMAND, ...args);
    if (reply instanceof ErrorReply) throw new RefusedError(reply.text);
    return reply;
  };
  const { machine } = source;
  const host = {
    slots: machine.slots,
    logger: silentLogger,
    leads: true,
    server: { clock: systemClock, group: { machine, now: () => source.time } },
    write: (...args: string[]) => change(source, args),
    ask: (_group: string, _verb: string, ...args: string[]) => change(target, ['piece', ...args]),
    tell: (_group: string, ...args: string[]) => change(target, args),
    exchangeGossip: async () => ({ now: target.time, place: { level: target.machine.level } }),
    sendDecisions: () => {},
    sendSharedState: async () => {},
  };
  return host as unknown as ShardsHost;
}
