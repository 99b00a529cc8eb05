// The mail queue: what waits, for whom, since when and why, and what `helios-cli queue` does with
// it.

import { z } from 'zod';
import { parseDuration } from '../../config/duration.js';
import {
  MAIL_CHANGES,
  MAIL_STATES,
  type MailChange,
  type MailFilter,
} from '../../mail/queue/queue-control.js';
import { HttpFault } from '../../platform/http.js';
import { Response, type Route, route } from '../route.js';
import { namespace } from './mail.js';

const filter = {
  namespace,
  state: z
    .string()
    .transform((text) => text.split(','))
    .pipe(z.array(z.enum(MAIL_STATES)))
    .optional()
    .describe(`One or more of ${MAIL_STATES.join(', ')}; all but failed by default`),
  from: z.string().min(1).optional().describe('Address or domain of the sender'),
  to: z.string().min(1).optional().describe('Address or domain of a recipient'),
  older: z
    .string()
    .refine((text) => parseDuration(text) !== null, 'expected a duration such as 30m or 6h')
    .optional(),
};

interface Given {
  readonly state?: MailFilter['states'];
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly older?: string | undefined;
}

function filterOf({ state: states, from, to, older }: Given): MailFilter {
  const olderThanMs = older === undefined ? undefined : parseDuration(older)!;
  const given = Object.entries({ states, from, to, olderThanMs });
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}

const path = '/v1/mail/queue';
const read = { method: 'GET', permission: 'hget' } as const;
const about = z.object({ id: z.string(), namespace });

function notThere(id: string): HttpFault {
  return new HttpFault(404, `${id} is not in the queue: it was delivered, returned or deleted`);
}

const reads: readonly Route[] = [
  route(
    {
      ...read,
      path: '/v1/mail/destinations',
      summary: 'Mail destinations that are throttled or paused',
      input: z.object({ namespace }),
    },
    async (call) => ({ destinations: await (await call.services.mail.read(call)).destinations() }),
  ),
  route(
    {
      ...read,
      path,
      summary: 'The mail that waits, the oldest first',
      input: z.object({
        ...filter,
        limit: z.coerce.number().int().min(1).max(10_000).default(100),
      }),
    },
    (call) => call.services.mail.list(call, filterOf(call.input), call.input.limit),
  ),
  route(
    {
      ...read,
      path: '/v1/mail/summary',
      summary: 'Queued mail by domain and age',
      input: z.object({ ...filter, by: z.enum(['from', 'to']).default('to') }),
    },
    async (call) => ({
      domains: await (await call.services.mail.read(call)).summary(
        ...([filterOf(call.input), call.input.by] as const),
      ),
    }),
  ),
  route(
    {
      ...read,
      path: `${path}/{id}`,
      summary: 'Envelope, header and last reply',
      input: about,
    },
    async (call) => {
      const found = await (await call.services.mail.read(call)).show(call.input.id);
      if (found === null) throw notThere(call.input.id);
      return found;
    },
  ),
  route(
    {
      ...read,
      path: `${path}/{id}/body`,
      summary: 'A message as it was received',
      input: about,
    },
    async (call) => {
      const parts = await (await call.services.mail.read(call)).body(call.input.id);
      if (parts === null) throw notThere(call.input.id);
      const bytes: Buffer[] = [];
      for await (const part of parts) bytes.push(part);
      return new Response(200, Buffer.concat(bytes), {
        'content-type': 'message/rfc822',
        'cache-control': 'no-store',
        // A browser shows no page that a sender wrote.
        'content-disposition': 'attachment',
        'x-content-type-options': 'nosniff',
      });
    },
  ),
];

const SUMMARIES: Readonly<Record<MailChange, string>> = {
  retry: 'Delivers deferred messages now',
  hold: 'Keeps messages from being delivered',
  release: 'Delivers messages that are on hold',
  delete: 'Deletes messages; no sender is told',
};

function change(what: MailChange): Route {
  return route(
    {
      method: 'POST',
      path: `${path}/${what}`,
      permission: 'evalsha',
      summary: SUMMARIES[what],
      input: z.object({
        ...filter,
        state: z.array(z.enum(MAIL_STATES)).min(1).optional(),
        ids: z.array(z.string()).min(1).max(1000).optional(),
        all: z.boolean().default(false).describe('All that this is for, without ids and a filter'),
      }),
    },
    async (call) => {
      const { ids, all } = call.input;
      const wanted = filterOf(call.input);
      const isChosen = all || Object.keys(wanted).length > 0;
      if ((ids !== undefined) === isChosen) {
        throw new HttpFault(400, 'which messages? expected ids, or from, to, state, older or all');
      }
      const control = call.services.mail.change(call);
      if (ids === undefined) return { changed: await control.changeAll(what, wanted) };
      const done = await control.change(what, ids);
      const unchanged = ids.filter((_, at) => done[at] !== true);
      return { changed: ids.length - unchanged.length, unchanged };
    },
  );
}

export const mailQueueRoutes: readonly Route[] = [...reads, ...MAIL_CHANGES.map(change)];
