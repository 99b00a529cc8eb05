// Runs the page's commands for logins and domains in a sandbox that has a copy of site/, and
// verifies the signature of a message through each mail node.

import { expect } from 'vitest';
import { blockWith } from '../../harness/manual.js';

export const LISTS_PAGE = 'docs/mail/shared-lists.md';

interface Shell {
  run(command: string): Promise<string>;
  until(command: string, pattern: RegExp): Promise<string>;
}

export async function runListsPage(shell: Shell, nodes: readonly string[], mailbox: string) {
  const block = (text: string): string => blockWith(LISTS_PAGE, text).trim();
  const [password] = /^\w{40}$/m.exec(await shell.run(block('logins add')))!;
  await shell.run(`${block('domains add')} > records`);
  await shell.run('node site/dns.mjs records >/dev/null 2>&1 &');
  await shell.until('helios-cli smtp domains', /\bactive\b/);
  expect(await shell.run('helios-cli smtp domains check --dns 127.0.0.1')).toMatch(/DMARC +ok/);
  for (const node of nodes) {
    const send = `/usr/bin/python3 site/signed-mail.py ${node} ${password} ${mailbox}`;
    await shell.until(send, /verified: True/);
  }
  await shell.run(
    'helios-cli smtp logins remove shop && helios-cli smtp domains remove example.org',
  );
}
