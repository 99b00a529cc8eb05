// The short deployment drill (npm run tool -- deploy-short), on hosts with real systemd. A cluster
// of the last release is upgraded, rebooted, grown, cut off from power, restored and uninstalled,
// while its operator makes the usual mistakes.

import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { hasRelease, releaseDirectory } from '../../harness/releases.js';
import { CAN_RUN_SYSTEMD, IS_DRILL, ProductionSite } from './production-site.js';

const TIMEOUT_MS = 600_000;
const FIRST = '10.0.0.1';
const ALL = [FIRST, '10.0.0.2', '10.0.0.3'];
const STORE_FILES = 'helios-deploy/node-*/etc/atlasd.yaml';
const MESSAGES = 6;

let site: ProductionSite;

const info = (): Promise<string> => site.until('helios-cli call INFO', /raft_feature_level/);

/** Returns the subjects once all are accepted, and the first ones await the smarthost's reply. */
async function sendMail(name: string): Promise<string[]> {
  const subjects = Array.from({ length: MESSAGES }, (_, at) => `${name}-${at}`);
  const curl =
    'curl -sS smtp://127.0.0.1/x --mail-from a@example.org --mail-rcpt b@example.net -T -';
  await site.until(`on-host ${FIRST} curl -s 127.0.0.1:8080/readyz -w '%{http_code}'`, /200$/);
  await site.on(
    FIRST,
    subjects.map((each) => `printf 'Subject: ${each}\\r\\n\\r\\nx\\r\\n' | ${curl}`).join(' && '),
  );
  await site.until('cat smarthost.log', new RegExp(`^${subjects.at(-1)}$`, 'm'));
  return subjects;
}

/** What the smarthost has received, once the queue is empty. */
async function received(name: string): Promise<string[]> {
  await site.until('helios-cli queue flush; helios-cli queue', /^No messages/m);
  return (await site.run(`grep ^${name}- smarthost.log`)).trim().split('\n').sort();
}

/** The node's certificate expires, without an edit on the host that `deploy` would refuse. */
async function expireCertificate(): Promise<void> {
  const ca = '-CA helios-deploy/private/ca.pem -CAkey helios-deploy/private/ca.key';
  const files = `hosts/${FIRST}/etc/helios`;
  await site.run(`openssl req -new -key ${files}/atlasd.key -subj /CN=node-1 -out request`);
  await site.run(`echo subjectAltName=IP:${FIRST} >extensions`);
  await site.run(
    `openssl x509 -req -in request -extfile extensions ${ca} -days 0 -out expired.pem`,
  );
  await site.run(`cat expired.pem >${files}/atlasd.pem`);
  await site.run(`sha256sum <expired.pem | cut -c -64 >>$(ls ${files}/.installed-*-node-1)`);
  await site.on(FIRST, 'systemctl restart helios-atlasd');
  await site.until('helios-cli get kept', /expired/);
}

function testReleases(): void {
  it('does not call a Node too old that cannot start', async () => {
    const brokenNode = '#!/bin/sh\\necho libnode.so is missing >&2; exit 127';
    await site.on(FIRST, `printf '${brokenNode}' | install -D /dev/stdin /usr/local/bin/node`);
    const output = await site.deploy(1).finally(() => site.on(FIRST, 'rm /usr/local/bin/node'));
    expect(output).toMatch(/cannot run Node.*libnode.so is missing/s);
  });

  it('renews an expired certificate with a newer helios-cli', async () => {
    await expireCertificate();
    await site.run('helios-cli init renew');
    expect(await site.deploy(1)).toContain('run "helios-cli deploy --keep-release"');
    expect(await site.deploy(0, '--keep-release')).toMatch(
      /verified Helios 0\.13\.0\S* on 2 nodes/,
    );
    expect(await site.run('helios-cli get kept')).toBe('yes\n');
  });

  it('stays on the previous release after a rollback and a restart', async () => {
    expect(await site.deploy(0)).toContain('The upgrade is not final');
    expect(await info()).toMatch(/helios_version:0\.14\..*raft_feature_level:12\b/s);
    await site.deploy(0, '--rollback');
    expect(await site.deploy(0, '--restart')).toMatch(/node-1: restarting \(as requested/);
    expect(await info()).toContain('helios_version:0.13.0');
  });

  it('finalizes only when the store nodes are finalized', async () => {
    await site.deploy(0);
    expect(await site.deploy(0, '--finalize mail-1')).toContain('until you also finalize node-1');
    expect(await site.deploy(0)).toContain('The upgrade is not final');
    expect(await info()).toMatch(/raft_feature_level:12\b/);
    expect(await site.deploy(0, '--finalize')).toContain('The upgrade is final');
    expect(await info()).toMatch(/raft_feature_level:13\b/);
  });
}

function testHostFaults(): void {
  it('delivers the mail in flight once when the host reboots', async () => {
    const subjects = await sendMail('reboot');
    await site.reboot(FIRST);
    expect(await received('reboot')).toEqual(subjects);
    const journal = await site.on(FIRST, 'journalctl --output=cat _PID=1 | grep -i "stop.*helios"');
    expect(journal).toMatch(/Stopped helios-smtp.*\nStopping helios-atlasd.*\nStopped .*\n$/);
  });

  it('refuses a new address whose host lacks the data', async () => {
    await site.bootHosts(...ALL.slice(1));
    await site.withEdits(async () => {
      await site.run(`sed -i '/^node-1/s/${FIRST}/10.0.0.2/' helios-deploy/hosts.yaml`);
      await site.run('helios-cli init update');
      expect(await site.deploy(1)).toMatch(/its data is on 10.0.0.1.*init replace node-1=/s);
    });
    await site.run('[ ! -e hosts/10.0.0.2/etc/helios ]');
  });

  it('grows by a node whose data_dir is on its own disk', async () => {
    await site.run('helios-cli init add 10.0.0.2 10.0.0.3');
    const config = 'helios-deploy/node-3/etc/atlasd.yaml';
    await site.run(`sed -i 's|data_dir: .*|data_dir: /srv/disk|' ${config}`);
    await site.run(`sed -i 's|metrics_port: 127.0.0.1|metrics_port: 10.0.0.3|' ${config}`);
    await site.on(
      '10.0.0.3',
      "mkdir /srv/disk /opt/device && echo '/opt/device /srv/disk none bind' >/etc/fstab",
    );
    expect(await site.deploy(1)).toContain('/srv/disk is in /etc/fstab, but not mounted');
    await site.on('10.0.0.3', 'systemctl daemon-reload && mount /srv/disk');
    await site.deploy(0);
    await site.run('ls hosts/10.0.0.3/opt/device/appendonlydir');
  });

  it('keeps starting a node until its address arrives', async () => {
    const address = '10.0.0.3/24 dev eth0';
    await site.on('10.0.0.3', `ip address delete ${address}; ! systemctl restart helios-atlasd`);
    const restarts = 'on-host 10.0.0.3 systemctl show --property=NRestarts --value helios-atlasd';
    await site.until(restarts, /^(?:[6-9]|\d\d+)$/m);
    await site.on('10.0.0.3', `ip address add ${address}`);
    await site.until('helios-cli --host 10.0.0.3 get kept', /^yes$/m);
  });

  it('loses no message and no write when all hosts lose power', async () => {
    await site.run('helios-cli set before-the-cut kept');
    const subjects = await sendMail('cut');
    await site.run(`cut-power ${ALL.join(' ')}`);
    for (const host of ALL) await site.run(`boot-systemd-host ${host}`);
    const deliveries = await received('cut');
    expect([...new Set(deliveries)]).toEqual(subjects);
    // The cut has hit a delivery, whose reply was lost.
    expect(deliveries.length).toBeGreaterThan(subjects.length);
    await site.until('helios-cli --host 10.0.0.3 get before-the-cut', /^kept$/m);
  });
}

function testRestores(): void {
  it('restores a point in time from encrypted backups', async () => {
    const output = await site.run('helios-cli backup keygen helios-deploy/private/backup.key');
    await site.setOnStores({ backup_recipients: `[${/age1\w+/.exec(output)![0]}]` });
    const clearText = /before-\S+ is in clear text/;
    expect(await site.deploy(0)).toMatch(clearText);
    expect(await site.until('helios-cli backup list --from helios-deploy', /age1/)).toMatch(
      clearText,
    );
    await site.run('helios-cli set order right');
    const at = new Date().toISOString();
    await site.run('helios-cli set order mistaken');
    await site.until('helios-cli log order --from helios-deploy', /order mistaken$/m);
    await site.run('! grep -rE "AGE-SECRET|mistaken" hosts/*/var/backups hosts/*/etc/helios');
    await site.run('mv helios-deploy/private/backup.key helios-deploy/node-1/etc/');
    expect(await site.deploy(1)).toContain('would put a private key of the backups on the host');
    await site.run('mv helios-deploy/node-1/etc/backup.key .');
    await site.run('echo age-encryption.org/v1 >helios-deploy/private/backup.key');
    expect(await site.deploy(1, `--restore --at ${at}`)).toContain('--identity');
    expect(await site.deploy(0, `--restore --at ${at} --identity backup.key`)).toMatch(
      /--at sets writes aside.*verified Helios/s,
    );
    await site.run('mv backup.key helios-deploy/private/');
    expect(await site.run('helios-cli get order')).toBe('right\n');
  });

  it('does not restore over a survivor, and recovers as it advises', async () => {
    // The backups end here, as if their newer parts were on the lost hosts.
    await site.run(`sed -i 's/backup_log_interval: .*/backup_log_interval: 1h/' ${STORE_FILES}`);
    await site.deploy(0);
    await site.run('helios-cli backup --to saved && helios-cli --host 10.0.0.1 set order latest');
    await site.powerOff(...ALL.slice(1));
    await site.until(`! helios-cli --host ${FIRST} call RAFT.READY && echo down`, /^down$/m);
    await site.run('helios-cli init remove node-2 node-3');
    const refusal = await site.deploy(1, '--restore --from saved --old-hosts-gone');
    expect(refusal).toContain('node-1 (10.0.0.1) has newer data than the backup');
    const [, command] = /run "(helios-cli .* recover node-1)"/.exec(refusal)!;
    await site.until(`${command} && echo recovered`, /^recovered$/m);
    expect(await site.deploy(0)).toContain('goes from 3 voters to 1');
    expect(await site.run('helios-cli get order')).toBe('latest\n');
  });

  it('does not restore over a log that it cannot read', async () => {
    const manifest = '/var/lib/helios/atlasd/appendonlydir/appendonly.aof.manifest';
    await site.on(FIRST, `systemctl stop helios-smtp helios-atlasd && mv ${manifest} /root`);
    const restore = '--restore --from saved --old-hosts-gone';
    expect(await site.deploy(1, restore)).toMatch(/may have newer data.*put the files back/s);
    const forced = await site.deploy(0, `${restore} --force --dry-run`);
    expect(forced).toContain('mail-1: would be down during the restore');
    expect(forced).not.toContain('Restored');
    await site.on(FIRST, `mv /root/*.manifest ${manifest}`);
    await site.deploy(0);
    expect(await site.run('helios-cli get order')).toBe('latest\n');
  });

  it('has restorable backups again after the directory and its key are lost', async () => {
    await site.run('mv helios-deploy lost');
    await site.run(`helios-cli init ${FIRST} --mail ${FIRST} --encrypt-backups`);
    expect(await site.deploy(0, '--adopt --dry-run')).toContain('node-1: would add the new CA');
    await site.deploy(0, '--adopt');
    expect(await site.deploy(0)).not.toContain('no key here');
    await site.until('helios-cli restore --from helios-deploy --data-dir adopted', /^Restored/m);
  });

  it("uninstalls only the named cluster, and keeps another cluster's backups", async () => {
    const backups = `hosts/${FIRST}/var/backups/helios`;
    const other = '2026-01-01T000000Z-abcdef';
    await site.run(`cp -a $(ls -d saved/*) ${backups}/${other}`);
    await site.run(`sed -i 's/"cluster": "./"cluster": "x/' ${backups}/${other}/backup.json`);
    await site.run(`chown -R --reference=${backups} ${backups}`);
    await site.run('helios-cli init 10.0.0.9 --dir staging');
    const deletion = '--uninstall --delete-data --delete-backups';
    expect(await site.deploy(2, `${deletion} --profile staging/admin/profile.yaml`)).toContain(
      'names another cluster',
    );
    await site.deploy(0, '--uninstall --delete-data');
    expect(await site.deploy(0, deletion)).toContain(
      `other clusters in /var/backups/helios: ${other}`,
    );
    expect(await site.run(`ls ${backups}`)).toBe(`${other}\n`);
  });
}

const canRun = IS_DRILL && CAN_RUN_SYSTEMD && hasRelease('0.13.0');

describe.skipIf(!canRun)('a cluster on real systemd', { timeout: TIMEOUT_MS, retry: 0 }, () => {
  beforeAll(async () => {
    site = new ProductionSite('systemd');
    await site.run(`mkdir old && mount --rbind ${releaseDirectory('0.13.0')} old`);
    await site.boot([FIRST]);
    await site.run('node site/slow-smarthost.mjs 2600 8000 >smarthost.log &');
    await site.run(`old/bin/helios-cli init ${FIRST} --mail ${FIRST}`);
    site.configure();
    await site.run("sed -i 's/port: 2500/port: 2600/' helios-deploy/mail-1/etc/smtp.yaml");
    await site.run('old/bin/helios-cli deploy');
    await site.run('export HELIOS_PROFILE=$PWD/helios-deploy/admin/profile.yaml');
    await site.run('helios-cli set kept yes');
  }, TIMEOUT_MS);
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(await site.logs());
  });
  afterAll(() => site.close());

  testReleases();
  testHostFaults();
  testRestores();
});
