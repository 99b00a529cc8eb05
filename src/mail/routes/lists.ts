// Routes for the shared mail lists. The store lacks their secret, so it only relays the sealed
// changes of logins and domains to a mail node.

import { z } from 'zod';
import { actionText } from '../../base/reports/audit-text.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { nullIfDenied } from '../../client/jobs/store.js';
import { nameOf } from '../../gateway/access/roles.js';
import { type Call, type Route, route } from '../../gateway/route.js';
import { HttpError } from '../../platform/http/http.js';
import { NO_LOGIN } from '../address/login-scope.js';
import { EVERYBODY, SUPPRESSION_SOURCES } from '../address/suppression-entry.js';
import type { ListAccess } from '../admin/list-access.js';
import { relayRequest } from '../admin/relay.js';
import { parseAddresses, prepareSuppressing } from '../admin/suppressions.js';
import { SEALED_TEXT } from '../base/sealed-request.js';
import { loginField } from '../history/history-api.js';
import { parseQueryTime } from '../history/query.js';
import { ListSummaries } from '../lists/summaries.js';
import { SuppressionStore } from '../lists/suppression-store.js';
import { type MailCall, namespace, refusedLogin } from './fields.js';

/** The number of suppressions that one request examines. */
const SCAN_MAX = 50_000;

const ADDRESSES_MAX = 1_000;

const pageShape = {
  namespace,
  limit: z.coerce.number().int().min(1).max(1000).default(100),
  cursor: z.string().default('').describe('The value of next in the previous response'),
};
const nameSearch = z.object({
  ...pageShape,
  find: z.string().optional().describe('A part of the name'),
});
const timeField = z
  .string()
  .refine((text) => parseQueryTime(text, 0) !== null, 'expected a UTC time or an age such as 6h')
  .optional()
  .describe('A UTC time, or an age such as 6h');

const loginFilter = loginField.describe(
  `Only the entries of this login, of ${NO_LOGIN} or of ${EVERYBODY}`,
);
const addition = z.object({
  addresses: z
    .array(z.string().max(1_000, 'is not an address'))
    .min(1, 'expected at least one address')
    .max(ADDRESSES_MAX, 'expected at most 1,000 addresses at once'),
  login: loginField.describe(`Refuse only the mail of this login; ${NO_LOGIN}: without a login`),
  reason: z
    .string()
    .max(200, 'expected at most 200 characters')
    .default('')
    .describe('Shown in the list and in the 550 reply'),
  namespace,
});

function summaries(call: MailCall): ListSummaries {
  return new ListSummaries(call.store(), call.input.namespace);
}

function suppressions(call: MailCall): SuppressionStore {
  return new SuppressionStore(call.store(), call.input.namespace, () => call.server.group.now());
}

async function listAccess(call: MailCall, warnings: string[] = []): Promise<ListAccess> {
  const store = call.store();
  const { namespace: prefix } = call.input;
  // The user of an unsubscribe link may lack access to the heartbeats.
  const nodes = (await lookAtCluster(store, prefix).catch(nullIfDenied))?.nodes ?? [];
  const warn = (text: string): void => void warnings.push(text);
  return { store, db: 0, namespace: prefix, nodes, clock: call.server.clock, warn };
}

async function addSuppressions(call: Call<z.output<typeof addition>>) {
  const { reason, login } = call.input;
  const addresses = parseAddresses(call.input.addresses);
  const warnings: string[] = [];
  await prepareSuppressing(await listAccess(call, warnings), login);
  const addedAt = Math.floor(call.server.group.now());
  const { added, isFull } = await suppressions(call).add(
    addresses.map((address) => ({
      address,
      source: 'manual',
      addedAt,
      expiresAt: null,
      reason,
      login,
    })),
  );
  if (isFull) throw new HttpError(507, `the suppression list is full after adding ${added}`);
  return { changed: added, ...(warnings.length > 0 && { warnings }) };
}

export const listRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/mail/logins',
      permission: 'hget',
      summary: 'Lists the stored SMTP logins',
      input: nameSearch.extend({ login: loginField.describe('Only the login with this name') }),
    },
    async (call) => {
      const page = await summaries(call).logins({ ...call.input, name: call.input.login });
      return { ...page, items: await summaries(call).withWebhookHealth(page.items) };
    },
  ),
  route(
    {
      method: 'GET',
      path: '/v1/mail/domains',
      permission: 'hget',
      summary: 'Lists the sending domains with their last DNS check',
      input: nameSearch.extend({ login: refusedLogin }),
    },
    (call) => summaries(call).domains(call.input),
  ),
  route(
    {
      method: 'POST',
      path: '/v1/mail/sealed-requests',
      permission: 'hset',
      summary: "Relays the dashboard's encrypted change of a login or domain to a mail node",
      audit: () => 'relay a sealed request to a mail node',
      input: z.object({
        claim: z.string().max(200).describe('The mail token, up to its last dot'),
        sealed: z.string().regex(SEALED_TEXT),
        namespace,
      }),
    },
    async (call) => {
      const { claim, sealed } = call.input;
      const from = `${nameOf(call.caller!.user)} at ${call.request.connection.remote}`;
      const reply = await relayRequest(await listAccess(call), { claim, sealed, from });
      if (reply === null) throw new HttpError(403, 'the mail token is wrong or has expired');
      return { sealed: reply };
    },
  ),
  route(
    {
      method: 'GET',
      path: '/v1/mail/suppressions',
      permission: 'hget',
      summary: 'Searches the suppression list',
      input: z.object({
        ...pageShape,
        find: z.string().optional().describe('An address or a domain'),
        login: loginFilter,
        applies_to: loginField.describe('Only the entries of this login, and those for everybody'),
        source: z.enum(SUPPRESSION_SOURCES).optional(),
        since: timeField,
        until: timeField,
      }),
    },
    (call) => {
      const { find, login, source, since, until, limit, cursor } = call.input;
      const timeOf = (text: string | undefined): number | undefined =>
        text === undefined ? undefined : parseQueryTime(text, call.server.group.now())!;
      const filter = {
        find: find || undefined,
        login,
        appliesTo: call.input.applies_to,
        source,
        since: timeOf(since),
        until: timeOf(until),
      };
      return suppressions(call).search(filter, { limit, cursor, scanMax: SCAN_MAX });
    },
  ),
  route(
    {
      method: 'POST',
      path: '/v1/mail/suppressions',
      permission: 'evalsha',
      summary: 'Suppresses addresses permanently',
      audit: ({ addresses, reason, ...given }) =>
        actionText('add suppressions', { ...given, reason: reason || undefined }, addresses),
      input: addition,
    },
    addSuppressions,
  ),
  route(
    {
      method: 'DELETE',
      path: '/v1/mail/suppressions/{address}',
      permission: 'evalsha',
      summary: 'Removes an address from the suppression list',
      audit: ({ address, ...given }) => actionText('remove suppressions', given, [address]),
      input: z.object({
        address: z.string().regex(/^[^\s<@].*@./, 'expected an address'),
        login: loginFilter,
        namespace,
      }),
    },
    async (call) => {
      const { address, login } = call.input;
      const changed = await suppressions(call).remove({ find: address, login });
      if (changed === 0)
        throw new HttpError(404, `${address} is not suppressed${login ? ` for ${login}` : ''}`);
      return { changed };
    },
  ),
];
