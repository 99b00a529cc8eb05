// An SMTP node's routes for the mail queue API (mail/queue/queue-api.ts).
//
//   GET    /queue/messages            the oldest; ?state= from= to= login= older= limit=
//   GET    /queue/messages/ID         envelope, header and last reply
//   GET    /queue/messages/ID/body    the message as it was received
//   POST   /queue/messages/ID/retry   also hold, release and resend
//   DELETE /queue/messages/ID
//   GET    /queue/summary             messages by domain and age; ?by=from and the options above
//   GET    /queue/destinations        how mail stands with each destination, worst first; ?limit=
//   POST   /queue/retry               all that fit the filters or ?all=true; other changes too
//   GET    /queue/history             searches the history (mail/history/history-api.ts)
//   GET    /queue/history/ID          the timeline of a message
//
// With ?login=, a route for one ID answers 404 for the message of another login.

import { z } from 'zod';
import { actionText } from '../../base/reports/audit-text.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { HttpError, type HttpRequest, type HttpResponse } from '../../platform/http/http.js';
import { json, responseOf } from '../../service/response.js';
import { type Routable, Router } from '../../service/router.js';
import { loginField, searchFields, searchHistory, showHistory } from '../history/history-api.js';
import {
  changeMatching,
  checkLogin,
  downloadMessage,
  filterFields,
  limitField,
  showMessage,
  summaryByField,
} from '../queue/queue-api.js';
import {
  bulkFilterOf,
  filterOf,
  MAIL_CHANGES,
  type MailChange,
  type QueueControl,
} from '../queue/queue-control.js';
import { describeRefusal } from '../queue/resend.js';
import type { RequestAuditor } from './audit.js';
import { hasPassword } from './http-password.js';
import { parseChange, parseQuery } from './request-fields.js';

export const QUEUE_PATH = '/queue/';
const MESSAGE_PATH = '/queue/messages/{id}';
const HISTORY_PATH = '/queue/history';
const MESSAGE_ID = /^[\w.-]+$/;

const QUERY = z.strictObject({
  ...filterFields,
  limit: limitField(1_000),
  by: summaryByField,
});

const BULK_QUERY = z.strictObject({ ...filterFields, all: z.literal('true').optional() });

const HISTORY_QUERY = z.strictObject(searchFields);

interface ReadRoute extends Routable {
  /** Resolves with a Response, or with a value to send as JSON. */
  answer(queue: QueueControl, input: z.output<typeof QUERY> & { id: string }): Promise<unknown>;
}

interface ChangeRoute extends Routable {
  readonly change: MailChange;
  /** Accepts only the parameters that `apply` uses. */
  readonly query: z.ZodType<z.output<typeof BULK_QUERY>>;
  apply(queue: QueueControl, input: z.output<typeof BULK_QUERY> & { id: string }): Promise<unknown>;
}

export const CHANGE_ROUTES: readonly ChangeRoute[] = [
  ...MAIL_CHANGES.map(singleChangeRoute),
  ...MAIL_CHANGES.map(bulkChangeRoute),
];

const ROUTER = new Router<ReadRoute | ChangeRoute>([
  {
    method: 'GET',
    path: '/queue/messages',
    answer: (queue, input) => queue.list(filterOf(input), input.limit),
  },
  {
    method: 'GET',
    path: '/queue/summary',
    async answer(queue, input) {
      const { domains, countedAt } = await queue.summary(filterOf(input), input.by);
      if (countedAt === undefined) return domains;
      const modified = new Date(countedAt).toUTCString();
      return json(200, domains, { 'last-modified': modified, 'cache-control': 'no-store' });
    },
  },
  {
    method: 'GET',
    path: '/queue/destinations',
    async answer(queue, { login, limit }) {
      if (login !== undefined) throw new HttpError(400, 'login: all logins share the destinations');
      return queue.overview(limit);
    },
  },
  { method: 'GET', path: MESSAGE_PATH, answer: showMessage },
  {
    method: 'GET',
    path: `${MESSAGE_PATH}/body`,
    answer: downloadMessage,
  },
  {
    method: 'GET',
    path: `${HISTORY_PATH}/{id}`,
    answer: (queue, input) => showHistory(queue.history, input),
  },
  ...CHANGE_ROUTES,
]);

/** `password` is null if none is configured: then nobody may read or change mail. */
export async function handleQueueRequest(
  queue: QueueControl,
  request: HttpRequest,
  password: string | null,
  audit: RequestAuditor,
): Promise<HttpResponse> {
  authorizeOperator(request, password);
  if (request.method === 'GET' && request.path === HISTORY_PATH) {
    const search = parseQuery(HISTORY_QUERY, request);
    return responseOf(await searchHistory(queue.history, search).catch(outageTo503));
  }
  const { route, fields } = await ROUTER.find(request.method, request.path);
  const { id } = fields;
  if (id !== undefined && !MESSAGE_ID.test(id)) throw new HttpError(404, 'not found');
  if ('answer' in route) {
    const input = { ...parseQuery(QUERY, request), id: id ?? '' };
    return responseOf(await route.answer(queue, input).catch(outageTo503));
  }
  const query = await parseChange(route.query, request);
  const run = (): Promise<unknown> => route.apply(queue, { ...query, id: id ?? '' });
  const filter = Object.fromEntries(request.query);
  const action = actionText(`${route.change} mail`, filter, id === undefined ? [] : [id]);
  return responseOf(await audit(request, action, run).catch(outageTo503));
}

function authorizeOperator(request: HttpRequest, password: string | null): void {
  if (password === null) {
    throw new HttpError(403, 'queued mail is not shown without a password: set metrics.token');
  }
  if (!hasPassword(request, password)) {
    const ask = { 'www-authenticate': 'Basic realm="helios-smtp"' };
    throw new HttpError(401, 'the password is missing or wrong (metrics.token)', ask);
  }
  // Prevents CSRF: browsers add saved credentials to cross-site requests.
  if (request.method !== 'GET' && request.header('origin') !== undefined) {
    throw new HttpError(403, 'browser requests cannot change the queue');
  }
}

function outageTo503(error: unknown): never {
  if (error instanceof StoreUnavailableError) throw new HttpError(503, error.message);
  throw error;
}

function singleChangeRoute(change: MailChange): ChangeRoute {
  return {
    method: change === 'delete' ? 'DELETE' : 'POST',
    path: change === 'delete' ? MESSAGE_PATH : `${MESSAGE_PATH}/${change}`,
    change,
    query: z.strictObject({ login: loginField }),
    async apply(queue, { id, login }) {
      await checkLogin(queue, { id, login });
      const refusals: string[] = [];
      const [isChanged] = await queue.change(
        change,
        [id],
        (one) => refusals.push(describeRefusal(one)),
        login,
      );
      if (isChanged) return { changed: 1 };
      if (refusals.length > 0) throw new HttpError(409, refusals.join('; '));
      const { state } = await showMessage(queue, { id });
      throw new HttpError(
        409,
        change === 'resend' ? `${id} has no kept copy` : `${id} is ${state}`,
      );
    },
  };
}

function bulkChangeRoute(change: MailChange): ChangeRoute {
  return {
    method: 'POST',
    path: `/queue/${change}`,
    change,
    query: BULK_QUERY,
    async apply(queue, input) {
      const filter = bulkFilterOf(input, input.all !== undefined);
      if (filter !== null) return changeMatching(queue, change, filter);
      throw new HttpError(
        400,
        'a filter is required; expected from, to, login, state, older, or all=true',
      );
    },
  };
}
