// Rows on the lists that mail nodes share: suppressions, logins, domains, overrides and settings.

import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { countText } from '../../../../src/base/text/quantities.js';
import { OverrideStore } from '../../../../src/mail/limits/override-store.js';
import { pendingKey } from '../../../../src/mail/lists/domain-record.js';
import { loginWithoutPassword, withPassword } from '../../../../src/mail/lists/login-record.js';
import { SealedStore } from '../../../../src/mail/lists/sealed-store.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { SuppressionStore } from '../../../../src/mail/lists/suppression-store.js';
import { COUNTED_DAYS, LoginCounter } from '../../../../src/mail/queue/login-counts.js';
import { sendOne } from '../../../e2e/smtp/client.js';
import { eventually } from '../../../harness/waiting.js';
import {
  assertIncludes,
  cliRow,
  gatewayRow,
  LISTS_SECRET,
  mailCli,
  NAMESPACE,
  nodeRow,
  openStore,
  startNode,
} from '../mail-site.js';
import { dataSet } from '../row.js';
import type { Site } from '../site.js';

const DAY_MS = 86_400_000;
const PASSWORD = 'survey-password';
const WITH_AUTH = { smtp: { auth: { allow_without_tls: true } } };

function addressOf(number: number): string {
  return `customer.${number}@${number % 3 === 0 ? 'provider' : `d${number % 5_003}`}.example.net`;
}

const suppressions = dataSet({
  unit: 'suppressions',
  size: 1_000,
  async prepare(site) {
    const list = new SuppressionStore(await openStore(site), NAMESPACE, Date.now);
    const entries = Array.from({ length: site.size }, (_, number) => ({
      address: addressOf(number),
      source: 'complaint' as const,
      addedAt: Date.now(),
      expiresAt: null,
      reason: 'abuse report',
      login: `tenant${number % 100}`,
    }));
    await list.add(entries);
    const lines = entries.map((_, number) => `${addressOf(site.size + number)},hard bounce\n`);
    writeFileSync(join(site.directory, 'list.csv'), `email,reason\n${lines.join('')}`);
  },
  rows: [
    cliRow('smtp suppressions export', (size) => addressOf(size - 1)),
    cliRow('smtp suppressions list --source manual', (size) => `0 of ${countText(size)}`),
    gatewayRow('dashboard', 'suppressions', (size) => `"total":${size}`),
    gatewayRow('dashboard', 'suppressions?login=tenant7', () => 'tenant7'),
    cliRow('smtp suppressions remove --login tenant7', (size) => countText(size / 100)),
    {
      interface: 'CLI',
      feature: 'mail smtp suppressions import',
      async call(site) {
        const output = await mailCli(site, `smtp suppressions import ${site.directory}/list.csv`);
        assertIncludes(output, `Added ${countText(site.size)}`);
      },
    },
    cliRow('smtp suppressions remove --source complaint', () => 'Removed'),
  ],
});

/** Each login has an override, a pool and a month of counts. Every tenth has a domain. */
async function fillLogins(site: Site) {
  const store = await openStore(site);
  const sealed = new SealedStore(store, NAMESPACE, new Sealer([LISTS_SECRET]));
  const overrides = new OverrideStore(store, NAMESPACE);
  const counter = new LoginCounter(store, NAMESPACE);
  const now = Date.now();
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const key = { ...pendingKey('mail', privateKey, now), state: 'active' as const };
  const names = Array.from({ length: site.size }, (_, number) => `tenant${number}`);
  const add = async (number: number): Promise<void> => {
    const user = names[number]!;
    const name = `${user}.example.org`;
    await sealed.update('login', user, () =>
      withPassword(loginWithoutPassword(user), PASSWORD, now),
    );
    await overrides.set({ limit: 'user', target: user, max: '5000' });
    if (number % 10 === 0) await sealed.update('domain', name, () => ({ name, keys: [key] }));
    for (let ago = 0; ago < COUNTED_DAYS; ago += 1)
      counter.note({ user, receivedAt: now - ago * DAY_MS, isOwn: true }, 'sent', 1 + number);
  };
  await site.inBatches((numbers) => Promise.all(numbers.map(add)));
  await counter.save();
  const pools = [{ name: 'bulk', address: '127.0.0.1', helo: 'out.example.org' }];
  const login_pools = names.map((login) => ({ login, pool: 'bulk' }));
  const settings = JSON.stringify({ next_hop: { pools, login_pools } });
  writeFileSync(join(site.directory, 'shared.yaml'), settings);
  // Otherwise the nodes would take the flushed settings of the previous input for lost.
  await mailCli(site, 'smtp settings rollback 0');
  return { node: await startNode(site, WITH_AUTH) };
}

const logins = dataSet({
  unit: 'logins',
  size: 50,
  prepare: fillLogins,
  rows: [
    cliRow('smtp logins list', (size) => `tenant${size - 1}`),
    cliRow('smtp logins stats', (size) => `tenant${size - 1}`),
    cliRow('smtp logins add newcomer --senders any', () => 'newcomer'),
    cliRow('smtp domains list', () => 'tenant0.example.org'),
    cliRow('smtp overrides', (size) => `tenant${size - 1}`),
    cliRow('smtp set-limit user tenant1 100', () => 'tenant1'),
    cliRow('limits show user tenant2', () => 'user'),
    cliRow('smtp reseal', () => 'secret'),
    gatewayRow('dashboard', 'logins', () => 'tenant0'),
    gatewayRow('dashboard', 'login-stats', (size) => `"total":${size}`),
    gatewayRow('dashboard', 'domains', () => 'tenant0.example.org'),
    gatewayRow('dashboard', 'overrides', (size) => `tenant${size - 1}`),
    gatewayRow('dashboard', 'nodes', () => 'node_id'),
    nodeRow('GET /cluster/status', () => 'nodes'),
    {
      interface: 'SMTP',
      feature: 'mail node starts, and accepts a login',
      async call(site) {
        const { port, stop } = await startNode(site, WITH_AUTH);
        const login = [`tenant${site.size - 1}`, PASSWORD];
        assertIncludes(await sendOne(port, { login }), '250 ');
        return stop;
      },
    },
    {
      interface: 'CLI',
      feature: 'mail smtp settings apply, with pools',
      async call(site) {
        const output = await mailCli(site, `smtp settings apply ${site.directory}/shared.yaml`);
        assertIncludes(output, 'is stored');
      },
      probe: (_, { node }) => node.ping(),
    },
    {
      ...cliRow('smtp settings show', () => 'SMTP node'),
      async before(site) {
        await eventually('the node has sent a heartbeat', async () =>
          (await mailCli(site, 'smtp settings show')).includes('SMTP node'),
        );
      },
    },
  ],
});

export const MAIL_LISTS = [suppressions, logins];
