// The part of the deployment drill that changes the hosts: it replaces one, grows to five, loses
// all, and restores on new ones. It needs the site's three store nodes and its mail node.

import { expect, it } from 'vitest';
import { readPage } from '../../harness/manual.js';
import { MAIL_HOST, type ProductionSite, STORE_HOSTS } from './production-site.js';

const BACKUPS = '/var/backups/helios';
const TIMEOUT_MS = 900_000;
const SEND_MAIL = 'node $SITE/node_modules/helios-atlas/examples/send-mail.mjs 127.0.0.1:25';

/** Stands in for a file server, which outlives the hosts. Keeps the backups that they have. */
export async function mountSharedBackups(
  site: ProductionSite,
  hosts: readonly string[],
): Promise<void> {
  const shared = `${site.directory}/file-server`;
  await site.run(`mkdir -p ${shared}`);
  for (const host of hosts) {
    const copy = `if [ -d ${BACKUPS} ]; then cp -a ${BACKUPS}/. ${shared}; fi`;
    await site.on(host, `${copy}; mkdir -p ${BACKUPS} && mount -n --bind ${shared} ${BACKUPS}`);
  }
}

export async function bootStoreHosts(site: ProductionSite, ...hosts: string[]): Promise<void> {
  await site.bootHosts(...hosts);
  await mountSharedBackups(site, hosts);
}

/** Runs a command that the manual's table of membership changes lists. */
export function runDocumented(site: ProductionSite, command: string): Promise<string> {
  expect(readPage('docs/operate/members.md')).toContain(`\`${command}\``);
  return site.run(command);
}

/** Kills `helios-cli deploy` and its ssh processes at each step. The store need not serve. */
export async function killDeployAt(
  site: ProductionSite,
  steps: readonly string[],
  args = '',
): Promise<void> {
  for (const step of steps) {
    await site.run(`: >deploy.out; setsid helios-cli deploy ${args} >>deploy.out 2>&1 &`);
    await site.run(`until grep -q '${step}' deploy.out || ! kill -0 $!; do sleep 0.02; done`);
    const output = await site.run('kill -KILL -- -$!; killed=$?; cat deploy.out; [ $killed = 0 ]');
    process.stdout.write(`$ helios-cli deploy ${args}\n${output}(killed)\n`);
  }
}

/** Waits until the archived log has this write. */
export async function archive(site: ProductionSite, key: string, value: string): Promise<void> {
  await site.run(`helios-cli set ${key} ${value}`);
  await site.until(`helios-cli log ${key} --from file-server`, new RegExp(`${key} ${value}$`, 'm'));
}

async function membersOf(site: ProductionSite): Promise<string[]> {
  await site.healthy();
  return [...new Set((await site.run('helios-cli listpeers')).match(/(?<=^id=)\S+/gm))].sort();
}

export function testHostChanges(siteOf: () => ProductionSite): void {
  it('replaces a lost host without losing a write or a message', {
    timeout: TIMEOUT_MS,
  }, async () => {
    const site = siteOf();
    await mountSharedBackups(site, STORE_HOSTS);
    await bootStoreHosts(site, '10.0.0.5');
    await site.underLoad(async () => {
      await site.powerOff('10.0.0.2');
      await runDocumented(site, 'helios-cli init replace 10.0.0.2=10.0.0.5');
      await killDeployAt(site, ['node-4: starting', 'node-2: leaving', 'reloading']);
      await site.deploy(0);
    });
    expect(await membersOf(site)).toEqual(['node-1', 'node-3', 'node-4']);
    const setting = 'helios-cli --host 10.0.0.5 call CONFIG GET backup-log-interval';
    expect(await site.run(setting)).toBe(await site.run(setting.replace('.5', '.1')));
    await site.run('[ ! -e helios-deploy/node-2 ] && ! grep -rF 10.0.0.2 hosts/*/etc/helios');
  });

  it('grows to five without losing a write or a message', { timeout: TIMEOUT_MS }, async () => {
    const site = siteOf();
    await bootStoreHosts(site, '10.0.0.6', '10.0.0.7');
    const pid = await site.pid('10.0.0.1');
    await site.underLoad(async () => {
      await runDocumented(site, 'helios-cli init add 10.0.0.6 10.0.0.7');
      await killDeployAt(site, ['Added node-5', 'mail-1: re']);
      await site.deploy(0);
    });
    expect(await membersOf(site)).toHaveLength(5);
    expect(await site.run('helios-cli status')).toContain('5 of 5');
    expect(await site.pid('10.0.0.1')).toBe(pid);
  });

  it('loses all hosts, and restores on new ones', { timeout: TIMEOUT_MS }, async () => {
    const site = siteOf();
    const stores = (await site.run('grep ^node- helios-deploy/hosts.yaml')).match(/10[\d.]+/g)!;
    const lost = [...stores, MAIL_HOST];
    const moved = (host: string): string => host.replace(/\d$/, '1$&');
    const loadKeys = `helios-cli call EVAL "return #redis.call('KEYS', 'load:*')" 0`;
    const keys = await site.run(loadKeys);
    await site.on(
      MAIL_HOST,
      'ip route add prohibit 10.0.0.100/32 && systemctl restart helios-smtp',
    );
    const sent = await site.until(`on-host ${MAIL_HOST} ${SEND_MAIL}`, /answered: 250/);
    const [, message] = /queued as (\w+)/i.exec(sent)!;
    await archive(site, 'serial', '0');
    await site.run(
      'for n in $(seq 9999); do helios-cli set serial $n || break; done &>/dev/null &',
    );
    await site.until('helios-cli log serial --from file-server', /serial 3$/m);
    await site.powerOff(...lost);
    const log = await site.run('helios-cli log serial --from file-server');
    const [, lastArchived] = /serial (\d+)\n$/.exec(log)!;

    await bootStoreHosts(site, ...stores.map(moved));
    site.mailHost = moved(MAIL_HOST);
    await site.bootHosts(site.mailHost);
    await site.run(`helios-cli init replace ${lost.map((host) => `${host}=${moved(host)}`)}`);
    expect(await site.deploy(1)).toContain('add --restore');
    expect(await site.deploy(1, '--restore')).toContain('add --old-hosts-gone');
    const restore = '--restore --old-hosts-gone';
    await killDeployAt(site, ['copying the restored', ': starting'], restore);
    expect(await site.deploy(1)).toMatch(/the restore .* is unfinished/);
    await killDeployAt(site, ['holding the restored'], restore);
    await site.run('helios-cli set written-after-the-restore kept');
    expect(await site.deploy(0, restore)).toContain('holding 1 message');
    expect(await site.deploy(0, restore)).toContain('not restored again');

    expect(await membersOf(site)).toHaveLength(stores.length);
    expect(await site.run('helios-cli get serial')).toBe(`${lastArchived}\n`);
    expect(await site.run('helios-cli get written-after-the-restore')).toBe('kept\n');
    expect(await site.run(loadKeys)).toBe(keys);
    await site.run(`! grep -r ${message} mailbox && helios-cli queue release --all`);
    await site.until(`grep -r ${message} mailbox`, new RegExp(message!));
    await site.underLoad(() => site.healthy());
  });
}
