// Runs a subcommand on every shard, starting with the shard of the connected node.

import { isFromRemovedNode } from '../../base/protocol/error-replies.js';
import { pluralize } from '../../base/text/quantities.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, STATUS } from '../frame/subcommand.js';
import { addressOf, askAboutShards, isUnsharded } from './shard-view.js';

/** Cluster-wide information should be shown only if `isFirst` is true. */
type ShardHandler = (session: CliSession, isFirst: boolean) => Promise<Answer>;

/**
 * JSON output has the first shard's data, plus every shard's data in `groups` if sharded. With
 * `needsAll`, it rejects if the shards cannot be listed, instead of running on this shard alone.
 */
export async function atEachShard(
  session: CliSession,
  run: ShardHandler,
  { needsAll = false } = {},
): Promise<Answer> {
  const shards = await askAboutShards(session, 'LIST').catch(async (error: unknown) => {
    if (isFromRemovedNode(error)) {
      const { address } = await session.connected();
      throw new CliError(`${address} was removed from the cluster: connect to a member`);
    }
    if (needsAll && !(await isUnsharded(session))) throw error;
    return [];
  });
  if (shards.length < 2) return run(session, true);
  const answers: (Answer & { readonly id: string })[] = [];
  for (const { id = '', count, members = '' } of shards) {
    const isFirst = answers.length === 0;
    const there = isFirst ? session : session.at(members.split(',').map(addressOf));
    try {
      const answer = await run(there, isFirst);
      const heading = `Shard ${id.slice(0, 8)}, ${pluralize(Number(count), 'slot')}`;
      answers.push({ ...answer, id, lines: [...(isFirst ? [] : ['']), heading, ...answer.lines] });
    } catch (error) {
      const why = `Shard ${id.slice(0, 8)} is unavailable: ${(error as Error).message}`;
      answers.push({ id, lines: ['', why], data: { problem: why }, status: STATUS.failed });
    } finally {
      if (!isFirst) there.close();
    }
  }
  const all = answers.map(({ id, data }) => ({ id, ...(data as object) }));
  return {
    lines: answers.flatMap(({ lines }) => lines),
    data: { ...(answers[0]!.data as object), groups: all },
    status: Math.max(...answers.map(({ status = STATUS.done }) => status)),
  };
}
