// Runs the restore runbooks of docs/operate/backup.md on the cluster of production.test.ts.

import { expect, it } from 'vitest';
import { inDrill, MAIL_HOST, type ProductionSite } from './production-site.js';

const PAGE = 'docs/operate/backup.md';
const BACKUPS = 'hosts/*/var/backups/helios';

let mistakes = 0;

/** Writes `user:1`, runs `mistake`, and sets AT to the time of the write. Returns the value. */
async function loseKey(site: ProductionSite, mistake: string): Promise<string> {
  const value = `value-${++mistakes}`;
  await site.until(`find ${BACKUPS}`, /backup\.json/);
  await site.run(`helios-cli set user:1 ${value} && ${mistake}`);
  const history = new RegExp(`^(\\S+) .*: SET user:1 ${value}\\n.*: (?:DEL|FLUSHALL)`, 'im');
  await site.until(`helios-cli log user:1 --from helios-deploy`, history);
  const [, time] = history.exec(await site.runSection(PAGE, 'Point-in-time recovery'))!;
  await site.run(`AT=${time}`);
  return value;
}

/** Queues a message that cannot reach the smarthost while `action` runs. Returns its queue ID. */
async function withStuckMessage(
  site: ProductionSite,
  action: () => Promise<unknown>,
): Promise<string> {
  const send = `on-host ${MAIL_HOST} node $SITE/node_modules/helios-atlas/examples/send-mail.mjs 127.0.0.1:25`;
  const route = 'prohibit 10.0.0.100/32';
  await site.on(MAIL_HOST, `ip route add ${route} && systemctl restart helios-smtp`);
  try {
    const [, id] = /queued as (\w+)/i.exec(await site.until(send, /answered: 250/))!;
    await action();
    return id!;
  } finally {
    await site.on(MAIL_HOST, `ip route delete ${route}`);
    await site.run('helios-cli queue flush');
  }
}

/** `redisCli` returns the start of a redis-cli command for a host. */
export function testRestoreRunbooks(
  siteOf: () => ProductionSite,
  redisCli: (host: string) => Promise<string>,
): void {
  it('restores deleted keys without failing a request', async () => {
    const site = siteOf();
    const failures = await site.underLoad(async () => {
      const value = await loseKey(site, 'helios-cli del user:1');
      expect(await site.runSection(PAGE, 'Restore keys')).toMatch(
        /would restore 1 key.*1 key missing.*Restored 1 key.*1 key created/s,
      );
      expect(await site.run('helios-cli get user:1')).toContain(value);
    });
    expect(failures).toEqual({ failedWrites: 0, failedMessages: 0 });
    expect(await site.run('cat hosts/*/helios-atlasd.log')).toMatch(
      /restore keys user:.*1 changed/,
    );
  });

  it('refuses a restore while the host of a possibly newer backup is unreachable', async () => {
    const site = siteOf();
    await site.withEdits(async () => {
      await site.run("sed -i '/^node-2:/s/ }/, ssh: bob@10.0.0.2 }/' helios-deploy/hosts.yaml");
      const output = await site.run("! helios-cli restore --from helios-deploy --match '*'");
      expect(output).toMatch(/backups of node-2 cannot be read.*--accept-older/s);
    });
  });

  inDrill('runbook: undoes a FLUSHALL from the workstation, and recovers the mail', async () => {
    const site = siteOf();
    const flush = `${await redisCli('10.0.0.1')} FLUSHALL`;
    const id = await withStuckMessage(site, () => loseKey(site, flush));
    await site.run(`! grep -r ${id} mailbox`);
    expect(await site.runSection(PAGE, 'Restore keys')).toContain('Restored 1 key');
    expect(await site.runSection(PAGE, 'Recover flushed mail')).toMatch(/on hold.*released/s);
    await site.until(`grep -r ${id} mailbox`, new RegExp(id));
    await site.healthy();
  });

  it('restores the whole cluster while clients write, and holds the restored mail', async () => {
    const site = siteOf();
    const redis = await redisCli('10.0.0.2');
    await site.run(
      `rm -f count.stop; until [ -e count.stop ]; do ${redis} -r 20 -i 0.02 INCR count || sleep 0.2; done >count.log 2>&1 &`,
    );
    try {
      await site.until(`${redis} GET count`, /^\d+$/m);
      let value = '';
      const id = await withStuckMessage(site, async () => {
        value = await loseKey(site, 'helios-cli del user:1');
      });
      await site.until(`grep -r ${id} mailbox`, new RegExp(id));
      expect(await site.runSection(PAGE, 'Restore')).toMatch(/moved its data.*holding \d+ mess/s);
      expect(await site.run('helios-cli --host 10.0.0.3 get user:1')).toContain(value);
      expect(await site.run('helios-cli queue --state hold')).toContain(id);
      expect(await site.run(`grep -rl ${id} mailbox | wc -l`)).toBe('1\n');
      await site.run(`helios-cli queue delete ${id}`);
      await site.run('helios-cli set user:1 later');
      expect(await site.runSection(PAGE, 'Restore')).toContain('not restored again');
      expect(await site.run('helios-cli get user:1')).toBe('later\n');
      await site.run(`${redis} DEL count`);
      await site.until(`${redis} GET count`, /^\d+$/m);
    } finally {
      await site.run('touch count.stop');
    }
  }, 900_000);
}
