// Routes for the shared mail lists. The store lacks their secret, so only helios-cli can change
// logins and domains.

import { z } from 'zod';
import { actionText } from '../../base/audit-text.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { nullIfDenied } from '../../client/jobs/store.js';
import { parseAddress } from '../../mail/address/mailbox.js';
import { SUPPRESSION_SOURCES } from '../../mail/address/suppression-entry.js';
import { prepareSuppressing } from '../../mail/admin/suppressions.js';
import { parseQueryTime } from '../../mail/history/query.js';
import { ListSummaries } from '../../mail/lists/summaries.js';
import { SuppressionStore } from '../../mail/lists/suppression-store.js';
import { HttpError } from '../../platform/http.js';
import { type Call, type Route, route } from '../route.js';
import { namespace } from './mail.js';

type ListCall = Call<{ readonly namespace: string }>;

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

function summaries(call: ListCall): ListSummaries {
  return new ListSummaries(call.services.mail.storeForCaller(call), call.input.namespace);
}

function suppressions(call: ListCall): SuppressionStore {
  const store = call.services.mail.storeForCaller(call);
  return new SuppressionStore(store, call.input.namespace, () => call.server.group.now());
}

async function addSuppressions(call: ListCall, addresses: readonly string[], reason: string) {
  const store = call.services.mail.storeForCaller(call);
  const { namespace: prefix } = call.input;
  // The user of an unsubscribe link may lack access to the heartbeats.
  const nodes = (await lookAtCluster(store, prefix).catch(nullIfDenied))?.nodes ?? [];
  const warnings: string[] = [];
  const warn = (text: string): void => void warnings.push(text);
  const { clock } = call.server;
  await prepareSuppressing({ store, db: 0, namespace: prefix, nodes, clock, warn });
  const addedAt = Math.floor(call.server.group.now());
  const { added, isFull } = await suppressions(call).add(
    addresses.map((address) => ({ address, source: 'manual', addedAt, expiresAt: null, reason })),
  );
  if (isFull) throw new HttpError(507, `the suppression list is full after adding ${added}`);
  return { changed: added, ...(warnings.length > 0 && { warnings }) };
}

export const mailListRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/v1/mail/logins',
      permission: 'hget',
      summary: 'Lists the stored SMTP logins',
      input: nameSearch,
    },
    (call) => summaries(call).logins(call.input),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/mail/domains',
      permission: 'hget',
      summary: 'Lists the sending domains with their last DNS check',
      input: nameSearch,
    },
    (call) => summaries(call).domains(call.input),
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
        source: z.enum(SUPPRESSION_SOURCES).optional(),
        since: timeField,
        until: timeField,
      }),
    },
    (call) => {
      const { find, source, since, until, limit, cursor } = call.input;
      const timeOf = (text: string | undefined): number | undefined =>
        text === undefined ? undefined : parseQueryTime(text, call.server.group.now())!;
      const filter = {
        find: find || undefined,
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
      input: z.object({
        addresses: z
          .array(
            z.string().max(1_000).transform(parseAddress).pipe(z.string('expected an address')),
          )
          .min(1)
          .max(ADDRESSES_MAX),
        reason: z.string().max(200).default('').describe('Shown in the list and in the 550 reply'),
        namespace,
      }),
    },
    (call) => addSuppressions(call, call.input.addresses, call.input.reason),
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
        namespace,
      }),
    },
    async (call) => {
      const { address } = call.input;
      const changed = await suppressions(call).remove({ find: address });
      if (changed === 0) throw new HttpError(404, `${address} is not suppressed`);
      return { changed };
    },
  ),
];
