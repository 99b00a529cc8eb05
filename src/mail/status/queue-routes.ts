// The mail queue over HTTP, for operators: a row and a function for each route.
//
//   GET    /queue/messages            the oldest; ?state= from= to= older= limit=
//   GET    /queue/messages/ID         envelope, header and last reply
//   GET    /queue/messages/ID/body    the message as it was received
//   POST   /queue/messages/ID/retry   also hold and release
//   DELETE /queue/messages/ID
//   GET    /queue/summary             messages by domain and age; ?by=from and the options above
//   POST   /queue/retry               all that fit the options; also hold, release and delete

import { z } from 'zod';
import { StoreUnavailable } from '../../client/connection/store.js';
import { parseDuration } from '../../config/duration.js';
import { HttpFault, type HttpRequest, type HttpResponse } from '../../platform/http.js';
import {
  MAIL_CHANGES,
  MAIL_STATES,
  type MailChange,
  type MailFilter,
  type QueueControl,
} from '../queue/queue-control.js';
import { hasPassword } from './http-password.js';

type Answer = (queue: QueueControl, query: Query, words: readonly string[]) => Promise<unknown>;

interface Row {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** Its groups are the words that the function gets. */
  readonly path: RegExp;
  /** Resolves with what becomes JSON, or with the bytes of a message. */
  readonly answer: Answer;
}

const ROWS: readonly Row[] = [
  { method: 'GET', path: /^messages$/, answer: list },
  { method: 'GET', path: /^messages\/([\w.-]+)$/, answer: show },
  { method: 'GET', path: /^messages\/([\w.-]+)\/body$/, answer: body },
  { method: 'POST', path: /^messages\/([\w.-]+)\/(retry|hold|release)$/, answer: change },
  { method: 'DELETE', path: /^messages\/([\w.-]+)$/, answer: remove },
  { method: 'GET', path: /^summary$/, answer: summary },
  { method: 'POST', path: /^(retry|hold|release|delete)$/, answer: changeAll },
];

export const QUEUE_PATH = '/queue/';
const LIMIT_MAX = 10_000;

const QUERY = z.strictObject({
  state: z
    .string()
    .transform((text) => text.split(','))
    .pipe(z.array(z.enum(MAIL_STATES)))
    .optional(),
  from: z.string().min(1).optional(),
  to: z.string().min(1).optional(),
  older: z
    .string()
    .transform((text, context) => {
      const ms = parseDuration(text);
      if (ms !== null) return ms;
      context.addIssue(`"${text}" is no duration; expected one such as 30m or 6h`);
      return z.NEVER;
    })
    .optional(),
  limit: z.coerce.number().int().min(1).max(LIMIT_MAX).default(1_000),
  by: z.enum(['from', 'to']).default('to'),
  all: z.literal('true').optional(),
});
type Query = z.infer<typeof QUERY>;

/** `password` is null if none is configured: then nobody may read or change mail. */
export async function answerQueue(
  queue: QueueControl,
  request: HttpRequest,
  password: string | null,
): Promise<HttpResponse> {
  checkOperator(request, password);
  const path = request.path.slice(QUEUE_PATH.length);
  const method = request.method === 'HEAD' ? 'GET' : request.method;
  const fitting = ROWS.filter((row) => row.path.test(path));
  const row = fitting.find((each) => each.method === method);
  if (row === undefined) {
    if (fitting.length === 0) throw new HttpFault(404, 'not found');
    const allow = fitting.map((each) => each.method).join(', ');
    throw new HttpFault(405, `expected ${allow}`, { allow });
  }
  const read = QUERY.safeParse(Object.fromEntries(request.query));
  if (!read.success) throw new HttpFault(400, read.error.issues.map(textOf).join('; '));
  const words = (row.path.exec(path) ?? []).slice(1);
  const answer = await row.answer(queue, read.data, words).catch(unavailable);
  const isMessage = Buffer.isBuffer(answer);
  const type = isMessage ? 'message/rfc822' : 'application/json';
  const headers = { 'content-type': type, 'cache-control': 'no-store' };
  return { status: 200, headers, body: isMessage ? answer : `${JSON.stringify(answer)}\n` };
}

function checkOperator(request: HttpRequest, password: string | null): void {
  if (password === null) {
    throw new HttpFault(403, 'queued mail is not shown without a password: set metrics.token');
  }
  if (!hasPassword(request, password)) {
    const ask = { 'www-authenticate': 'Basic realm="helios-smtp"' };
    throw new HttpFault(401, 'the password is missing or wrong (metrics.token)', ask);
  }
  // Browsers send a password that they know also for pages of other sites.
  if (request.method !== 'GET' && request.header('origin') !== undefined) {
    throw new HttpFault(403, 'pages in a browser cannot change the queue');
  }
}

function unavailable(error: unknown): never {
  if (error instanceof StoreUnavailable) throw new HttpFault(503, error.message);
  throw error;
}

function textOf({ path: [name], message }: z.core.$ZodIssue): string {
  return name === undefined ? message : `${String(name)}: ${message}`;
}

function filterOf({ state: states, from, to, older: olderThanMs }: Query): MailFilter {
  const given = Object.entries({ states, from, to, olderThanMs });
  return Object.fromEntries(given.filter(([, value]) => value !== undefined));
}

function list(queue: QueueControl, query: Query): Promise<unknown> {
  return queue.list(filterOf(query), query.limit);
}

async function show(queue: QueueControl, _: Query, [id = '']: readonly string[]): Promise<unknown> {
  return (await queue.show(id)) ?? notThere(id);
}

async function body(queue: QueueControl, _: Query, [id = '']: readonly string[]): Promise<unknown> {
  const parts = (await queue.body(id)) ?? notThere(id);
  const read: Buffer[] = [];
  for await (const part of parts) read.push(part);
  return Buffer.concat(read);
}

async function change(
  queue: QueueControl,
  _: Query,
  [id = '', what]: readonly string[],
): Promise<unknown> {
  const [isDone] = await queue.change(what as MailChange, [id]);
  if (isDone === true) return { changed: 1 };
  const { state } = (await queue.show(id)) ?? notThere(id);
  throw new HttpFault(409, `${id} is ${state}`);
}

function remove(queue: QueueControl, query: Query, [id = '']: readonly string[]): Promise<unknown> {
  return change(queue, query, [id, 'delete']);
}

function summary(queue: QueueControl, query: Query): Promise<unknown> {
  return queue.summary(filterOf(query), query.by);
}

async function changeAll(
  queue: QueueControl,
  query: Query,
  [word]: readonly string[],
): Promise<unknown> {
  const filter = filterOf(query);
  if (Object.keys(filter).length === 0 && query.all === undefined) {
    throw new HttpFault(400, 'which messages? expected from, to, state, older, or all=true');
  }
  const what = MAIL_CHANGES.find((each) => each === word)!;
  return { changed: await queue.changeAll(what, filter) };
}

function notThere(id: string): never {
  throw new HttpFault(404, `${id} is not in the queue: it was delivered, returned or deleted`);
}
