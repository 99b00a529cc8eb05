// The gateway's routes for the mail queue API (mail/queue/queue-api.ts).

import { z } from 'zod';
import type { IdPage } from '../../gateway/api-types.js';
import {
  cursorSchema,
  IDS_BODY_MAX,
  IDS_PER_REQUEST_MAX,
  idListSchema,
} from '../../gateway/counted-ids.js';
import { type Route, route } from '../../gateway/route.js';
import { HttpError } from '../../platform/http/http.js';
import { loginField } from '../history/history-api.js';
import {
  changeMatching,
  changeMessages,
  downloadMessage,
  filterFields,
  limitField,
  showMessage,
  summaryByField,
} from '../queue/queue-api.js';
import {
  bulkFilterOf,
  changeText,
  filterOf,
  MAIL_CHANGES,
  MAIL_STATES,
  type MailChange,
} from '../queue/queue-control.js';
import { QueueScan } from '../queue/queue-scan.js';
import { namespace, refusedLogin } from './fields.js';
import { beginsFailedList, type QueueListings, readQueue, summarize } from './queue-listings.js';

const filterShape = { namespace, ...filterFields };
const scanShape = {
  scan: z.coerce
    .number()
    .int()
    .min(1)
    .optional()
    .describe('Examines about this many messages instead of the whole queue'),
  cursor: cursorSchema,
};
const partlyFailedField = z
  .literal('true')
  .optional()
  .describe('The state failed includes resendable recipients of messages that still wait');
const QUEUE_PATH = '/v1/mail/queue';
const readSpec = { method: 'GET', permission: 'hget' } as const;
const messageInput = z.object({ id: z.string(), namespace, login: loginField });

function cachedRoutes(listings: QueueListings): Route[] {
  return [
    route(
      {
        ...readSpec,
        path: '/v1/mail/destinations',
        summary: 'Figures, refusals and pauses of mail destinations, worst first',
        input: z.object({ namespace, limit: limitField(100), login: refusedLogin }),
      },
      (call) => listings.destinations(call, call.input.limit),
    ),
    route(
      {
        ...readSpec,
        path: QUEUE_PATH,
        summary: 'Lists queued mail, oldest first',
        input: z.object({
          ...filterShape,
          ...scanShape,
          partly_failed: partlyFailedField,
          limit: limitField(100),
        }),
      },
      async (call) => {
        const filter = filterOf(call.input);
        const page = await listings.list(call, filter, call.input.limit);
        return call.input.partly_failed
          ? listings.withPartlyFailed(call, filter, call.input.limit, page)
          : page;
      },
    ),
  ];
}

const readRoutes: readonly Route[] = [
  route(
    {
      ...readSpec,
      path: '/v1/mail/ids',
      summary: 'Lists the IDs of queued mail, in parts',
      input: z.object({ ...filterShape, cursor: cursorSchema, partly_failed: partlyFailedField }),
    },
    async (call): Promise<IdPage> => {
      const scan = new QueueScan(IDS_PER_REQUEST_MAX, call.input.cursor);
      const queue = await readQueue(call);
      const filter = filterOf(call.input);
      const ids = await queue.ids(filter, scan);
      const hasPartly = call.input.partly_failed && beginsFailedList(filter, call.input);
      const partly = hasPartly ? await queue.partlyFailed(filter) : [];
      return { ids: [...ids, ...partly.map(({ id }) => id)], ...scan.continuation };
    },
  ),
  route(
    {
      ...readSpec,
      path: '/v1/mail/summary',
      summary: 'Queued mail by domain and age',
      input: z.object({ ...filterShape, ...scanShape, by: summaryByField }),
    },
    (call) => summarize(call, filterOf(call.input), call.input.by),
  ),
  route(
    {
      ...readSpec,
      path: `${QUEUE_PATH}/{id}`,
      summary: 'Returns the envelope, header and last SMTP reply of a message',
      input: messageInput,
    },
    async (call) => showMessage(await readQueue(call), call.input),
  ),
  route(
    {
      ...readSpec,
      path: `${QUEUE_PATH}/{id}/body`,
      summary: 'Downloads a message as it was received',
      input: messageInput,
    },
    async (call) => downloadMessage(await readQueue(call), call.input),
  ),
];

const SUMMARIES: Readonly<Record<MailChange, string>> = {
  retry: 'Delivers deferred messages now',
  hold: 'Puts messages on hold',
  release: 'Delivers messages that are on hold',
  resend: 'Sends kept mail to its failed recipients again',
  delete: 'Deletes messages without a bounce',
};

const changeInput = z.object({
  ...filterShape,
  state: z.array(z.enum(MAIL_STATES)).min(1).optional(),
  unreported: z.literal(true).optional().describe(filterFields.unreported.description!),
  ids: idListSchema.describe('With a filter or all, only those that also match it'),
  all: z.boolean().default(false).describe('Selects all eligible messages'),
});

/** A change by login has its own path, so that a forgotten `login` cannot select all mail. */
function changeRoute(listings: QueueListings, action: MailChange, isByLogin: boolean): Route {
  return route(
    {
      method: 'POST',
      path: `${QUEUE_PATH}/${action}${isByLogin ? '/by-login' : ''}`,
      permission: 'evalsha',
      summary: `${SUMMARIES[action]}${isByLogin ? ', for one login' : ''}`,
      bodyMax: IDS_BODY_MAX,
      audit: ({ ids, ...filter }) => changeText(action, filter, ids),
      input: isByLogin ? changeInput.required({ login: true }) : changeInput.omit({ login: true }),
    },
    async (call) => {
      const { ids, all } = call.input;
      const wanted = bulkFilterOf(call.input, all);
      if (wanted !== null) {
        const filter = ids === undefined ? wanted : { ...wanted, ids };
        return changeMatching(listings.change(call), action, filter);
      }
      if (ids !== undefined) return changeMessages(listings.change(call), action, ids);
      throw new HttpError(400, 'expected ids or a filter (from, to, state, older or all)');
    },
  );
}

export function queueRoutes(listings: QueueListings): Route[] {
  const changes = MAIL_CHANGES.flatMap((action) => [
    changeRoute(listings, action, false),
    changeRoute(listings, action, true),
  ]);
  return [...cachedRoutes(listings), ...readRoutes, ...changes];
}
