// A release with mutual TLS, the dashboard and backups: rotates its credentials, then restores it.

import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { type ConnectionOptions, connect } from 'node:tls';
import { Redis } from 'ioredis';
import { createCa, issueCertificate } from '../../../src/deploy/init/certificates.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';
import { ObjectStore } from '../../harness/object-store.js';
import { BRIDGE_ADDRESS } from './emulator.js';
import { Load, MAIL_VALUES } from './load.js';
import { type Site, slowly } from './site.js';

const BUCKET = 's3://bucket/helios';

export async function credentialsDrill(site: Site, sink: Sink): Promise<void> {
  const ca = await createCa('ca');
  const names = ['helios-redis', '*.helios', '*.helios-members'].map(
    (name) => `${name}.${site.domain}`,
  );
  const renew = async (): Promise<string> => {
    const { cert, key } = await issueCertificate(ca, 'helios', names);
    await site.writeSecret('tls', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca.cert });
    return new X509Certificate(cert).serialNumber;
  };
  await renew();
  const { AWS_ENDPOINT_URL: endpoint, ...keys } = (await ObjectStore.start(BRIDGE_ADDRESS)).env;
  await site.writeSecret('bucket', keys);
  const values = {
    mail: MAIL_VALUES,
    tls: { existingSecret: 'tls', authClients: true },
    backup: { to: BUCKET, endpoint, existingSecret: 'bucket' },
    dashboard: { enabled: true },
    networkPolicy: { enabled: true },
    serviceAccount: { create: true },
    config: { atlas: { report_primary: false, backup_log_interval: '2s' } },
  };
  await site.helm('install --wait', { ...values, replicaCount: 4 });
  await site.settle(4);
  const tls = { ca: ca.cert, ...(await issueCertificate(ca, 'client', [])) };
  const password = await site.password();
  const load = new Load(site, sink, {
    username: '',
    password,
    tls: { ...tls, servername: names[0]! },
  });
  const logins = await site.pod('helios-smtp').exec('bin/helios-cli', 'smtp', 'reseal');
  assert.equal(logins.code, 0, logins.output);
  await writeThroughSentinel(names[0]!, password, tls);
  await load.check('mutual TLS, and a Sentinel client in another namespace');

  await expectCertificate(site, load.credentials.tls!, await renew());
  await load.check('a renewed certificate, without a restart');

  await site.helm('upgrade --wait', values);
  await site.settle(3);
  await changePassword(site, load);
  await site.helm('rollback --wait');
  await site.settle(4);
  assert.equal(await site.password(), load.credentials.password);
  await load.check('a rollback keeps the new password, and adds a member that has missed it');
  await refuseInvalidConfig(site, values);
  await load.finish();

  await site.cli('call', 'SET', 'last', 'write');
  await slowly('the scheduled backup has the last write', async () =>
    /SET/i.test(await site.cli('log', 'last', '--from', BUCKET)),
  );
  await site.helm('uninstall');
  await site.kubectl('delete secret helios');
  await site.kubectl('delete persistentvolumeclaims --all');
  await site.helm('install --wait', { ...values, restore: { from: BUCKET } });
  await site.settle(3);
  await load.checkWrites();
  console.log('ok  a restore from the bucket, after the loss of all volumes and the Secret');

  await site.cli('call', 'SET', 'after', 'the restore');
  await site.kubectl('delete persistentvolumeclaim/data-helios-0 pod/helios-0');
  await site.settle(3);
  const { output } = await site.pod('helios-0').exec('bin/helios-cli', 'get', 'after');
  assert.equal(output, 'the restore\n');
  console.log(
    'ok  helios-0 loses its volume, and rejoins although the restore values are still set',
  );
  await site.helm('uninstall');
}

/** `values` also scale down, which must not begin. */
async function refuseInvalidConfig(site: Site, values: object): Promise<void> {
  const state = async () => [
    await site.kubectl('get configmap/helios configmap/helios-smtp -o jsonpath={..data}'),
    await site.kubectl('get statefulset/helios deployment/helios-smtp -o jsonpath={..generation}'),
    (await site.members()).length,
  ];
  const before = await state();
  const mail = { ...MAIL_VALUES, config: { queue: { lease: 'soon' } } };
  for (const [job, invalid, reason] of [
    ['helios-check', { config: { atlas: { maxclient: 5 } } }, /maxclient: unknown key/],
    ['helios-smtp-check', { mail }, /queue.lease/],
  ] as const) {
    const upgrade = site.helm('upgrade', { ...values, ...invalid });
    await assert.rejects(upgrade, /pre-upgrade hooks failed/);
    assert.match(site.pod(job).log, reason);
    assert.deepEqual(await state(), before);
  }
  console.log('ok  an upgrade with an invalid setting changes nothing');
}

async function writeThroughSentinel(host: string, password: string, tls: ConnectionOptions) {
  const client = new Redis({
    name: 'mymaster',
    sentinels: [{ host, port: 6379 }],
    password,
    sentinelPassword: password,
    tls,
    sentinelTLS: tls,
    enableTLSForSentinelMode: true,
    commandTimeout: 30_000,
  });
  assert.equal(await client.set('sentinel', 'works'), 'OK');
  client.disconnect();
}

async function expectCertificate(
  site: Site,
  tls: ConnectionOptions,
  serial: string,
): Promise<void> {
  const pods = site.endpoints('helios-dashboard');
  assert.notEqual(pods.length, 0);
  await slowly('all ports present the new certificate', async () => {
    for (const { plan, restarts } of pods) {
      for (const port of [6379, 8443]) {
        const socket = connect({ ...tls, host: plan.address, port });
        await once(socket, 'secureConnect');
        const { serialNumber } = socket.getPeerCertificate();
        socket.destroy();
        assert.deepEqual([serialNumber, restarts], [serial, 0]);
      }
    }
  });
}

/** Follows the steps in docs/deploy/kubernetes.md. */
async function changePassword(site: Site, load: Load): Promise<void> {
  const password = 'new/pass@word%41';
  const doctor = () => site.cli('--json', 'doctor');
  await site.kubectl(`patch secret helios -p ${JSON.stringify({ stringData: { password } })}`);
  await slowly('doctor names the remaining steps', async () => {
    const findings = await doctor();
    assert.match(findings, /another password is still valid/);
    assert.match(findings, /SMTP node [^"]*changes of its files are not loaded/);
  });
  await load.check('a changed Secret leaves the old password valid');

  load.credentials = { ...load.credentials, password };
  await site.kubectl('rollout restart deployment/helios-smtp');
  await site.kubectl('rollout status deployment/helios-smtp');
  const revoke = 'bin/helios-cli call -- CONFIG SET requirepass "$(cat /etc/helios/password)"';
  assert.equal((await site.pod('helios-0').exec('sh', '-c', revoke)).code, 0);
  await slowly('doctor is content', async () =>
    assert.doesNotMatch(await doctor(), /pass|secret|SMTP/),
  );
  await load.check('the old password is revoked');
}
