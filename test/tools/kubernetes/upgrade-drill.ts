// Upgrades: one from the previous release that is rolled back, one that needs an outage, and one
// that repairs a broken pod.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { FLOOR_LEVEL } from '../../../src/base/feature-levels.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { TOLERATED_TAINT } from './emulator.js';
import { Load, MAIL_VALUES } from './load.js';
import { releasedImage } from './sandbox.js';
import { type Site, slowly } from './site.js';

const mail = { ...MAIL_VALUES, replicaCount: 1 };
const [repository, tag] = releasedImage(PREVIOUS_RELEASE).split(':');
const PREVIOUS = { mail, image: { repository, tag } };
const PREVIOUS_CHART = join(releaseDirectory(PREVIOUS_RELEASE), 'cluster-configs/helm');
const BELOW_FLOOR = { ...PREVIOUS, maxFeatureLevel: FLOOR_LEVEL - 1 };
const CAPPED = { mail, maxFeatureLevel: FLOOR_LEVEL };
const REPAIR = {
  tolerations: [{ key: TOLERATED_TAINT, operator: 'Exists' }],
  // Other drills cover this check, and the broken pod falls behind while it runs.
  skipConfigCheck: true,
};

export async function upgradeDrill(site: Site, sink: Sink): Promise<void> {
  await site.helm('install --wait', BELOW_FLOOR, PREVIOUS_CHART);
  await site.settle(3);
  await assert.rejects(site.helm('upgrade', CAPPED), /pre-upgrade hooks failed/);
  assert.match(site.pod('helios-rollout-check').log, /maxFeatureLevel=0 first/);
  await site.helm('upgrade --wait', PREVIOUS, PREVIOUS_CHART);
  const load = new Load(site, sink, { username: '', password: await site.password(), tls: null });
  await site.settle(3);
  await load.check(`the chart and the programs of ${PREVIOUS_RELEASE}`);

  await site.helm('upgrade --wait', CAPPED);
  await site.settle(3);
  assert.match(await site.cli('status'), /the upgrade is not final/);
  await site.cli('call', 'SAVE');
  await load.check('an upgrade with maxFeatureLevel is not final');

  await site.helm('rollback --wait');
  await site.settle(3);
  assert.deepEqual(storeImages(site), Array(3).fill(releasedImage(PREVIOUS_RELEASE)));
  await load.check(`helm rollback to ${PREVIOUS_RELEASE}`);
  await finish(site, load);
}

export async function outageDrill(site: Site): Promise<void> {
  await site.helm('install --wait', BELOW_FLOOR, PREVIOUS_CHART);
  await site.settle(3);
  await site.cli('set', 'kept', 'yes');
  await assert.rejects(site.helm('upgrade', { mail }), /pre-upgrade hooks failed/);
  await site.kubectl(/kubectl (delete .*)/.exec(site.pod('helios-rollout-check').log)![1]!);
  await site.helm('upgrade --wait', { mail });
  await site.settle(3);
  assert.equal(await site.cli('get', 'kept'), 'yes\n');
  assert.ok(!storeImages(site).includes(releasedImage(PREVIOUS_RELEASE)));
  console.log('a cluster below the floor is refused, and upgrades after the advised stop');
  await site.helm('uninstall');
}

export async function repairDrill(site: Site, sink: Sink): Promise<void> {
  await site.helm('install --wait', CAPPED);
  const load = new Load(site, sink, { username: '', password: await site.password(), tls: null });
  await site.settle(3);
  await repair(site, load);

  await slowly('the feature level rises', async () => {
    const info = await site.cli('call', 'INFO', 'raft');
    return Number(/raft_feature_level:(\d+)/.exec(info)![1]) > FLOOR_LEVEL;
  });
  await assert.rejects(
    site.helm('upgrade', { ...PREVIOUS, ...REPAIR }),
    /pre-upgrade hooks failed/,
  );
  assert.match(site.pod('helios-rollout-check').log, /The upgrade is final/);
  await load.check(`after finalization, the image of ${PREVIOUS_RELEASE} is refused`);
  await finish(site, load);
}

async function finish(site: Site, load: Load): Promise<void> {
  assert.deepEqual(
    site.pods.filter(({ restarts }) => restarts > 0).map(({ name }) => name),
    [],
  );
  await load.finish();
  await site.helm('uninstall');
}

function storeImages(site: Site): string[] {
  return site.endpoints('helios').map(({ plan }) => plan.manifest.spec.containers[0].image);
}

/** helios-0 cannot be scheduled until an upgrade gives it a toleration. The last step finalizes. */
async function repair(site: Site, load: Load): Promise<void> {
  site.emulator.unschedulable.add('helios-0');
  await site.kubectl('delete pod helios-0');
  const healthy = site.endpoints('helios');
  assert.equal(healthy.length, 2);
  let fewestReady = 2;
  const sampler = setInterval(() => {
    fewestReady = Math.min(fewestReady, site.endpoints('helios').length);
  }, 100);

  await site.helm('upgrade', { ...CAPPED, skipConfigCheck: true });
  await assert.rejects(site.helm('upgrade', { ...CAPPED, ...REPAIR }), /pre-upgrade hooks failed/);
  assert.match(site.pod('helios-rollout-check').log, /kubectl delete pod helios-0$/m);
  await load.check('with a pod down, only an upgrade that restarts no pod is accepted');

  await site.helm('upgrade', { ...CAPPED, ...REPAIR, updateStrategy: 'OnDelete' });
  await site.kubectl('delete pod helios-0');
  await site.settle(3);
  assert.ok(
    healthy.every(({ isTerminating }) => !isTerminating),
    'a healthy pod was restarted',
  );
  await site.helm('upgrade --wait', { mail, ...REPAIR });
  await site.settle(3);
  clearInterval(sampler);
  site.emulator.unschedulable.clear();
  assert.equal(fewestReady, 2);
  await load.check('an upgrade with OnDelete repairs that pod, and the others follow');
}
