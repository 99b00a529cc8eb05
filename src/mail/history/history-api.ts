// The history's HTTP API: parameters, limits and errors. The gateway and the mail nodes expose it.

import { z } from 'zod';
import { InvalidValue } from '../../config/problem.js';
import { HttpError } from '../../platform/http/http.js';
import { systemClock } from '../../platform/time/clock.js';
import { NO_LOGIN, parseLoginScope } from '../address/login-scope.js';
import { COUNTED_HOURS_MAX } from './counts.js';
import type { HistoryPage, MessageHistory } from './history-types.js';
import { parseAddressFilter, parseQueueAddressFilter } from './message-filter.js';
import { EXPECTED_TIME, OUTCOMES, parseQueryTime } from './query.js';
import { describeReach, type MailHistory } from './reader.js';
import { CURSOR_PATTERN } from './search.js';

const textField = z.string().min(1).optional();
const timeField = z
  .string()
  .transform((text) => parseQueryTime(text, systemClock.now()))
  .pipe(z.number(EXPECTED_TIME))
  .optional()
  .describe('An age such as 6h, or an ISO 8601 time');

function parsedField(parse: (text: string) => string | InvalidValue) {
  const field = z.string().transform((text, context) => {
    const value = parse(text);
    if (!(value instanceof InvalidValue)) return value;
    context.addIssue(value.what);
    return z.NEVER;
  });
  return field.optional();
}

export const loginField = parsedField(parseLoginScope).describe(
  `Only mail of this login; ${NO_LOGIN} for mail without a login`,
);

/** The fields of a MessageFilter. */
export const queueFilterFields = {
  from: parsedField(parseQueueAddressFilter).describe('Address or domain of the sender'),
  to: parsedField(parseQueueAddressFilter).describe('Address or domain of a recipient'),
  login: loginField,
};

const addressField = parsedField(parseAddressFilter);

export const searchFields = {
  from: addressField.describe('Address, domain or local part (bob@) of the sender'),
  to: addressField.describe('Address, domain or local part (bob@) of a recipient'),
  login: loginField,
  domain: textField.describe('Domain of the sender or a recipient'),
  message_id: textField,
  id: textField.describe('Queue ID'),
  outcome: z
    .string()
    .transform((text) => text.split(','))
    .pipe(z.array(z.enum(OUTCOMES)).max(OUTCOMES.length))
    .optional()
    .describe(`One or more of ${OUTCOMES.join(', ')}`),
  since: timeField,
  until: timeField,
  limit: z.coerce.number().int().min(1).max(500).default(50),
  cursor: z.string().regex(CURSOR_PATTERN).optional().describe('`next` of the previous page'),
};

/** With `login`, the message of another login counts as missing. */
export interface MessageReference {
  readonly id: string;
  readonly login?: string | undefined;
}

export const hoursField = z.coerce.number().int().min(1).max(COUNTED_HOURS_MAX).default(24);

export function searchHistory(
  history: MailHistory,
  input: z.output<z.ZodObject<typeof searchFields>>,
): Promise<HistoryPage> {
  const { message_id: messageId, outcome: outcomes, limit, cursor, ...query } = input;
  return history.search({ ...query, messageId, outcomes }, limit, cursor);
}

export async function showHistory(
  history: MailHistory,
  { id, login }: MessageReference,
): Promise<MessageHistory> {
  const message = await history.message(id, login);
  if (message !== null) return message;
  throw new HttpError(404, `${id} was not found; ${describeReach(await history.oldestAt())}`);
}
