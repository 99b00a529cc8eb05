// STARTTLS and AUTH on custom servers, with the smtp-server that Helios depends on.

import { SMTPServer } from 'smtp-server';
import { CREATED, describeServerRules, waysWith } from './server-rules.js';

describeServerRules({ ...CREATED, ...waysWith(SMTPServer) });
