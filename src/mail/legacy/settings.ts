// Settings that files for version 0.1.0 have, and this one has under other names.
// configuration.ts reads them.

import { choice, duration, integer, list, text } from '../../config/kinds.js';
import { type Extra, setting } from '../../config/setting.js';

const domain = text('domain', 'a domain such as example.org');
const address = text('address', 'an IP address');
const former: Extra = { isFormer: true };

export const formerSettings = {
  recipientDomains: setting('smtp.recipient_domains', list(domain), '', '', former),
  rateMax: setting('rate_limit.max', integer(0, 1_000_000), '100', '', former),
  rateWindow: setting('rate_limit.window', duration('100ms', '24h'), '1m', '', former),
  rateCount: setting(
    'rate_limit.count',
    choice(['connection', 'message']),
    'connection',
    '',
    former,
  ),
  rateExempt: setting('rate_limit.exempt', list(address), '', '', former),
  pollInterval: setting('queue.poll_interval', duration('10ms', '1m'), '1s', '', {
    ...former,
    noEffect: 'the store tells idle nodes of work at once',
  }),
};
