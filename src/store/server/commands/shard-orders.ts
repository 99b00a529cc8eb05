// Passes a command that controls clients on to the other members of the shard, because every member
// takes writes. An order travels over the member links and not through the log: it must work
// without a quorum, and a restart must not replay it.

import { REQUEST_LENGTH_MAX } from '../../replica/group.js';
import type { Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerResult } from '../command.js';
import type { Server } from '../server.js';
import { refusal } from './row.js';

const CONFIRMATION_TIMEOUT_MS = 2000;
/** A member's answer if it has acted on outdated users. Otherwise it answers with a count. */
export const BEHIND = 'behind';

export interface ShardOrder {
  readonly args: readonly string[];
  /** The sender's applied index. */
  readonly index: number;
}

/** How one command runs on this node, and how its reply follows from the members' counts. */
export interface OrderSteps {
  /** Returns the number of affected clients. */
  actHere(): number;
  /** Resolves when the action has taken full effect on this node. */
  settled?(): Promise<unknown> | null;
  /** The count at which the other members no longer matter, because client IDs are unique. */
  readonly countMax?: number;
  reply(count: number): Reply;
}

const waitingClients = new WeakSet<Client>();

/** True while a client waits for the members to confirm its order. */
export function awaitsMembers(client: Client): boolean {
  return waitingClients.has(client);
}

/** Acts on this node at once. With the scope `shard`, the reply waits for the other members. */
export function runOrder(
  client: Client,
  args: readonly string[],
  { group }: Server,
  scope: 'node' | 'shard',
  steps: OrderSteps,
): ServerResult {
  const members = scope === 'shard' ? group.status().peers.map(({ id }) => id) : [];
  const text = JSON.stringify({ args, index: group.appliedIndex } satisfies ShardOrder);
  if (members.length > 0 && text.length > REQUEST_LENGTH_MAX) {
    return refusal(
      'the filters are too long for the other members: shorten them, or add SCOPE NODE',
    );
  }
  const count = steps.actHere();
  const answers = new Map(
    members.map((id) => [id, group.reports.order(id, text, CONFIRMATION_TIMEOUT_MS)]),
  );
  // A transaction cannot wait.
  if (client.inMulti) return steps.reply(count);
  const settled = steps.settled?.() ?? null;
  if (members.length === 0 && settled === null) return steps.reply(count);
  waitingClients.add(client);
  void Promise.all([gatherAnswers(answers, count, steps.countMax), settled]).then(([outcome]) => {
    waitingClients.delete(client);
    client.resolve(outcome.missing.length === 0 ? steps.reply(outcome.count) : errorFor(outcome));
  });
  return DEFERRED;
}

interface OrderOutcome {
  readonly count: number;
  /** The members that have not confirmed, each with the reason. */
  readonly missing: readonly string[];
}

async function gatherAnswers(
  answers: ReadonlyMap<string, Promise<string | null>>,
  ownCount: number,
  countMax = Number.POSITIVE_INFINITY,
): Promise<OrderOutcome> {
  let count = ownCount;
  const missing: string[] = [];
  const found = Promise.withResolvers<void>();
  const gathered = [...answers].map(async ([id, pending]) => {
    const answer = await pending;
    if (answer !== null && /^\d+$/.test(answer)) count += Number(answer);
    else missing.push(`${id} (${reasonFor(answer)})`);
    if (count >= countMax) found.resolve();
  });
  await Promise.race([Promise.all(gathered), found.promise]);
  return { count, missing: count >= countMax ? [] : missing.toSorted() };
}

function reasonFor(answer: string | null): string {
  return answer === BEHIND ? 'still catching up' : 'no answer';
}

function errorFor({ count, missing }: OrderOutcome): Reply {
  const affected = count === 0 ? '' : `, for ${count} of their clients`;
  return refusal(
    `not confirmed by ${missing.join(', ')}; the command took effect on the other members${affected}; ` +
      'repeat it once all members respond',
  );
}

/** Returns null for a malformed order. */
export function parseOrder(text: string): ShardOrder | null {
  try {
    const { args, index } = JSON.parse(text);
    const isValid = Array.isArray(args) && args.every((arg) => typeof arg === 'string');
    return isValid && Number.isSafeInteger(index) ? { args, index } : null;
  } catch {
    return null;
  }
}
