// The part of the deployment drill that starts with one host: it moves the cluster to another host,
// adds a read replica and a shard, and restores the shards.

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import {
  archive,
  bootStoreHosts,
  killDeployAt,
  mountSharedBackups,
  runDocumented,
} from './host-changes.js';
import { CAN_RUN_SITE, IS_DRILL, ProductionSite } from './production-site.js';

const TIMEOUT_MS = 600_000;
/** These keys are in different shards once the slots are balanced. */
const KEYS = ['a', 'b'];

let site: ProductionSite;

async function expectValues(value: string): Promise<void> {
  for (const key of KEYS) expect(await site.run(`helios-cli get ${key}`)).toBe(`${value}\n`);
}

async function archiveValues(value: string): Promise<void> {
  for (const key of KEYS) await archive(site, key, value);
}

describe.skipIf(!IS_DRILL || !CAN_RUN_SITE)(
  'a cluster of one host',
  { timeout: TIMEOUT_MS },
  () => {
    beforeAll(async () => {
      site = new ProductionSite();
      await site.boot();
      await mountSharedBackups(site, ['10.0.0.1', '10.0.0.2', '10.0.0.3']);
      await site.run('helios-cli init 10.0.0.2 --mail 10.0.0.4 --client shop');
      site.configure();
      // A quick move can remove the old member before the mail node has learned the new one.
      await site.run(
        "sed -i '/^store:/a\\  learn_members: false' helios-deploy/mail-1/etc/smtp.yaml",
      );
      await site.run('export HELIOS_PROFILE=$PWD/helios-deploy/admin/profile.yaml');
      await site.deploy(0);
      await archiveValues('first');
    }, TIMEOUT_MS);
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') process.stderr.write(await site.logs());
    });
    afterAll(() => site.close());

    it('moves to another host, and uninstalls the old one', async () => {
      await bootStoreHosts(site, '10.0.0.5');
      await runDocumented(site, 'helios-cli init replace 10.0.0.2=10.0.0.5');
      expect(await site.deploy(0, '--dry-run')).toMatch(/node-2: would join.*node-1: would leave/s);
      await killDeployAt(site, ['node-2: starting']);
      expect(await site.deploy(0)).toMatch(/voter; a copy of cluster.*mail-1: restarting/s);
      await expectValues('first');
      await site.on('10.0.0.2', '! systemctl is-active helios-atlasd');
      await site.on('10.0.0.2', 'ls /var/lib/helios/atlasd/set-aside-*/appendonlydir');
      await site.healthy();
    });

    it('takes the old host back as a read replica, and removes it', async () => {
      await site.run('helios-cli init add --replica 10.0.0.2');
      await site.deploy(0);
      expect(await site.run('helios-cli listpeers')).toMatch(/^id=node-3 role=learner/m);
      await runDocumented(site, 'helios-cli init remove node-3');
      await site.deploy(0);
      expect(await site.run('helios-cli listpeers')).not.toContain('node-3');
    });

    it('adds a shard without losing a write or a message', async () => {
      await bootStoreHosts(site, '10.0.0.8');
      await site.underLoad(async () => {
        await runDocumented(site, 'helios-cli init add --shard 2 10.0.0.8');
        await killDeployAt(site, ['adding shard 2']);
        await site.deploy(0);
        await site.run('helios-cli shards status --wait');
      });
      expect((await site.run('helios-cli shards')).match(/\b8,192\b/g)).toHaveLength(2);
      await expectValues('first');
      await site.run('helios-cli init remove 10.0.0.8');
      expect(await site.deploy(1)).toContain('shard 2 is still in use');
      await site.run('helios-cli init add --shard 2 10.0.0.8');
    });

    it('restores only the shard that was lost', async () => {
      await archiveValues('second');
      await bootStoreHosts(site, '10.0.0.8');
      expect(await site.deploy(1)).toContain('the hosts of shard 2 have no data');
      expect(await site.deploy(1, '--skip-backup')).toContain('--skip-backup hides its backups');
      expect(await site.deploy(0, '--restore')).toContain('shard 1 is not restored');
      await expectValues('second');
      await site.healthy();
    });

    it('restores all shards to a point in time', async () => {
      await archiveValues('third');
      const at = new Date().toISOString();
      await archiveValues('mistake');
      await killDeployAt(site, ['moved its data', 'claiming'], `--restore --at ${at}`);
      await site.deploy(0, `--restore --at ${at}`);
      await expectValues('third');
      await site.healthy();
    });
  },
);
