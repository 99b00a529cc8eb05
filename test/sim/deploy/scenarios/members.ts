// Changes of the inventory: members, roles, mail nodes and shards.

import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ONE_HOST, Operator, RESTORED, SINGLE, THREE, WITH_MAIL } from '../operator.js';

const stepsOf = ({ site }: Operator): string =>
  site.events.filter((event) => !event.startsWith('reload')).join(', ');

export function testMembers(): void {
  it('adds a node before it removes one, and keeps the old data', async () => {
    const op = await Operator.deployed(WITH_MAIL);
    await op.init('replace C=D M=N');
    rmSync(`${op.directory}/mail-1`, { recursive: true, force: true });
    op.host('A').firewalled.add(7000);
    await op.deploy('node-4', 1, 'node-4: its host cannot reach node-1');
    op.host('A').firewalled.clear();
    await op.deploy(
      '--dry-run',
      0,
      'node-4: would join',
      'node-3: would leave',
      'mail-1: would uninstall',
    );
    await op.deploy('node-4', 0, 'node-4: joining');
    expect(stepsOf(op)).toBe('start node-4, add node-4');
    await op.deploy(
      '',
      0,
      'removed; its data is set aside',
      'node-3: leaving',
      'node-3: uninstalling',
    );
    expect(stepsOf(op)).toBe('remove node-3, stop node-3, start mail-2, stop mail-1');
    const old = op.host('C');
    expect(old.files.names(old.dataDirectory)).toEqual([expect.stringContaining('set-aside-')]);
    expect([old.versionOf('helios-atlasd'), op.read('node-3/identity')]).toEqual(['', '']);
    expect([...op.site.heartbeats.keys()]).toEqual(['mail-2']);
  });

  it('replaces a lost host only with a quorum, and never forgets a running mail node', async () => {
    const op = await Operator.deployed(WITH_MAIL);
    await op.init('replace C=D');
    await op.init('remove M');
    op.stop('A', 'B', 'C');
    for (const letter of 'CM') op.host(letter).sshStatus = 255;
    op.host('B').catchUpMs = Infinity;
    await op.deploy('', 3, 'has no quorum, so its members cannot change');
    op.host('B').store!.caughtUpAt = 0;
    await op.deploy('', 3, 'is unreachable. If', 'mail-1: it is still running');
    expect(stepsOf(op)).toBe('start node-4, add node-4, remove node-3');
    op.site.hosts.delete('m.invalid');
    await op.deploy('', 0, 'Deployed');
  });

  it('moves a single node with its data', async () => {
    const op = await Operator.deployed(SINGLE);
    const { served } = op.site;
    op.edit('hosts.yaml', 'a.invalid', 'b.invalid');
    await op.init('update');
    await op.deploy('', 1, 'checking its former host', 'its data is on a.invalid');
    op.host('A').sshStatus = 255;
    await op.deploy('', 1, 'may be on the unreachable host');
    op.host('A').sshStatus = 0;
    op.edit('hosts.yaml', 'b.invalid', 'a.invalid');
    await op.init('update');
    await op.init('replace A=B');
    await op.deploy('', 0);
    expect(op.host('B').data).toEqual(served);
  });

  it("applies a role from the files, and keeps an operator's", async () => {
    const op = await Operator.deployed(THREE);
    const { members } = op.site.clusterOf(op.host('A').store!)!;
    await op.init('add D --replica');
    op.stop('A', 'B', 'C');
    await op.deploy('', 0, 'node-4: joining');
    op.edit('hosts.yaml', 'role: replica', 'role: voter');
    await op.init('update');
    members.set('node-2', 'replica');
    await op.deploy(
      '',
      0,
      'node-2 is a replica, but the files make it a voter',
      'node-4: becoming a voter',
    );
    expect([...members.values()]).toEqual(['voter', 'replica', 'voter', 'voter']);
  });

  it('fails if a restarted node serves another cluster', async () => {
    const op = await Operator.deployed(SINGLE);
    op.stop('A');
    op.site.onEvent = () => Object.assign(op.host('A'), { data: null });
    await op.deploy('', 3, 'serves cluster 00000002 instead of cluster 00000001');
  });

  it('leaves a node waiting that asks to join, and uninstalls one that is no member', async () => {
    const op = await Operator.deployed(THREE);
    const { members } = op.site.clusterOf(op.host('A').store!)!;
    op.site.hosts.delete('c.invalid');
    op.site.onEvent = () => members.delete('node-3');
    await op.deploy('', 0, 'node-3 asks to join', 'on 2 nodes');
    op.stop('C');
    await op.deploy('--uninstall --delete-data node-3', 0);
    await op.init('remove B');
    op.host('B').locks.set('\0helios-atlasd-deploy', (socket) => socket.end(''));
    await op.deploy('', 1, 'node-2: another deployment is still at work');
    op.host('B').locks.clear();
    await op.deploy('--uninstall', 0, 'node-2: uninstalling');
  });
}

export function testShards(): void {
  it('adds no shard after a recent cross-slot call, unless it is allowed', async () => {
    const op = await Operator.deployed(ONE_HOST);
    op.site.crossings = [['evalsha 1f', 9, 'bull:q:wait', 'bull:q:active', 5]];
    await op.deploy('', 0, 'Nothing to change');
    await op.init('add B --shard 2');
    await op.deploy('--force', 1, 'bull:q:wait', '--allow-cross-slot', 'No service was changed');
    await op.deploy('--allow-cross-slot', 0, 'adding shard 2');
    await op.deploy('', 0, 'Nothing to change');
  });

  it('adds, restores and removes a shard', async () => {
    const op = await Operator.deployed(ONE_HOST);
    const { site } = op;
    // A call of an hour ago, and one that a member of 0.13.0 reports without its age.
    site.crossings = [
      ['del', 1, 'a', 'b', 3600],
      ['evalsha 1f', 9, 'a', 'b'],
    ];
    const expectAllSlots = () =>
      expect(site.slots).toEqual(
        new Map(site.leaders.map(({ host }) => [host.data!.cluster, 8192])),
      );
    await op.init('add B --shard 2');
    site.replies.set('GROUPS REBALANCE', '-TRYAGAIN');
    await op.deploy('', 3, 'adding shard 2', 'shard 1: TRYAGAIN');
    site.replies.clear();
    await op.deploy('', 0, 'rebalancing in the background');
    expectAllSlots();
    site.replies.set('GROUPS STATUS', 'removed=yes');
    await op.deploy('', 0, 'was removed. Remove its nodes');
    site.replies.clear();
    await op.deploy('--restore --at 1', 1, '--at needs a time');
    await op.deploy('--restore --from x y z', 1, 'one for each shard (2)');
    await op.deploy('--restore', 1, 'shard 1 is not restored', 'has no backup of shard 2');

    site.write();
    site.backUp();
    const { writes } = op.host('B').data!;
    site.hosts.delete('b.invalid');
    await op.deploy('', 1, 'the hosts of shard 2 have no data');
    site.replies.set('GROUPS CLAIM', '-BUSY');
    await op.deploy(
      '--restore',
      3,
      'shard 1 is not restored',
      'only 8192 of 16384 slots are served: BUSY',
    );
    expect(op.events).toBe('stop mail-1, start node-2');
    site.replies.clear();
    await op.deploy('--restore', 0, ...RESTORED, 'not restored', 'claiming the slots');
    expect(op.events).toBe('GROUPS CLAIM, GROUPS REMOVE, start mail-1');
    expect(op.host('B').data!.writes).toEqual(writes);
    expectAllSlots();

    const own = op.directory;
    op.directory += '-new';
    await op.init('A B');
    await op.deploy('--adopt', 1, 'node-2: it is in another shard than node-1');
    op.directory = own;

    await op.init('remove B');
    await op.deploy('', 1, 'shard 2 is still in use. Run "helios-cli shards drain 0000');
    site.slots.clear();
    await op.deploy('', 1, 'shards drain SHARD');
    op.stop('B');
    await op.deploy('', 0, 'node-2: uninstalling');
  });
}
