// The settings of the shared logins, sending domains and suppressions.

import { boolean, duration, list } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';
import { ipAddress } from '../deliver/routing/route-kinds.js';
import { listSecrets } from '../lists/sealing.js';

export const listSettings = {
  publicAddresses: setting(
    'next_hop.public_addresses',
    list(ipAddress),
    '',
    "this node's addresses outside NAT, for helios-cli smtp domains check",
  ),
  listSecrets: setting(
    'lists.secret',
    listSecrets,
    '',
    'enables and decrypts the logins, DKIM keys and shared settings in the store; list several during rotation',
    { secret: true },
  ),
  suppressionsEnabled: setting(
    'suppressions.enabled',
    boolean(),
    'false',
    'refuse suppressed recipients, and suppress those that are unknown or complain',
  ),
  suppressionTtlMs: setting(
    'suppressions.max_age',
    duration('1m', '8760h'),
    '720h',
    'how long a bounce suppresses its recipient',
  ),
};
