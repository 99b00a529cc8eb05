// Records in a job's reason which nodes have left it to the others. Nodes with different routes or
// logins do not see each other's pauses, and would otherwise pass a message back and forth without
// its fallback or delay warning. The next attempt or pause clears the list.

import type { Job } from '../../../client/jobs/job.js';
import { oneLine } from '../smtp/sending.js';

const HANDED_OVER = /^handed over by (\S+): /;

/** True if `node`, or without it any node, has handed the job over. */
export function isHandedOver(job: Job | null, node?: string): boolean {
  const nodes = listedNodes(job);
  return node === undefined ? nodes.length > 0 : nodes.includes(encodeURIComponent(node));
}

export function handoverReason(job: Job, node: string, cause: string): string {
  const nodes = new Set([...listedNodes(job), encodeURIComponent(node)]);
  return `handed over by ${[...nodes].join(',')}: ${oneLine(cause)}`;
}

function listedNodes(job: Job | null): string[] {
  return HANDED_OVER.exec(job?.reason ?? '')?.[1]?.split(',') ?? [];
}
