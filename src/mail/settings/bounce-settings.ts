// The settings for late bounces, and for webhooks that replace bounce messages.

import { kind, list, text, words } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { setting } from '../../config/setting.js';
import { parseDomainEntry } from '../address/domains.js';
import { parseSenderKey } from '../deliver/routing/sender-table.js';

const domain = kind('domain', 'a domain such as bounces.example.org', (value) => {
  return parseDomainEntry(value) ?? new InvalidValue(`${quoted(value)} is not valid`);
});

const sender = kind('sender', 'an address or a domain', (value) => {
  const key = parseSenderKey(value.includes('@') ? value : `@${value}`);
  return key ?? new InvalidValue(`${quoted(value)} is not valid`);
});

export const bounceSettings = {
  returnDomains: setting(
    'bounces.return_domains',
    words(domain),
    '',
    'sender domains whose late bounces the nodes accept and read; .example.org: its subdomains',
  ),
  returnPathLogins: setting(
    'bounces.return_path_logins',
    list(text('name', 'the name of a login, * for all, or :none for mail without a login')),
    '',
    'logins whose SMTP mail leaves with an envelope sender in a return domain; *: all logins',
  ),
  webhookLogins: setting(
    'bounces.webhook_logins',
    list(text('name', 'the name of a login, or * for all with their own webhook')),
    '',
    'logins that get no bounce for a failure that a webhook acknowledges within an hour; *: all with their own webhook',
  ),
  webhookSenders: setting(
    'bounces.webhook_senders',
    words(sender),
    '',
    'sender addresses or domains that get no bounce for a failure that a webhook acknowledges within an hour',
  ),
};
