// The part of the deployment drill (npm run tool -- deploy) that takes a cluster of 0.13.0 through
// an upgrade, a rollback and a final upgrade. Each step runs under load, and is interrupted first.

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { hasRelease } from '../../harness/releases.js';
import { testHostChanges } from './host-changes.js';
import {
  CAN_RUN_SITE,
  DEPLOY_PAGE,
  MAIL_HOST,
  PRIVILEGED_PORT,
  ProductionSite,
  STORE_HOSTS,
} from './production-site.js';

const TIMEOUT_MS = 900_000;
const RESTARTS = ['node-.: restarting', 'node-.: restarting', 'mail-1: restarting'];

let site: ProductionSite;

async function interruptAt(steps: readonly string[], args = ''): Promise<void> {
  for (const step of steps) await site.interruptDeploy(step, args);
}

async function expectOnStores(field: RegExp): Promise<void> {
  for (const host of STORE_HOSTS)
    expect(await site.run(`helios-cli --host ${host} call INFO`)).toMatch(field);
}

/** Adds a route to a server that refuses to relay. */
async function addRefusingRoute(): Promise<void> {
  const file = 'helios-deploy/mail-1/etc/smtp.yaml';
  const route = `{ domain: reject.example.net, host: "${MAIL_HOST}:25" }`;
  await site.run(`sed -i 's/^next_hop: {/& routes: [${route}],/' ${file}`);
}

/** Queues a message that fails without a bounce, so that the mail node keeps it. */
async function failOneMessage(): Promise<void> {
  const addresses = "--mail-from '<>' --mail-rcpt bob@reject.example.net";
  await site.on(
    MAIL_HOST,
    `printf 'Subject: kept\\r\\n\\r\\nx\\r\\n' | curl -sS --noproxy '*' smtp://127.0.0.1/x ${addresses} -T -`,
  );
  await site.until('helios-cli queue --state failed', /can be resent/);
}

/** A failed start reverts the program, because the upgrade holds the feature level down. */
async function failUpgrade(): Promise<void> {
  await site.withEdits(async () => {
    await site.setOnStores({ metrics_port: PRIVILEGED_PORT });
    await site.deploy(4, 'node-3');
  });
  await site.until('helios-cli --host 10.0.0.3 call INFO server', /helios_version:0\.13\.0/);
}

export function testLifecycle(): void {
  const canRun = CAN_RUN_SITE && hasRelease('0.13.0');
  describe.skipIf(!canRun)('the life cycle of a cluster of 0.13.0', { timeout: TIMEOUT_MS }, () => {
    beforeAll(async () => {
      site = new ProductionSite();
      await site.installRelease('0.13.0');
    }, TIMEOUT_MS);
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') process.stderr.write(await site.logs());
    });
    afterAll(() => site.close());
    testUpgrades();
    testHostChanges(() => site);
  });
}

function testUpgrades(): void {
  it('upgrades, and stays at the feature level of 0.13.0', async () => {
    await site.underLoad(async () => {
      await interruptAt(['copying', 'backing up']);
      await failUpgrade();
      await interruptAt(RESTARTS);
      expect(await site.runSection(DEPLOY_PAGE, 'Upgrade')).toContain('The upgrade is not final');
    });
    await expectOnStores(/helios_version:0\.14\..*raft_feature_level:12\b/s);
    await site.until('helios-cli doctor', /the upgrade is not final/);
    const backup = '$(ls -d hosts/*/var/backups/helios/before-* | head -n 1)';
    expect(await site.run(`old/bin/helios-cli backup verify --from ${backup}`)).toContain(
      'is intact',
    );
  });

  it('rolls back with the writes, snapshots, passwords and mail of the new version', async () => {
    await site.underLoad(async () => {
      const oldUrl = /valkeys:[^"]+/.exec(await site.run('cat $HELIOS_PROFILE'))![0];
      await addRefusingRoute();
      await site.runSection(DEPLOY_PAGE, 'Rotate the passwords');
      await failOneMessage();
      for (const host of STORE_HOSTS) await site.run(`helios-cli --host ${host} call SAVE`);
      await site.run('helios-cli backup --to held');
      expect(await site.run('old/bin/helios-cli backup verify --from held')).toContain('is intact');
      await interruptAt(['backing up', ...RESTARTS], '--rollback');
      const output = await site.runSection(DEPLOY_PAGE, 'Roll back');
      expect(output).toMatch(/verified Helios 0.13.0\S* on 4/s);
      await site.until(`helios-cli --url ${oldUrl} get a`, /rejected the username or password/);
    });
    await expectOnStores(/helios_version:0\.13\.0/);
    await site.healthy();
    expect(await site.deploy(1, '--finalize')).toContain('Deploy without --finalize first');
  });

  it('upgrades again, and finalizes', async () => {
    await site.underLoad(async () => {
      await interruptAt(RESTARTS.slice(1));
      await site.runSection(DEPLOY_PAGE, 'Upgrade');
      expect(await site.run('helios-cli queue --state failed')).toContain('can be resent');
      await interruptAt(['node-.: reloading', 'verifying'], '--finalize');
      expect(await site.runSection(DEPLOY_PAGE, 'Finalize')).toContain('The upgrade is final');
    });
    await expectOnStores(/raft_feature_level:13\b/);
    await site.healthy();
    await site.run('! ls -d hosts/*/opt/helios/releases/0.13.*');
    expect(await site.deploy(1, '--rollback')).toContain('the hosts have no previous release');
  });
}
