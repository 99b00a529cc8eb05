// The life of a release: scaling, failures, upgrades and a reinstallation.

import assert from 'node:assert/strict';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { Load, MAIL_VALUES } from './load.js';
import { type Site, slowly } from './site.js';

function sized(replicaCount: number, more: object = {}): object {
  return { replicaCount, mail: MAIL_VALUES, ...more };
}

export async function scalingDrill(site: Site, sink: Sink): Promise<void> {
  await site.helm('install --wait', sized(3));
  const password = await site.password();
  const load = new Load(site, sink, { username: '', password, tls: null });
  await site.settle(3);
  await load.check('helm install');

  await scale(site, load);
  await refuseScaling(site, load);

  await site.helm('upgrade --wait', sized(5, { image: { repository: 'helios', tag: 'next' } }));
  await site.settle(5);
  const images = site.endpoints('helios').map(({ plan }) => plan.manifest.spec.containers[0].image);
  assert.deepEqual(images, Array(5).fill('helios:next'));
  await load.check('a rolling upgrade');
  const daemons = site.pods.filter(({ plan }) => plan.manifest.spec.restartPolicy !== 'Never');
  const unclean = daemons.filter(({ phase, restarts }) => phase === 'Failed' || restarts > 0);
  assert.deepEqual(
    unclean.map(({ name }) => name),
    [],
  );

  await loseLeaderAndVolume(site, load);

  await site.helm('uninstall');
  await site.stopped();
  await site.helm('install --wait', sized(5));
  assert.equal(await site.password(), password);
  await site.settle(5);
  await load.check('a reinstallation over the old volumes, with the old Secret');
  await load.finish();
  await site.helm('uninstall');
}

async function scale(site: Site, load: Load): Promise<void> {
  const original = site.endpoints('helios');
  await site.helm('upgrade --wait', sized(5));
  await site.settle(5);
  await load.check('3 to 5 members');

  await site.cli('transfer', 'helios-4');
  await site.helm('upgrade --wait', sized(3));
  await site.settle(3);
  assert.match(site.pod('helios-scale-down').log, /Removed helios-4/);
  await load.check('5 to 3 members, removing the leader');

  await site.helm('upgrade --wait', sized(5));
  await site.settle(5);
  assert.match(site.pod('helios-scale-up').log, /Wiped the outdated data of helios-4/);
  await load.check('3 to 5 members over the retained volumes');

  for (const count of [3, 5]) {
    await site.helm('rollback');
    await site.settle(count);
    await load.check(`helm rollback to ${count} members`);
  }
  assert.ok(
    original.every(({ isTerminating }) => !isTerminating),
    'scaling restarted a pod',
  );
}

async function refuseScaling(site: Site, load: Load): Promise<void> {
  const evict = (name: string) =>
    site.api.call('POST', `/api/v1/namespaces/${site.namespace}/pods/${name}/eviction`, {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name },
    });
  const resized = sized(3, { persistence: { size: '20Gi' } });
  await assert.rejects(site.helm('upgrade', resized), /persistence cannot change/);

  site.emulator.unschedulable.add('helios-1');
  await slowly('the eviction', () => evict('helios-1'));
  await slowly('helios-1 stops', async () => site.pod('helios-1').phase !== 'Running');
  await assert.rejects(evict('helios-2'), /disruption budget/);
  await assert.rejects(site.helm('upgrade', sized(3)), /pre-upgrade hooks failed/);
  assert.match(site.pod('helios-scale-down').log, /helios-1 must be healthy/);
  assert.equal(site.endpoints('helios-members').filter((pod) => !pod.isTerminating).length, 4);
  assert.equal((await site.members()).length, 5);
  site.emulator.unschedulable.clear();
  await site.settle(5);
  await load.check('a drain removes no member, and blocks a second drain and a scale-down');
}

async function loseLeaderAndVolume(site: Site, load: Load): Promise<void> {
  const members = await site.members();
  const leader = site.pod(members.find(({ role }) => role === 'leader')!.id!);
  leader.crash();
  await site.settle(5);
  assert.equal(leader.restarts, 1);
  await load.check('the leader is killed');

  const { uuid: lost } = members.find(({ id }) => id === 'helios-0')!;
  await site.kubectl('delete persistentvolumeclaim/data-helios-0 pod/helios-0');
  await site.settle(5);
  assert.ok((await site.members()).every(({ uuid }) => uuid !== lost));
  await load.check('helios-0 loses its volume');
}
