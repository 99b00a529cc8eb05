// The dashboard's status line and overview follow the mail nodes, although the store is healthy.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { HAS_BROWSER, navigate, openBrowser, openPage } from '../harness/browser.js';
import { startAlone } from '../harness/daemon.js';
import { FREE_HTTP_PORT, httpPort } from '../harness/http-api.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';
import { sendOne } from './smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from './smtp/node.js';

it.skipIf(!HAS_BROWSER)(
  'turns red while the only mail node is frozen, and copies the suggested command',
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const store = await startAlone(join(directory, 'data'), [FREE_HTTP_PORT]);
    onTestFinished(async () => void (await store.kill()));
    const browser = await openBrowser();
    onTestFinished(() => browser.close());
    const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(store)}/`);
    const queue = page.getByRole('region', { name: 'Mail queue' });
    await page.getByText('Fault tolerance').waitFor();
    expect(await queue.count()).toBe(0);

    const yaml = join(directory, 'mail.yaml');
    writeFileSync(yaml, testYaml({}));
    const storeUrl = `valkey://127.0.0.1:${store.port}`;
    const mail = spawnNode({ id: 'smtp-1', storeUrl, nextHopPort: 1 }, yaml);
    onTestFinished(() => endProcess(mail, 'SIGKILL'));
    const { smtp_port: port } = await registeredPorts('smtp-1', store);
    await queue.getByText('1 of 1 node in service').waitFor();
    await page.locator('#summary.good').waitFor();
    await eventually('the message is accepted', async () => /^250 /.test(await sendOne(port, {})));
    await queue.getByText('1 message').waitFor();

    mail.kill('SIGSTOP');
    await queue.getByText('0 of 1 node in service').waitFor();
    await page.context().grantPermissions(['clipboard-read']);
    await page.getByRole('button', { name: 'Copy helios-cli smtp remove smtp-1' }).click();
    expect(await page.evaluate('navigator.clipboard.readText()')).toBe(
      'helios-cli smtp remove smtp-1',
    );
    await navigate(page, 'Keys');
    await page.locator('#summary.bad', { hasText: /The only node answers\. \d problem/ }).waitFor();
  },
  180_000,
);
