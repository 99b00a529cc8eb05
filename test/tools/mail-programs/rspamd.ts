// rspamd as the content filter of a mail node. It knows test patterns for each of its actions.

import { sendOne } from '../../e2e/smtp/client.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { eventually } from '../../harness/waiting.js';
import type { RootPlan } from './private-root.js';

export const RSPAMD_PACKAGES = [
  'rspamd',
  'libhyperscan5',
  'libluajit-5.1-2',
  'libluajit-5.1-common',
];

export function rspamdPlan(port: number): RootPlan {
  const at = '/etc/trial';
  // Omit rspamd's modules: they contact external servers and take minutes to compile lists.
  const config = `
options {
  pidfile = "${at}/pid"; control_socket = "${at}/control"; stats_file = "${at}/stats";
  url_tld = "${at}/domains"; filters = ""; disable_hyperscan = true; enable_test_patterns = true;
  explicit_modules = ["greylist"]; dns { nameserver = ["127.0.0.1"]; }
}
logging { type = "console"; level = "info"; }
worker "normal" { bind_socket = "127.0.0.1:${port}"; count = 1; }
actions { reject = 15; rewrite_subject = 8; add_header = 6; subject = "SPAM %s"; }
`;
  return {
    packages: RSPAMD_PACKAGES,
    users: [],
    files: { [`${at}/rspamd.conf`]: config, [`${at}/domains`]: 'test\n' },
    run: `exec rspamd -f -i -c ${at}/rspamd.conf`,
  };
}

/** Each action's test pattern selector, and the expected reply or header. */
const ACTIONS = [
  ['no', /^Subject: offer\r$/m],
  ['Y', /^X-Spam: Yes\r$/m],
  ['Z', /^Subject: SPAM offer\r$/m],
] as const;
const PATTERN = 'JS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X';

/** Tests the mail node on `port`, which uses this filter, and describes any failure. */
export async function filterProblem(port: number, sink: Sink): Promise<string> {
  const send = (selector: string) => {
    const to = [`filter-${selector}@out.test`];
    return sendOne(port, { to, body: `Subject: offer\r\n\r\n${selector}${PATTERN}\r\n` });
  };
  const refusal = await send('X');
  if (!refusal.startsWith('554 5.7.1')) return `spam got ${refusal}`;
  for (const [selector, expected] of ACTIONS) {
    const reply = await send(selector);
    if (!reply.startsWith('250')) return reply;
    const { text } = await eventually('the message arrives', () => {
      return sink.received.find(({ to }) => to.includes(`filter-${selector}@out.test`)) ?? null;
    });
    if (!expected.test(text)) return `${selector} has no ${expected}`;
  }
  return '';
}
