// Follows the walkthrough for transactional mail on empty hosts, and then the one for several
// customers. The workstation also plays the Internet: DNS, and a gateway that bounces late.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blockWith, commandsOfStep } from '../../harness/manual.js';
import { hasPrograms } from '../../harness/programs.js';
import { followCustomersPage } from './customers-page.js';
import { CAN_RUN_SITE, MAIL_HOST, ProductionSite } from './production-site.js';

const PAGE = 'docs/mail/transactional.md';
const CONFIG = 'helios-deploy/mail-1/etc/smtp.yaml';
const ZONE = `mail.example.org. A 203.0.113.4
example.net. MX 10 mx.example.net.
mx.example.net. A 10.0.0.100
`;
const SITE_FILES = 'node_modules/helios-atlas/site';

const commandsIn = (step: number): string[] => commandsOfStep(PAGE, step);

async function startInternet(site: ProductionSite): Promise<void> {
  writeFileSync(join(site.directory, 'zone'), ZONE);
  await site.run('echo nameserver 10.0.0.100 > resolv.conf');
  await site.run('mount --bind resolv.conf /etc/resolv.conf');
  // The scripts need the dependencies of the package.
  await site.run(`cp -r site ${SITE_FILES}`);
  await site.run(`node ${SITE_FILES}/dns.mjs zone > dns.log 2>&1 &`);
  await site.run(`node ${SITE_FILES}/gateway.mjs ${MAIL_HOST} > gateway.log 2>&1 &`);
}

async function deploy(site: ProductionSite): Promise<void> {
  for (const command of commandsIn(1)) {
    if (command === 'helios-cli deploy') {
      site.configure();
      // The page delivers directly, without the smarthost of the other tests.
      await site.run(
        `sed -i '/^next_hop: { host/d; s/^next_hop: {/& dns: [10.0.0.100],/' ${CONFIG}`,
      );
    }
    await site.run(command);
  }
}

async function followPages(site: ProductionSite): Promise<void> {
  await site.boot();
  await startInternet(site);
  await deploy(site);

  const [add, check] = commandsIn(2);
  await site.run(add!);
  const missing = await site.run(`! ${check} > checked && tee -a zone < checked`);
  expect(missing).toContain('bounces.example.org. MX 10 mail.example.org.');
  expect(await site.run(check!)).toMatch(/MX +ok +bounces\.example\.org/);

  writeFileSync(join(site.directory, 'webhook.mjs'), blockWith(PAGE, 'createServer'));
  for (const command of commandsIn(3).slice(0, -1)) await site.run(command);
  await site.until(commandsIn(3).at(-1)!, /has accepted the test event/);
  for (const command of commandsIn(4)) await site.run(command);
  await site.until(commandsIn(4).at(-1)!, /<ann@example\.net> delivered/);
  expect(await site.run('dkimverify < mailbox/ann@example.net')).toContain('signature ok');

  const [send, failures, suppressions] = commandsIn(5);
  await site.run(send!);
  expect(await site.until(failures!, /bounced/)).toBe(blockWith(PAGE, 'bounced: Permanent'));
  await site.until(suppressions!, /nobody@example\.net +bounce/);
  await site.run(send!);
  await site.until('helios-cli queue history --outcome discarded', /suppression list/);

  await followCustomersPage(site);
}

it.skipIf(!CAN_RUN_SITE || !hasPrograms('dkimverify'))(
  'leads from empty hosts to signed mail, a handled bounce and customers with their own pools',
  { timeout: 600_000 },
  async () => {
    const site = new ProductionSite();
    onTestFinished(() => site.close());
    await followPages(site).catch(async (error: unknown) => {
      throw new Error(await site.logs(), { cause: error });
    });
  },
);
