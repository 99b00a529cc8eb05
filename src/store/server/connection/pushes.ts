// Finds the pushes in a proposed write, and reports them to the blocked clients.

import type { RequestDecoder } from '../../resp/decoder.js';
import { nextCommand } from '../../resp/request.js';
import type { Proposal } from './proposal.js';

interface PushCommand {
  /** The beginning of KeyWait.queue for the clients that the push serves. */
  readonly queue: string;
  readonly argumentsPerElement: number;
}

const PUSH_COMMANDS: ReadonlyMap<string, PushCommand> = new Map([
  ['lpush', { queue: 'list', argumentsPerElement: 1 }],
  ['rpush', { queue: 'list', argumentsPerElement: 1 }],
  ['zadd', { queue: 'sorted set', argumentsPerElement: 2 }],
  ['xadd', { queue: 'group ', argumentsPerElement: Number.POSITIVE_INFINITY }],
]);

/** Call after the write was given to the group. */
export function reportPushes(proposal: Proposal, request: RequestDecoder): void {
  if (proposal.session.server.pushes?.isListening !== true) return;
  const { entry, transaction } = proposal;
  const push = PUSH_COMMANDS.get(entry.name);
  if (push !== undefined) report(proposal, push, request.argument(1), request.count);
  if (transaction === null || transaction.selects) return;
  transaction.visitAll(({ name }, chunk, start) => {
    const queued = PUSH_COMMANDS.get(name);
    if (queued === undefined) return;
    const { args } = nextCommand(chunk, start);
    report(proposal, queued, args[1]!, args.length);
  });
}

function report(proposal: Proposal, push: PushCommand, key: string, words: number): void {
  const { session, endDb } = proposal;
  const count = Math.max(1, Math.floor((words - 2) / push.argumentsPerElement));
  const end = session.server.pushes!.add(session, endDb, key, push.queue, count);
  if (end !== null) (proposal.pushEnds ??= []).push(end);
}
