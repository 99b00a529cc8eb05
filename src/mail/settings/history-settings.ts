// The settings of the mail history and its webhooks.

import {
  boolean,
  choice,
  duration,
  type Kind,
  kind,
  list,
  size,
  text,
  words,
} from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { setting } from '../../config/setting.js';
import { parseLoginScope } from '../address/login-scope.js';
import { parseFields } from '../deliver/routing/item-fields.js';
import { DELIVERY_EVENT_TYPES } from '../history/events.js';
import { parseWebhookUrl, WEBHOOK_URL, type WebhookTarget } from '../history/webhook-request.js';

const DEFAULT_EVENTS = [...DELIVERY_EVENT_TYPES, 'complained'] as const;
const eventType = choice([...DEFAULT_EVENTS, 'held', 'released', 'deleted', 'discarded']);

const WEBHOOK_FIELDS = {
  url: kind(
    'url',
    WEBHOOK_URL,
    (value) => parseWebhookUrl(value) ?? new InvalidValue('is not valid'),
  ),
  secret: text('secret', '24 to 64 bytes in base64', /^(?:whsec_)?[A-Za-z0-9+/]{32,86}={0,2}$/),
  // A request's body has the type with this prefix.
  events: words({ ...eventType, parse: (name) => eventType.parse(name.replace(/^mail\./i, '')) }),
  login: list(kind('login', 'a login', parseLoginScope)),
};

const webhook: Kind<WebhookTarget> = kind(
  'webhook',
  'url, secret, and optionally events and login',
  (value) => {
    const fields = parseFields(value, WEBHOOK_FIELDS);
    if (fields instanceof InvalidValue) return fields;
    const { url, secret, events = DEFAULT_EVENTS, login: logins } = fields;
    if (url === undefined) return new InvalidValue('has no url');
    if (secret === undefined) return new InvalidValue('has no secret');
    if (events.length === 0) return new InvalidValue('has no events');
    if (logins?.length === 0) return new InvalidValue('has an empty login');
    return { url, key: secret.replace(/^whsec_/, ''), events, logins };
  },
  { optionalKeys: Object.keys(WEBHOOK_FIELDS) },
);

export const historySettings = {
  historyEnabled: setting(
    'history.enabled',
    boolean(),
    'true',
    'record what happens to each message',
  ),
  historyMaxAgeMs: setting(
    'history.max_age',
    duration('1m', '8760h'),
    '168h',
    'how long events are kept',
  ),
  historyMaxBytes: setting(
    'history.max_size',
    size('1mb', '2gb'),
    '32mb',
    'store memory for the history; a message takes up to about 1 KB',
  ),
  historySubjects: setting('history.subjects', boolean(), 'false', 'also record subjects'),
  webhooks: setting(
    'history.webhooks',
    list(webhook, false),
    '',
    'HTTP endpoints that receive events: url, secret, events, login',
    { secret: true },
  ),
};
