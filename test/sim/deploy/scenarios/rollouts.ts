// Changes to running nodes: their order, the quorum, rollbacks, settings and upgrades.

import { expect, it } from 'vitest';
import { sampled } from '../../../harness/scale.js';
import type { ConfigFault } from '../daemon.js';
import { NEW, OLD, ONE_HOST, Operator, OUTAGE, SINGLE, THREE, WITH_MAIL } from '../operator.js';

const DROP_IN = 'node-1/systemd/helios-atlasd.service.d/own.conf';
const CONFIG = '/etc/helios/atlasd.yaml';

export function testRollouts(): void {
  it('restarts the leader last, and each node once the previous one has caught up', async () => {
    const op = await Operator.deployed(WITH_MAIL);
    for (const host of op.site.hosts.values()) host.catchUpMs = 5_000;
    Object.assign(op.host('B'), { loadMs: 130_000, catchUpMs: 40_000 });
    await op.deploy(
      '--restart --timeout=3m',
      0,
      'node-2: still working',
      'node-2: waiting: not ready',
    );
    expect(op.events).toBe('restart node-2, restart node-3, restart node-1, restart mail-1');
  });

  it('restarts no node that the quorum needs', async () => {
    const op = await Operator.deployed(THREE);
    const reason = 'node-1: a restart would lose the quorum, which needs node-3';
    op.host('C').store!.caughtUpAt = Infinity;
    await op.deploy('--restart node-1', 1, reason);
    op.stop('C');
    op.host('C').sshStatus = 255;
    op.editForRestart();
    await op.deploy(
      '--dry-run node-1',
      0,
      reason,
      'skipping node-3',
      'would restart (observability',
    );
    await op.deploy('node-1', 4, reason, 'skipping node-3');
    op.host('C').sshStatus = 0;
    op.host('A').firewalled.add(6379);
    await op.deploy('--restart node-1', 1, reason);
    op.host('B').firewalled.add(6379);
    await op.deploy('--restart node-1', 1, 'the quorum cannot be checked');
    for (const host of op.site.hosts.values()) host.firewalled.clear();
    await op.deploy('', 0);
    expect(op.events).toBe(
      'start node-3, reload node-2, restart node-2, reload node-1, restart node-1',
    );
  });

  it('waits for an election, but changes a cluster that stays down', async () => {
    const op = await Operator.deployed(WITH_MAIL);
    op.stop('C');
    op.host('B').store!.caughtUpAt = Date.now() + 8_000;
    await op.deploy('--restart node-1', 1, 'would lose the quorum');
    op.stop('B');
    await op.deploy('--restart node-1', 0, 'node-1 runs, but', 'not serving clients yet');
    await op.deploy('mail-1', 1, 'cannot be verified while the store is unavailable');
    op.host('A').catchUpMs = 5_000;
    op.editForRestart('crashes', 'node-1');
    await op.deploy('node-1', 4, 'it crashed');
    op.stop('M');
    await op.deploy('mail-1', 0, 'mail-1 runs, but');
  });

  it('rolls back the first node that rejects its change, and stops there', async () => {
    const op = await Operator.deployed(THREE);
    const host = op.host('B');
    const before = host.store!.files[CONFIG];
    const cases: [ConfigFault, string, string][] = [
      ['fails to reload', 'the reload failed: bad key\nhelios-cli: node-2 has its', 'reload'],
      ['fails to start', 'it failed to start\nhelios-cli:   the end of its log', 'restart start'],
      ['crashes', 'it crashed', 'restart start'],
      ['refuses clients', 'it does not answer', 'restart stop start'],
      ['finds no leader', 'it finds no leader', 'restart stop start'],
    ];
    for (const [fault, text, steps] of cases) {
      Object.assign(host, { loadMs: 3_000, catchUpMs: fault === 'crashes' ? 5_000 : 0 });
      op.editForRestart(fault);
      await op.deploy('', 4, text, 'previous files again.\nThe deployment stopped');
      expect(op.events.replace(/ node-2,?/g, '')).toBe(`reload ${steps}`);
      expect(host.store).toMatchObject({
        files: { [CONFIG]: before },
        config: { reloadError: '' },
      });
    }
    op.edit('node-*/etc/atlasd.yaml', /127.0.0.1:91.*/, '127.0.0.1:9090');
    await op.deploy('', 0, 'Nothing to change');
    host.results.set('systemctl restart', [1, '']);
    await op.deploy('--restart', 3, 'It still does not start');
  });

  it('leaves a slow node running, and confirms it in the next run', async () => {
    const op = await Operator.deployed(SINGLE);
    op.host('A').loadMs = 150_000;
    op.editForRestart();
    await op.deploy('--dry-run', 0, OUTAGE);
    await op.deploy('', 3, OUTAGE, 'it is still starting');
    await op.deploy('', 1, 'voter, loading', 'it is still starting');
    await op.deploy('', 0, 'node-1: up to date');
    op.host('A').loadMs = 0;
    op.editForRestart('times out');
    await op.deploy('', 3, OUTAGE, 'it has not caught up (no answer)');
    await op.deploy('', 3, 'an earlier change is not confirmed', 'no answer. It keeps running');
  });

  it('repairs a silent node first', async () => {
    const op = await Operator.deployed(THREE);
    op.stop('C');
    op.editForRestart('refuses clients', 'node-3');
    await op.deploy('', 3, 'node-3: it does not answer: ECONNREFUSED. Check the firewall');
    op.editForRestart();
    await op.deploy('', 0, 'node-3: restarting (ECONNREFUSED)');
    expect(op.site.events[0]).toBe('reload node-3');
  });

  it('restarts only for a change that a reload cannot apply', async () => {
    const op = await Operator.deployed(ONE_HOST);
    op.edit(DROP_IN, '', 'After=other.service\n');
    op.edit('mail-1/etc/smtp.yaml', /$/, '# edited\n');
    await op.deploy('', 0, 'node-1: reloading (own.conf)', 'mail-1: reloading (smtp.yaml)');
    op.edit(DROP_IN, /$/, 'Nice=1\n');
    op.edit('mail-1/etc/store.url', 'a.invalid', 'balancer.invalid');
    await op.deploy('', 0, OUTAGE);
    expect(op.events).toBe('restart node-1, restart mail-1');
    op.host('A').files.put('/usr/bin/node', 'a later version');
    await op.deploy('mail-1', 0, 'restarting (Node has changed)');
    op.edit('mail-1/etc/store.url', 'smtp:', '$&wrong');
    await op.deploy('mail-1', 1, 'its store login fails: WRONGPASS');
    op.edit('mail-1/etc/smtp.key', '', 'damaged');
    await op.deploy('mail-1', 1, 'its store login fails: bad certificate');
    op.set('tls_port', '6380');
    op.set('advertise_addr', 'a.invalid:6380');
    await op.deploy('node-1', 0, OUTAGE);
  });

  it('finishes a change wherever its agent was killed', async () => {
    const op = await Operator.deployed(SINGLE);
    const step = Math.ceil(60 / sampled(60));
    let changes = 0;
    for (let wasKilled = true; wasKilled; changes += step) {
      op.edit(DROP_IN, /.*/s, `Environment=RUN=${changes}\n`);
      wasKilled = (await op.run('', changes)).error.includes('the connection was lost');
      expect((await op.run('')).code).toBe(0);
    }
    expect(changes).toBeGreaterThan(40);
  });

  it('believes the daemon, and not the files', async () => {
    const op = await Operator.deployed(ONE_HOST);
    const host = op.host('A');
    const report = (config: object) => Object.assign(host.store!.config, config);
    report({ reloadError: 'earlier' });
    await op.deploy('', 0, 'node-1: reloading');
    op.site.onEvent = () => report({ needsReload: ['secret'] });
    report({ needsReload: ['secret'] });
    await op.deploy('', 3, 'not in effect: secret');
    host.results.set('systemctl reload', [0, '']);
    await op.deploy('', 4, 'the reload failed: it has not reloaded');
    op.stop('A');
    op.site.onEvent = () => Object.assign(host.store!, { version: NEW });
    await op.deploy('', 3, 'node-1: it runs Helios 0.14.0');
    await op.deploy('--dry-run', 0, OUTAGE, 'node-1: would restart (Helios 0.13.0)');
    host.catchUpMs = Infinity;
    op.site.heartbeats.clear();
    await op.deploy('mail-1', 3, 'the store has no heartbeat of the node ID mail-1');
  });
}

export function testSettings(): void {
  it('applies edits, keeps the values of CONFIG SET, and protects the data', async () => {
    const op = await Operator.deployed(SINGLE);
    const { config } = op.site.clusterOf(op.host('A').store!)!;
    op.set('maxmemory', '1000kb');
    await op.deploy('', 1, 'is below the data');
    await op.deploy('--dry-run --allow-low-maxmemory', 0, 'would set maxmemory to "1024000"');
    expect(config.get('maxmemory')).toBe('0');
    op.set('maxmemory', '1mb');
    await op.deploy('--json', 0, 'setting maxmemory', '"1048576"\n');
    expect(config.get('maxmemory')).toBe('1048576');
    config.set('maxmemory', '7').set('maxclients', '8').set('timeout', '9');
    const drift = 'the cluster has maxmemory "7", but the files have "1048576"';
    op.set('maxclients', '9');
    await op.deploy('--dry-run', 0, drift, 'would reload');
    await op.deploy('', 0, drift, 'node-1 has maxclients "8"');
    op.set('maxmemory', '1500kb');
    op.site.onEvent = () => op.site.write();
    await op.deploy('', 3, 'is below the data');
    op.set('maxmemory', '1mb');
    config.delete('maxclients');
    await op.deploy('', 0, drift);
    op.stop('A');
    op.set('maxmemory', '9kb');
    await op.deploy('', 1, 'cannot be measured now');
    op.set('maxmemory', '1gb');
    await op.deploy('', 0, 'setting maxmemory');
  });

  it('fails if the cluster ignores an edited user, and only warns of other users', async () => {
    const op = await Operator.deployed(SINGLE);
    op.edit('node-1/etc/atlasd.yaml', /$/, '# fault: keeps its users\n');
    await op.deploy('', 0, 'user app differs between the cluster and the files');
    op.edit('node-1/etc/users.acl', /$/, ' user  app on\n');
    await op.deploy('', 3, 'the cluster has not adopted: user app');
  });
}

export function testUpgrades(): void {
  const levelOf = (op: Operator) => op.site.clusterOf(op.site.leaders[0]!)!.level;
  const releasesOf = (op: Operator) => op.host('B').files.names('/opt/helios/releases');

  it('keeps the way back open until it is final, also for a replaced host', async () => {
    const op = await Operator.deployed(THREE);
    op.version = NEW;
    op.editForRestart('fails to start');
    await op.deploy('', 4, 'backing up to /srv/backups/before-0.14.0');
    expect(op.host('B').store!.version).toBe(OLD);
    op.editForRestart();
    op.set('tcp_keepalive', '5');
    await op.deploy('', 0, 'with --rollback to return to 0.13.0');
    op.site.hosts.delete('b.invalid');
    await op.deploy('', 0, 'node-2: copying Helios 0.13.0 for a rollback', 'a copy of cluster');
    expect([levelOf(op), releasesOf(op).length]).toEqual([12, 2]);
    await op.deploy(
      '--rollback',
      0,
      'leaving out atlas.tcp_keepalive',
      'Rolled back',
      'To stay on',
    );
    await op.deploy('', 0);
    op.set('max_feature_level', '12');
    await op.deploy('--finalize', 1, 'sets max_feature_level');
    op.set('max_feature_level', '');
    op.version = OLD;
    await op.deploy('--finalize --keep-release', 0, 'The upgrade is final.');
    expect([levelOf(op), releasesOf(op)]).toEqual([13, ['0.14.0-model']]);
    await op.deploy('', 1, 'whose data 0.13.0 may not open');
  });

  it('goes back only while the feature level allows it', async () => {
    const op = await Operator.deployed(THREE);
    const cluster = op.site.clusterOf(op.host('A').store!)!;
    op.version = NEW;
    await op.deploy('node-2 node-3', 0);
    await op.deploy('--keep-release', 1, 'the hosts run 0.13.0-model and 0.14.0-model');
    op.version = OLD;
    op.stop('C');
    await op.deploy('--dry-run', 0, 'node-3: would start (Helios 0.13.0)', 'lose the quorum');
    op.version = NEW;
    await op.deploy('', 0);
    cluster.level = 13;
    await op.deploy('--rollback', 1, 'its feature level has risen to 13');
    cluster.level = 12;
    cluster.members.set('outsider', 'replica');
    await op.deploy('--finalize', 3, 'its feature level is 12, not 13');
  });

  it('keeps the new program of a failed node if the feature level may have risen', async () => {
    const op = await Operator.deployed(SINGLE);
    const { files } = op.host('A');
    files.copy('/opt/helios/releases/0.13.0-model', '/usr/npm');
    files.find('/usr/local/sbin/helios-atlasd', false)!.link = '/usr/npm/bin/helios-atlasd';
    op.version = NEW;
    op.editForRestart('refuses clients');
    await op.deploy('', 4, OUTAGE, 'node-1: rolling back', 'It keeps the new program');
  });

  it('can be undone within one feature level, where it holds nothing back', async () => {
    const op = await Operator.create(SINGLE);
    op.version = '0.14.0';
    await op.deploy('', 0);
    op.version = '0.14.1';
    await op.deploy('', 0, OUTAGE, 'before-0.14.1');
    expect(op.host('A').files.text(CONFIG)).not.toContain('max_feature_level');
    await op.deploy('--rollback', 0, OUTAGE, 'verified Helios 0.14.0');
  });
}
