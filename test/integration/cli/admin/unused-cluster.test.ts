// A restore may replace a cluster that has only the bookkeeping keys of mail nodes.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readProfile } from '../../../../src/cli/frame/profile.js';
import { terminalOn } from '../../../../src/cli/frame/terminal.js';
import { ClusterProbe, type LiveNode } from '../../../../src/deploy/cluster/cluster-probe.js';
import type { NodeFolder } from '../../../../src/deploy/files/node-folder.js';
import { NodeSettings } from '../../../../src/deploy/files/node-settings.js';
import { listKeys } from '../../../../src/mail/list-keys.js';
import { sendOne } from '../../../e2e/smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from '../../../e2e/smtp/node.js';
import { startAlone } from '../../../harness/daemon.js';
import { ask } from '../../../harness/resp-client.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';
import { eventually } from '../../../harness/waiting.js';

it("counts mail, lists and clients' keys as data, but not an idle mail node", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const store = await startAlone(join(directory, 'data'));
  onTestFinished(async () => void (await store.kill()));
  const storeUrl = `valkey://127.0.0.1:${store.port}`;
  writeFileSync(join(directory, 'mail.yaml'), testYaml({}));
  writeFileSync(join(directory, 'profile.yaml'), `url: ${storeUrl}`, { mode: 0o600 });
  const mail = spawnNode({ id: 'smtp-1', storeUrl, nextHopPort: 1 }, join(directory, 'mail.yaml'));
  onTestFinished(() => endProcess(mail, 'SIGKILL'));
  const { smtp_port: port } = await registeredPorts('smtp-1', store);

  const settings = new NodeSettings('helios-atlasd', {
    '/etc/helios/atlasd.yaml': btoa(`atlas:\n  listen: 127.0.0.1:${store.port}\n`),
  });
  const node = { id: 'node-1', host: '127.0.0.1', isStore: true, settings } as NodeFolder;
  const profile = await readProfile(join(directory, 'profile.yaml'));
  const probe = new ClusterProbe(terminalOn(process.stdout, process.stderr, {}), profile, [node]);
  const isUnused = async () =>
    probe.hasOnlyBookkeeping(node, ((await probe.status(node)) as LiveNode).info);

  const { sealed, suppressions } = listKeys('helios:mail:');
  for (const key of ['order', 'app:{cluster}:leader', sealed, suppressions]) {
    await ask(store.port, 'SET value 1');
    await ask(store.port, `COPY value ${key} DB 3`);
    await ask(store.port, 'DEL value');
    expect(await isUnused(), key).toBe(false);
    await ask(store.port, `EVAL redis.call('SELECT',3);redis.call('DEL',KEYS[1]) 1 ${key}`);
  }
  expect(await isUnused(), String(await ask(store.port, 'KEYS *'))).toBe(true);
  await eventually('the message is accepted', async () => /^250 /.test(await sendOne(port, {})));
  expect(await isUnused()).toBe(false);
});
