// Deploys good and bad changes to the cluster of production.test.ts.

import { expect, it } from 'vitest';
import { MAIL_HOST, PRIVILEGED_PORT, type ProductionSite, STORE_HOSTS } from './production-site.js';

export function testDeployChanges(siteOf: () => ProductionSite): void {
  it('changes nothing in a second run, and warns of an old systemd', async () => {
    const site = siteOf();
    const before = await site.fingerprint();
    await site.on(MAIL_HOST, "echo 'systemd 245 (245.4)' >/etc/systemd-version");
    const output = await site.deploy(0);
    expect(output).toMatch(/is intact.*Nothing to change/s);
    expect(output.match(/\S+ has systemd \d+/g)).toEqual([`${MAIL_HOST} has systemd 245`]);
    expect(await site.fingerprint()).toBe(before);
  });

  it('applies each kind of setting, and restarts the leader last', async ({ task }) => {
    // A retry needs new values.
    const attempt = task.result?.retryCount ?? 0;
    const metrics = `127.0.0.1:${9191 + attempt}`;
    const maxmemory = 500_000_000 + attempt;
    const site = siteOf();
    await site.run('helios-cli call CONFIG SET maxmemory 400mb lfu-log-factor 7');
    await site.setOnStores({ maxmemory, maxclients: 900, metrics_port: metrics });
    const mailPid = await site.pid(MAIL_HOST);
    await site.underLoad(async () => {
      const leader = await site.leader();
      const output = await site.deploy(0);
      const restarted = output.match(/^\S+(?=: restarting \(observability.metrics_port)/gm)!;
      expect(restarted.toSorted()).toEqual(['node-1', 'node-2', 'node-3']);
      expect(restarted.at(-1)).toBe(leader);
      expect(output).toContain('the cluster has lfu-log-factor "7", but the files have "10"');
    });
    for (const host of STORE_HOSTS) await site.on(host, `curl -fs ${metrics}/livez`);
    const values = await site.run('helios-cli call CONFIG GET maxmemory maxclients lfu-log-factor');
    expect(values.match(new RegExp(`\\b(?:${maxmemory}|900|7)$`, 'gm'))).toHaveLength(3);
    expect(await site.pid(MAIL_HOST)).toBe(mailPid);
    await site.run('helios-cli call CONFIG SET lfu-log-factor 10');
  });

  it('reports the problems of all hosts, and changes nothing', async () => {
    const site = siteOf();
    const before = await site.fingerprint();
    await site.on('10.0.0.1', "sed -i 's/^ann/bob/' /etc/sudoers");
    await site.on(
      '10.0.0.3',
      "printf '#!/bin/sh\\necho v18.19.0' | install /dev/stdin /usr/local/bin/node",
    );
    await site.withEdits(async () => {
      await site.breakLogin('node-2');
      await site.run('echo >>helios-deploy/mail-1/etc/store.url');
      await site.run('echo other >helios-deploy/mail-1/identity');
      const output = await site.deploy(1).finally(async () => {
        await site.on('10.0.0.1', "sed -i 's/^bob/ann/' /etc/sudoers");
        await site.on('10.0.0.3', 'rm /usr/local/bin/node');
      });
      expect(output).toMatch(/node-1: .*sudo without a password/);
      expect(output).toMatch(/node-2: .*Make "ssh bob@10.0.0.2" work/);
      expect(output).toMatch(/node-3: .*Node is too old \(v18/);
      expect(output).toMatch(/mail-1: its host was deployed from another directory.*--adopt/);
    });
    expect(await site.fingerprint()).toBe(before);
  });

  it('validates the configuration as the service user', async () => {
    const site = siteOf();
    const before = await site.fingerprint();
    await site.on(MAIL_HOST, 'install -m 600 /etc/helios/smtp.key /etc/root.key');
    await site.withEdits(async () => {
      await site.run(
        "sed -i 's|/etc/helios/smtp.key|/etc/root.key|' helios-deploy/mail-1/etc/smtp.yaml",
      );
      await site.run("echo 'misspelt: 1' >>helios-deploy/node-3/etc/atlasd.yaml");
      expect(await site.deploy(1, 'node-3 mail-1')).toMatch(
        /node-3: .*unknown key.*mail-1: .*EACCES/s,
      );
    });
    expect(await site.fingerprint()).toBe(before);
  });

  it('rolls back a node that fails to start, and stops there', async () => {
    const site = siteOf();
    await site.withEdits(async () => {
      await site.setOnStores({ metrics_port: PRIVILEGED_PORT });
      const output = await site.deploy(4);
      expect(output).toMatch(/failed to start.*E_LISTEN.*previous files/s);
      expect(output.match(/: restarting/g)).toHaveLength(1);
    });
    await site.run('! grep :23 hosts/*/etc/helios/atlasd.yaml');
    await site.healthy();
  });
}
