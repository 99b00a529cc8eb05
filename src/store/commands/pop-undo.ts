// The commands that put back what a blocking pop has taken, given the pop's reply.

import type { DoubleReply, Reply } from '../resp/reply.js';
import type { ListEnd } from './lists/moves.js';

/** The element may have left the destination, for example through a check for stalled jobs. */
const MOVE_BACK = `if redis.call('LREM', KEYS[2], ARGV[1], ARGV[3]) == 1 then
  redis.call(ARGV[2], KEYS[1], ARGV[3])
end`;

const pushAt = (end: ListEnd): string => (end === 'left' ? 'LPUSH' : 'RPUSH');

export function undoListPop(reply: Reply, end: ListEnd): string[] {
  const [key, elements] = reply as [string, string | string[]];
  return [pushAt(end), key].concat([elements].flat().reverse());
}

/** A member that was added again keeps its new score. */
export function undoSortedSetPop(reply: Reply): string[] {
  const [key, ...items] = (reply as unknown[]).flat(2);
  const args = ['ZADD', key as string, 'NX'];
  for (let at = 0; at < items.length; at += 2) {
    const { value } = items[at + 1] as DoubleReply;
    args.push(String(value).replace('Infinity', 'inf'), items[at] as string);
  }
  return args;
}

export function undoMove(
  reply: Reply,
  [source, destination]: readonly string[],
  { from, to }: { readonly from: ListEnd; readonly to: ListEnd },
): string[] {
  const direction = to === 'left' ? '1' : '-1';
  return ['EVAL', MOVE_BACK, '2', source!, destination!, direction, pushAt(from), reply as string];
}
