// Settings of version 0.1.0 that have been replaced. legacy-translation.ts converts them.

import { choice, duration, integer, list, text } from '../../config/kinds.js';
import { type SettingOptions, setting } from '../../config/setting.js';

const domain = text('domain', 'a domain such as example.org');
const address = text('address', 'an IP address');
const legacy: SettingOptions = { isLegacy: true };

export const legacySettings = {
  recipientDomains: setting('smtp.recipient_domains', list(domain), '', '', legacy),
  rateMax: setting('rate_limit.max', integer(0, 1_000_000), '100', '', legacy),
  rateWindow: setting('rate_limit.window', duration('100ms', '24h'), '1m', '', legacy),
  rateCount: setting(
    'rate_limit.count',
    choice(['connection', 'message']),
    'connection',
    '',
    legacy,
  ),
  rateExempt: setting('rate_limit.exempt', list(address), '', '', legacy),
  pollInterval: setting('queue.poll_interval', duration('10ms', '1m'), '1s', '', {
    ...legacy,
    noEffect: 'the store notifies idle nodes immediately',
  }),
};
