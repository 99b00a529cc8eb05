// Finds the pushes in a proposed write, and reports them to the blocked clients.

import type { KeySupply } from '../../../commands/key-wait.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import { nextCommand } from '../../../resp/request.js';
import type { Proposal } from './proposal.js';

/** Call after the write was given to the group. */
export function reportPushes(proposal: Proposal, request: RequestDecoder): void {
  const pushes = proposal.session.server.features?.blocked.pushes;
  if (pushes?.isListening !== true) return;
  const { entry, transaction } = proposal;
  const push = entry.row.supplies;
  if (push !== null) report(proposal, push, request.argument(1), request.count);
  if (transaction?.selects) return;
  transaction?.visitAll(({ row }, chunk, start) => {
    if (row.supplies === null) return;
    const { args } = nextCommand(chunk, start);
    report(proposal, row.supplies, args[1]!, args.length);
  });
  if (proposal.pushEnds !== null) pushes.serve();
}

function report(proposal: Proposal, push: KeySupply, key: string, words: number): void {
  const { session, endDb } = proposal;
  const count = Math.max(1, Math.floor((words - 2) / push.argumentsPerElement));
  const end = session.server.features!.blocked.pushes.add(session, endDb, key, push.queue, count);
  if (end !== null) (proposal.pushEnds ??= []).push(end);
}
