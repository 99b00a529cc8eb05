// The settings that change mail from relay networks and logins before it is signed.

import { boolean, type Kind, kind, list, words } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { setting } from '../../config/setting.js';
import { aliasKind, mailboxKind } from '../address/alias-syntax.js';
import { isAscii } from '../address/domains.js';
import { rewriteRuleKind } from '../address/sender-rewriting.js';
import type { ConfiguredField } from '../message/submission-header.js';
import { tableFile } from './table-file.js';

const PROTECTED_FIELDS: ReadonlyMap<string, string> = new Map([
  ['received', 'reveals mail loops (rewrite.hide_client anonymizes it)'],
  ['x-helios-queue-id', 'reveals duplicate deliveries'],
  ['content-type', 'is needed to read the body'],
  ['content-transfer-encoding', 'is needed to read the body'],
]);

const fieldName = kind('name', 'the name of a header field', (text) => {
  const name = text.replace(/:$/, '');
  if (!/^\w[\w.-]*$/.test(name)) return new InvalidValue(`${quoted(text)} is not a field name`);
  const reason = PROTECTED_FIELDS.get(name.toLowerCase());
  return reason === undefined ? name : new InvalidValue(`${name} must stay, because it ${reason}`);
});

const field: Kind<ConfiguredField> = kind(
  'name:value',
  'a header field in ASCII, such as X-Environment: staging',
  (text) => {
    const [, given = text, value = ''] = /^([^:]*):\s*(.*)$/s.exec(text) ?? [];
    const name = fieldName.parse(given.trim());
    if (name instanceof InvalidValue) return name;
    if (/^(?:message-id|date)$/i.test(name)) {
      return new InvalidValue(`${name} differs for each message (remove it to get a new one)`);
    }
    if (value === '') return new InvalidValue(`${name} has no value`);
    if (isAscii(value)) return { name, value };
    return new InvalidValue(
      `the value of ${name} is not printable ASCII (encode it as in RFC 2047)`,
    );
  },
  { itemKeys: ['name', 'value'] },
);

export const rewriteSettings = {
  rewriteSenders: setting(
    'rewrite.senders',
    list(rewriteRuleKind),
    '',
    'replacements for envelope senders of mynetworks and authenticated users: root@host.local:ops@example.org; the sender * is a catch-all',
  ),
  rewriteFiles: setting(
    'rewrite.sender_files',
    list(tableFile),
    '',
    "more replacements, in the format of Postfix's generic and sender_canonical tables",
  ),
  rewriteFromHeader: setting(
    'rewrite.from_header',
    boolean(),
    'false',
    'also rewrite From, Sender and Reply-To, before DKIM signing',
  ),
  returnsToCatchAll: setting(
    'rewrite.return_body_to_catch_all',
    boolean(),
    'false',
    'bounces to the catch-all sender contain the message, not only its header',
  ),
  aliases: setting(
    'rewrite.aliases',
    list(aliasKind, false),
    '',
    'recipient aliases for mail from mynetworks and authenticated users: root:ann@example.org bob@example.org',
  ),
  aliasFiles: setting(
    'rewrite.alias_files',
    list(tableFile),
    '',
    "more aliases, in the format of Postfix's aliases and virtual tables",
  ),
  redirectTo: setting(
    'rewrite.redirect_to',
    words(mailboxKind),
    '',
    'mailboxes that get all of that mail and all bounces instead of the recipients, as for staging',
  ),
  removeHeaders: setting(
    'rewrite.remove_headers',
    words(fieldName),
    '',
    'header fields to remove from that mail',
  ),
  setHeaders: setting(
    'rewrite.set_headers',
    list(field, false),
    '',
    'header fields to add to that mail; they replace fields of the same name',
  ),
  hideClient: setting(
    'rewrite.hide_client',
    boolean(),
    'false',
    "omit the client's name and address from the Received fields of that mail",
  ),
};
