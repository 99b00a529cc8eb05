// Translates what earlier attempts have decided to and from a job's stored facts and reason.

import { unescape as decodeName } from 'node:querystring';
import type { Job } from '../../client/jobs/job.js';
import type { MailPayload, MessageFacts } from './queue.js';

/** A refusal after which a recipient went to another node. */
export interface PassedRefusal {
  readonly source: string;
  readonly wasSick: boolean;
}

/** A return to the queue without an attempt. The next attempt or pause clears it. */
export interface StoredHandover {
  /** The nodes that have left the job to the others. */
  readonly leftBy: readonly string[];
  /** Why the job last changed nodes. This field outlasts the next attempt. */
  readonly rule: string | undefined;
  /** After a `trial`, retries stay with the first node. An `untried` job says nothing about it. */
  readonly mark: keyof typeof MARKS | undefined;
  readonly cause: string;
}

const MARKS = { trial: 'as a trial: ', untried: 'not tried here: ' };
const HANDED_OVER = new RegExp(
  `^handed over by (\\S+): (${MARKS.trial})?(${MARKS.untried})?(?:rule ([a-z-]+): )?(.*)`,
);

export function handoverOf(job: Pick<Job, 'reason' | 'payload'> | null): StoredHandover {
  const [, nodes, trial, untried, rule, cause = ''] = HANDED_OVER.exec(job?.reason ?? '') ?? [];
  return {
    leftBy: nodes?.split(',').map(decodeName) ?? [],
    rule: rule ?? (job?.payload as MailPayload | null)?.facts.handoverRule,
    mark: trial ? 'trial' : untried ? 'untried' : undefined,
    cause,
  };
}

/** True if `node`, or without it any node, has handed the job over. */
export function isHandedOver(job: Job | null, node?: string): boolean {
  const { leftBy } = handoverOf(job);
  return node === undefined ? leftBy.length > 0 : leftBy.includes(node);
}

/** Before the first attempt, only throttling and its pause store a reply as the reason. */
const THROTTLED = /^(?:delivery paused: )?4\d\d[ -]/;

/** True if the job's servers have throttled it, or are paused on a node that has left it. */
export function hasFoundServers(job: Job): boolean {
  if (job.tries === 0 && THROTTLED.test(job.reason)) return true;
  return isHandedOver(job) && handoverOf(job).rule === 'paused';
}

/**
 * True if `node` may believe its resolver, which denies the job's domain: all `peers` have left the
 * job, and the last of them after a denial of its own.
 */
export function isDenialConfirmed(job: Job, node: string, peers: readonly string[]): boolean {
  const { leftBy, mark, cause } = handoverOf(job);
  const isPeersDenial = leftBy.at(-1) !== node && mark === undefined && cause.startsWith('5.');
  return peers.every((peer) => isPeersDenial && leftBy.includes(peer));
}

export function handoverReason({ leftBy, rule, mark, cause }: StoredHandover): string {
  const nodes = [...new Set(leftBy)].map(encodeURIComponent).join(',');
  return `handed over by ${nodes}: ${mark ? MARKS[mark] : ''}rule ${rule}: ${cause}`;
}

/** A source that an earlier release stored only in `refusedFrom` counts for every recipient. */
export function refusalsOf(facts: MessageFacts, recipient: string): PassedRefusal[] {
  const { refusedFrom, sickSources = [], refusals = [] } = facts;
  if (refusedFrom === undefined) return [];
  const shared = refusedFrom
    .filter((source) => !refusals.some((one) => one.source === source))
    .map((source) => ({ source, wasSick: sickSources.includes(source) }));
  return [...refusals.filter(({ to }) => to === recipient), ...shared];
}

/** A recipient that stays in the queue after an attempt. */
export interface WaitingRecipient {
  readonly to: string;
  readonly passed?: PassedRefusal | undefined;
  readonly needsPeer: boolean;
}

/** A job moves as a whole. It avoids the sources of the recipients that need a peer, if any do. */
export function withRefusals(
  facts: MessageFacts,
  waiting: readonly WaitingRecipient[],
): MessageFacts {
  const { refusals: _, refusedFrom, sickSources, ...rest } = facts;
  const entriesOf = ({ to, passed }: WaitingRecipient) =>
    refusalsOf(facts, to)
      .concat(passed ?? [])
      .map(({ source, wasSick }) => ({ to, source, wasSick }));
  const refusals = waiting.flatMap(entriesOf);
  if (refusals.length === 0) return rest;
  const urgent = waiting.filter(({ needsPeer }) => needsPeer).flatMap(entriesOf);
  const avoided = urgent.length > 0 ? urgent : refusals;
  return {
    ...rest,
    refusals,
    refusedFrom: [...new Set(avoided.map(({ source }) => source))],
    sickSources: [...new Set(avoided.filter((one) => one.wasSick).map(({ source }) => source))],
  };
}
