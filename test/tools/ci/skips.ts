// The only tests that CI may skip.

import { type Result, titleOf } from './results.js';

const NO_ADDRESS = 'needs a network interface other than loopback';

const ALLOWED: readonly (readonly [test: RegExp, reason: string])[] = [
  [/^e2e\/dashboard-faults\./, 'a long run: npm run tool -- dashboard'],
  [
    /^docs\/manual\/production(?:-shards\.|-systemd\.|-upgrade\.|\..* runbook: )/,
    'a long run: npm run tool -- deploy',
  ],
  [
    /^docs\/manual\/backup\..* while retention removes backups$/,
    'needs a real object store: npm run tool -- object-store',
  ],
  [/^e2e\/smtp\/proxy-kill\./, 'a long run: npm run tool -- long'],
  [
    /^docs\/manual\/installation\./,
    'installs from the registry for minutes: npm run tool -- package',
  ],
  [
    /^(?:docs\/manual\/postconf|e2e\/smtp\/real-postfix)\./,
    "Postfix would replace the machine's MTA",
  ],
  [
    /^e2e\/smtp\/real-rspamd\./,
    'rspamd installs as a service that fetches rules from the Internet',
  ],
  [/^e2e\/deploy-files\..* docker compose config$/, 'needs Docker with its Compose plugin'],
  [/^e2e\/smtp\/pools\..* IP version of each host$/, 'needs IPv6 on loopback'],
  [/^e2e\/smtp\/maintenance\..* hides mail addresses from remote clients/, NO_ADDRESS],
  [
    /^e2e\/smtp\/relay\..* (?:to other machines by default|a client that is not listed)$/,
    NO_ADDRESS,
  ],
];

/** Null if CI must run this test. */
export function reasonToSkip(result: Result): string | null {
  return ALLOWED.find(([test]) => test.test(titleOf(result)))?.[1] ?? null;
}
