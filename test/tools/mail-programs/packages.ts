// The Debian packages that `npm run tool -- mail-programs` unpacks.

import { RSPAMD_PACKAGES } from './rspamd.js';

export const PACKAGES = [
  'postfix',
  'exim4-base',
  'exim4-daemon-light',
  'libidn12',
  'opensmtpd',
  'swaks',
  'libnet-ssleay-perl',
  ...RSPAMD_PACKAGES,
];
