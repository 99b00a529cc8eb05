// Installations without a Helm release: examples/kubernetes, and the output of helm template.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { PREVIOUS_RELEASE, releaseDirectory } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { BRIDGE_ADDRESS } from './emulator.js';
import { Load, MAIL_VALUES } from './load.js';
import { type Manifest, ofKind, parseManifests, secretManifest } from './manifests.js';
import { releasedImage } from './sandbox.js';
import { type Site, slowly } from './site.js';

const LOGIN = { username: '', password: 'password-of-the-drill', tls: null };
const SECRET = { password: LOGIN.password, 'cluster-secret': 'a secret of this run' };

export async function examplesDrill(site: Site, sink: Sink): Promise<void> {
  await site.writeSecret('helios', SECRET);
  await applyExamples(site, releaseDirectory(PREVIOUS_RELEASE), releasedImage(PREVIOUS_RELEASE));
  const load = new Load(site, sink, LOGIN);
  await load.check(`the manifests and programs of ${PREVIOUS_RELEASE}`);

  await applyExamples(site, REPOSITORY, 'helios:latest');
  await site.settle(3);
  assert.match(await relayFromLoopback(site), /Relay access denied/);
  const probe = await site.pod('helios-smtp').exec('curl', '-fsS', 'http://[::1]:8080/readyz');
  assert.equal(probe.code, 0, probe.output);
  await load.check('the examples apply over them, refuse to relay, and answer probes over IPv6');

  const peers = [0, 1, 2, 3].map((at) => `helios-${at}:helios-${at}.helios-members:7000`);
  await site.kubectl('scale statefulset/helios --replicas=4');
  await site.cli('setpeers', peers.join('\n'));
  await site.settle(4);
  await load.check('scaling with kubectl and setpeers');
  await load.finish();
  await site.kubectl('delete statefulset/helios deployment/helios-smtp');
}

async function applyExamples(site: Site, checkout: string, image: string): Promise<void> {
  for (const file of ['store.yaml', 'mail.yaml']) {
    const text = readFileSync(join(checkout, 'examples/kubernetes', file), 'utf8')
      .replace('helios:latest', image)
      .replace('mailboxes.example.org', BRIDGE_ADDRESS);
    await site.kubectl('apply -f -', text);
  }
  await awaitRollout(site);
}

async function awaitRollout(site: Site): Promise<void> {
  await site.kubectl('rollout status statefulset/helios');
  await site.kubectl('rollout status deployment/helios-smtp');
}

/** Names a foreign recipient as a mesh's sidecar would, and returns the reply. Sends no message. */
async function relayFromLoopback(site: Site): Promise<string> {
  const client = new URL('../../e2e/smtp/client.js', import.meta.url);
  const script = `
    const client = (await import('${client}')).SmtpClient.open(2525, '127.0.0.1');
    await client.reply();
    await client.say('EHLO client.test');
    await client.say('MAIL FROM:<ann@example.com>');
    console.log(await client.say('RCPT TO:<bob@example.net>'));
    client.end();`;
  const pod = site.pod('helios-smtp');
  return (await pod.exec('node', '--input-type=module', '-e', script)).output;
}

export async function templateDrill(site: Site, sink: Sink): Promise<void> {
  await site.kubectl('create quota cpu --hard=requests.cpu=8,limits.cpu=16');
  await slowly('the quota applies', () => site.kubectl('get quota cpu -o jsonpath={.status.used}'));
  await sync(site, 5);
  const load = new Load(site, sink, LOGIN);
  await load.check('helm template, synced in phases with its Secret, under a CPU quota: 5 members');
  await sync(site, 3);
  await load.check('a sync to 3 members');
  await load.finish();
  await site.kubectl('delete statefulset/helios deployment/helios-smtp');
}

/** Applies the rendered chart in the order of Argo CD, which runs every hook on every sync. */
async function sync(site: Site, replicaCount: number): Promise<void> {
  const resources = { limits: { cpu: 1 } };
  const mail = { ...MAIL_VALUES, resources };
  const values = { replicaCount, resources, mail, auth: { existingSecret: 'own' } };
  const manifests: Manifest[] = [
    secretManifest('own', SECRET),
    ...parseManifests(await site.helm('template', values)),
  ];
  await site.kubectl('delete jobs --all');
  for (const phase of ['PreSync', 'Sync', 'PostSync']) {
    const items = manifests.filter(
      ({ metadata }) => (metadata.annotations?.['argocd.argoproj.io/hook'] ?? 'Sync') === phase,
    );
    await site.kubectl('apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    for (const { metadata } of ofKind(items, 'Job')) {
      await site.kubectl(`wait --for=condition=complete --timeout=3m job/${metadata.name}`);
    }
    if (phase === 'Sync') await awaitRollout(site);
  }
  await site.settle(replicaCount);
}
