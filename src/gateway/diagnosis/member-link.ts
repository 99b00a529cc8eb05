// Sends read-only commands to one member of any shard, authenticated with the shard secret.

import { REPLY_TIMEOUT_MS } from '../../diagnostics/survey.js';
import { within } from '../../platform/time/deadline.js';
import type { MemberLocation } from '../../store/machine/sharding/slot-map.js';
import { RespPipeline } from '../../store/resp/pipeline.js';
import type { Shards } from '../../store/server/sharding/shards.js';

/** Resolves with the elements of an array reply, or with a single string. */
export type AskMember = (command: string, ...args: readonly string[]) => Promise<string[]>;

export function replyTexts(reply: unknown): string[] {
  return [reply].flat().map(String);
}

export async function withMember<Result>(
  shards: Shards,
  shard: string,
  member: MemberLocation,
  work: (ask: AskMember) => Promise<Result>,
): Promise<Result> {
  const link = shards.connect(shards.endpointOf(member), REPLY_TIMEOUT_MS);
  try {
    await shards.prove(link, shard);
    const pipeline = new RespPipeline((bytes) => link.write(bytes));
    link.pass((bytes) => pipeline.receive(bytes));
    return await work((...words) =>
      within(shards.server.clock, pipeline.send(words), REPLY_TIMEOUT_MS).then(replyTexts),
    );
  } finally {
    link.close();
  }
}
