// Upgrades a cluster that the previous release generated and deployed, under load.

import { describe, expect, it, onTestFinished } from 'vitest';
import { testLifecycle } from './deploy-lifecycle.js';
import { CAN_RUN_SITE, IS_DRILL, ProductionSite } from './production-site.js';

describe.skipIf(!IS_DRILL)('upgrades with deploy', () => {
  testLifecycle();

  it.skipIf(!CAN_RUN_SITE)(
    'upgrades a store node and a mail node on one host',
    { timeout: 900_000 },
    async () => {
      const site = new ProductionSite();
      onTestFinished(() => site.close());
      await site.boot();
      await site.run('helios-cli init root@10.0.0.1 --mail 10.0.0.1');
      await site.run('export HELIOS_PROFILE=$PWD/helios-deploy/admin/profile.yaml');
      expect(await site.deploy(0, '--dry-run')).toContain('mail-1: would start');
      await site.on(
        '10.0.0.1',
        '! id helios && [ ! -e /etc/helios ] && [ ! -e /opt/helios/releases ]',
      );
      await site.deploy(0);
      await site.run('helios-cli set kept yes');
      const newBuild = (name: string) =>
        site.run(`printf ${name} >node_modules/helios-atlas/dist/commit`);
      await newBuild('second');
      expect(await site.deploy(0)).toContain('unavailable while node-1 restarts');
      await site.on('10.0.0.1', 'systemctl stop helios-atlasd');
      await newBuild('third');
      await site.deploy(0);
      const releases = () => site.on('10.0.0.1', 'ls /opt/helios/releases');
      expect(await releases()).toMatch(/^\S+second\S+\n\S+third\S+\n$/);
      expect(await site.deploy(0, '--rollback')).toMatch(/Rolled back: .*second on 2 nodes/);
      expect(await releases()).toMatch(/^\S+second\S+\n$/);
      await site.run('helios-cli del kept');
      await site.run(
        'helios-cli restore --from hosts/10.0.0.1/var/backups/helios/before-*/node-1-* --match kept',
      );
      expect(await site.run('helios-cli get kept')).toBe('yes\n');
      await site.deploy(0, '--uninstall mail-1');
      await site.on('10.0.0.1', '[ -e /etc/helios/ca.pem ] && [ ! -e /etc/helios/smtp.yaml ]');
      await site.deploy(0);
    },
  );
});
