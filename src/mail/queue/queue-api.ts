// The mail queue's HTTP API: parameters, limits, responses and errors. Two route tables expose it
// under their released paths: mail/status/queue-routes.ts and mail/routes/queue.ts.

import { z } from 'zod';
import { parseDuration } from '../../config/duration.js';
import { HttpError } from '../../platform/http/http.js';
import { Response } from '../../service/response.js';
import { type MessageReference, queueFilterFields } from '../history/history-api.js';
import { SUMMARY_SIDES } from './domain-ages.js';
import type { MailDetails } from './mail-entry.js';
import {
  MAIL_STATES,
  type MailChange,
  type MailFilter,
  type QueueControl,
} from './queue-control.js';

const PAGE_SIZE_MAX = 10_000;

export const filterFields = {
  state: z
    .string()
    .transform((text) => text.split(','))
    .pipe(z.array(z.enum(MAIL_STATES)))
    .optional()
    .describe(`One or more of ${MAIL_STATES.join(', ')}; all but failed by default`),
  ...queueFilterFields,
  older: z
    .string()
    .transform(parseDuration)
    .pipe(z.number('expected a duration such as 30m or 6h'))
    .optional(),
  unreported: z.literal('true').optional().describe('Only kept mail whose bounce has failed'),
};

export const summaryByField = z.enum(SUMMARY_SIDES).default('to');

export function limitField(fallback: number): z.ZodDefault<z.ZodCoercedNumber> {
  return z.coerce.number().int().min(1).max(PAGE_SIZE_MAX).default(fallback);
}

/** Throws 404 unless the message belongs to `login`, if that is given. */
export async function checkLogin(
  queue: QueueControl,
  { id, login }: MessageReference,
): Promise<void> {
  if (login === undefined) return;
  const { total } = await queue.list({ ids: [id], login, states: MAIL_STATES }, 1);
  if (total === 0) throw new HttpError(404, `${id} is not in the queue for the login ${login}`);
}

export async function showMessage(
  queue: QueueControl,
  { id, login }: MessageReference,
): Promise<MailDetails> {
  await checkLogin(queue, { id, login });
  return (await queue.show(id)) ?? throwNotQueued(id);
}

export async function downloadMessage(
  queue: QueueControl,
  { id, login }: MessageReference,
): Promise<Response> {
  await checkLogin(queue, { id, login });
  const parts = (await queue.body(id)) ?? throwNotQueued(id);
  const bytes: Buffer[] = [];
  for await (const part of parts) bytes.push(part);
  return new Response(200, Buffer.concat(bytes), {
    'content-type': 'message/rfc822',
    'cache-control': 'no-store',
    // A browser must never render content that a sender wrote.
    'content-disposition': 'attachment',
    'x-content-type-options': 'nosniff',
  });
}

export async function changeMessages(
  queue: QueueControl,
  change: MailChange,
  ids: readonly string[],
): Promise<{ changed: number; unchanged: string[] }> {
  const done = await queue.change(change, ids);
  const unchanged = ids.filter((_, at) => done[at] !== true);
  return { changed: ids.length - unchanged.length, unchanged };
}

/** `active` lists the messages that a deletion has left, because a node is delivering them. */
export async function changeMatching(
  queue: QueueControl,
  change: MailChange,
  filter: MailFilter,
): Promise<{ changed: number; active?: string[] }> {
  if (change !== 'delete') return { changed: await queue.changeAll(change, filter) };
  const { changed, active } = await queue.deleteAll(filter);
  return active.length === 0 ? { changed } : { changed, active };
}

function throwNotQueued(id: string): never {
  throw new HttpError(404, `${id} is not in the queue: it was delivered, returned or deleted`);
}
