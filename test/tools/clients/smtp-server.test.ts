// STARTTLS and AUTH on custom servers whose program has an old copy of smtp-server.

import { createRequire } from 'node:module';
import { describe } from 'vitest';
import { describeServerRules, waysWith } from '../../e2e/smtp/server-rules.js';

describe.each(['3.13', '3.19'])('smtp-server %s', (version) => {
  const { SMTPServer } = createRequire(import.meta.url)(`smtp-server-${version}`);
  describeServerRules(waysWith(SMTPServer));
});
