// `smtp logins webhook`: manages the webhooks of the stored logins.

import { actionText } from '../../../base/reports/audit-text.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { removeWebhook, setWebhook, testWebhook } from '../../admin/login-webhooks.js';
import { ListSummaries } from '../../lists/summaries.js';
import { NAMESPACE } from '../namespace.js';
import { openLists, openSealed } from './list-access.js';

export const LOGIN_WEBHOOK_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp logins webhook list',
    help: 'list the webhooks with their waiting events',
    options: [NAMESPACE],
    run: list,
  },
  {
    name: 'smtp logins webhook set',
    args: '<name> <url>',
    help: "send a login's events to this URL, and print a new signing secret once",
    options: [{ flags: '--new-secret', help: 'replace the signing secret' }, NAMESPACE],
    // The URL may contain a token.
    audit: ([name], given) => actionText(`set webhook of mail login ${name}`, given),
    run: set,
  },
  {
    name: 'smtp logins webhook test',
    args: '<name>',
    help: 'post a sample event from this host',
    options: [NAMESPACE],
    audit: ([name], given) => actionText(`test webhook of mail login ${name}`, given),
    async run({ session, args: [name = ''], given }) {
      const data = await testWebhook(await openSealed(session, given), name.trim());
      return { lines: [`The webhook of ${data.name} has accepted the test event.`], data };
    },
  },
  {
    name: 'smtp logins webhook remove',
    args: '<name>',
    help: 'delete the webhook and its waiting events',
    options: [NAMESPACE],
    audit: ([name], given) => actionText(`remove webhook of mail login ${name}`, given),
    async run({ session, args: [name = ''], given }) {
      const data = await removeWebhook(await openSealed(session, given), name.trim());
      return { lines: [`Removed the webhook of ${data.name}.`], data };
    },
  },
];

async function list({ session, given }: CliCall): Promise<Answer> {
  const { store, namespace } = await openLists(session, given);
  const summaries = new ListSummaries(store, namespace);
  const logins = await summaries.withWebhookHealth((await summaries.logins({})).items);
  const webhooks = logins.flatMap(({ name, webhook, webhookHealth }) => {
    const { waiting = 0, dropped = 0, failure = '' } = webhookHealth ?? {};
    return webhook === undefined ? [] : { name, origin: webhook, waiting, dropped, failure };
  });
  const rows = webhooks.map((row) => Object.values(row).map((value) => String(value) || '-'));
  const heading = ['LOGIN', 'ENDPOINT', 'WAITING', 'DROPPED', 'FAILURE'];
  const lines = rows.length === 0 ? ['No login has a webhook.'] : table(heading, rows);
  return { lines, data: { webhooks } };
}

async function set({ session, args: [name = '', url = ''], given }: CliCall): Promise<Answer> {
  const change = { url, newSecret: given.newSecret === true };
  const data = await setWebhook(await openSealed(session, given), name.trim(), change);
  const done = `Set the webhook of ${data.name}.`;
  if (data.secret === null) return { lines: [`${done} Its signing secret is unchanged.`], data };
  return { lines: [`${done} Its signing secret is shown only once:`, data.secret], data };
}
