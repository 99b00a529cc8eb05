// In a real browser: the dashboard when its own node freezes, loses the quorum or is removed.

import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { withLoginCode } from '../../src/cli/monitoring/dashboard-address.js';
import { HAS_BROWSER, openBrowser } from '../harness/browser.js';
import { certificate } from '../harness/certificates.js';
import { Cluster } from '../harness/cluster.js';
import { ATLASD, Daemon } from '../harness/daemon.js';
import { FREE_HTTP_PORT, http, httpPort } from '../harness/http-api.js';
import { freePorts } from '../harness/ports.js';
import { hasPrivateNetworks, PrivateNetwork } from '../harness/private-network.js';
import { ask, RespClient } from '../harness/resp-client.js';
import { addressOf, ShardNodes } from '../harness/shards.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { eventually } from '../harness/waiting.js';

const PASSWORD = 'secret';

async function openTab(context: BrowserContext, url: string): Promise<Page> {
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

async function logIn(page: Page): Promise<void> {
  await page.getByLabel('Password').fill(PASSWORD);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.locator('.account').waitFor();
}

function summary(page: Page, text: string): Promise<void> {
  return page.locator('#summary', { hasText: text }).waitFor();
}

function links(page: Page): Promise<string[]> {
  return page.locator('.notice', { hasText: 'cannot switch' }).getByRole('link').allTextContents();
}

function freeze(...nodes: readonly Daemon[]): void {
  for (const node of nodes) node.pause();
  onTestFinished(() => {
    for (const node of nodes) if (node.paused) node.resume();
  });
}

describe.skipIf(!HAS_BROWSER)('the dashboard', () => {
  let browser: Browser;
  let cluster: Cluster;
  const urlOf = (node: Daemon, host = '127.0.0.1'): string => `http://${host}:${httpPort(node)}/`;

  /** Opens a page in a browser profile of its own. */
  async function open(url: string): Promise<Page> {
    const context = await browser.newContext();
    onTestFinished(() => context.close());
    return openTab(context, url);
  }

  async function openLoggedIn(url: string): Promise<Page> {
    const page = await open(url);
    await logIn(page);
    await summary(page, 'nodes answer');
    return page;
  }

  beforeAll(async () => {
    const all = [1, 2, 3];
    const ports = await freePorts(3);
    const flags = (node: number): string[] => [`-gateway-listen=127.0.0.1:${ports[node]}`];
    cluster = await Cluster.prepare([all, all, all], flags);
    [browser] = await Promise.all([openBrowser(), cluster.startAll()]);
    await cluster.ready();
    // The page's node is a follower in these tests, so that they wait for no election.
    const leader = await cluster.leader();
    cluster.daemons.sort((a, b) => Number(a === leader) - Number(b === leader));
    expect(await ask(leader.port, `ACL SETUSER default resetpass >${PASSWORD}`)).toBe('OK');
  });
  afterAll(async () => {
    await browser?.close();
    await cluster?.stop(/This node was removed/);
  });

  it("does not queue a tab's read behind the same slow read of another tab", async () => {
    const port = httpPort(cluster.daemons[0]!);
    let held = 0;
    // Playwright's routes would turn off the browser's cache, whose lock forms the queue.
    const proxy = createServer((incoming, outgoing) => {
      const { url: path, method, headers } = incoming;
      if (path === '/v1/diagnosis') return void held++;
      const forwarded = request({ host: '127.0.0.1', port, path, method, headers }, (answer) =>
        answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
      );
      incoming.pipe(forwarded).on('error', () => outgoing.destroy());
      outgoing.on('close', () => forwarded.destroy());
    });
    await once(proxy.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => proxy.close().closeAllConnections());
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/`;
    const first = await openLoggedIn(url);
    const second = await openTab(first.context(), url);
    await summary(second, 'nodes answer');
    await second.waitForResponse('**/v1/overview');
    expect(held).toBeGreaterThanOrEqual(2);
  });

  it.each([
    ['#/activity', /slowlog/],
    ['#/keys?key=0%2Fshown', /keys\/value/],
  ])('marks %s five seconds after the last answer of its source', async (view, source) => {
    const client = await RespClient.connect('127.0.0.1', cluster.daemons[0]!.port, 30_000);
    onTestFinished(() => client.close());
    await client.call(['AUTH', PASSWORD]);
    await client.call(['SET', 'shown', '1']);
    const page = await open('about:blank');
    await page.clock.install();
    await page.clock.pauseAt(Date.now() + 60_000);
    await page.goto(await withLoginCode(urlOf(cluster.daemons[0]!), 'default', PASSWORD));
    await page.locator('.account').waitFor();
    await Promise.all([page.waitForResponse(source), page.goto(urlOf(cluster.daemons[0]!) + view)]);
    await page.locator('[aria-busy]').first().waitFor({ state: 'detached' });
    await page.route(source, () => {});
    await Promise.all([page.waitForRequest(source), page.clock.runFor(2400)]);
    await page.clock.runFor(2600);
    await page.locator('.stale-note').first().waitFor();
  });

  it('moves its events and its login form to another member, or links to the others', async () => {
    const [own, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    const [events, alias, form] = await Promise.all([
      openLoggedIn(`${urlOf(own)}#/cluster/events`),
      openLoggedIn(`${urlOf(own, 'localhost')}#/cluster`),
      open(urlOf(own)),
    ]);
    await form.getByLabel('Password').waitFor();
    await form.waitForResponse('**/v1/dashboard/members');
    freeze(own);
    await logIn(form);
    // Only the other members observe this event.
    await events
      .getByRole('cell', { name: `${own.id} is silent.` })
      .last()
      .waitFor();
    await summary(alias, `${own.id} does not answer. Trying again.`);
    await alias.locator('.stale-note ~ * #nodes').waitFor();
    expect(await links(alias)).toEqual(others.map(({ id }) => id).sort());
    await alias.getByRole('link', { name: others[0].id }).click();
    await alias.waitForURL(`${urlOf(others[0])}#/cluster`);
  });

  it('sends an action to a member that answers, and lets the user leave one that waits', async () => {
    const [own] = cluster.daemons as [Daemon];
    const page = await openLoggedIn(`${urlOf(own)}#/jobs?queue=frozen`);
    const addJob = () => page.getByRole('button', { name: 'Add a job' }).click();
    await addJob();
    await page.getByLabel('Payload').fill('1');
    freeze(own);
    await page.getByRole('button', { name: 'Add', exact: true }).click();
    await page.getByText('1 job added.').waitFor();

    const answer = Promise.withResolvers<void>();
    await page.route('**/enqueue', (route) => answer.promise.then(() => route.abort()));
    await addJob();
    await page.getByLabel('Payload').fill('2');
    await page.getByRole('button', { name: 'Add', exact: true }).click();
    await page.getByRole('progressbar').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
    answer.resolve();
    await page.getByRole('dialog').getByText('The action may still complete').waitFor();
    expect(await page.getByLabel('Payload').inputValue()).toBe('2');
  });

  it('blames the lost quorum, and never the only healthy node', async () => {
    const [own, killed, frozen] = cluster.daemons as [Daemon, Daemon, Daemon];
    const overview = await openLoggedIn(urlOf(own));
    const healthy = await (await overview.waitForResponse('**/v1/diagnosis')).json();
    const queue = await openLoggedIn(`${urlOf(own)}#/jobs?queue=frozen`);
    await queue.locator('#jobs').waitFor();
    await queue.evaluate(`window.texts = new Set();
      new MutationObserver(() => texts.add(document.body.textContent))
        .observe(document.body, { subtree: true, childList: true, characterData: true })`);
    // A survey that began before the failures ends after them.
    await overview.route('**/v1/diagnosis', (route) => route.fulfill({ json: healthy }));
    await killed.kill();
    freeze(frozen);
    onTestFinished(async () => {
      frozen.resume();
      await killed.start();
    });
    await queue.getByText('The cluster has no quorum.').first().waitFor();
    expect(await queue.evaluate('[...texts].join()')).not.toContain(`${own.id} does not answer`);
    await summary(overview, 'No leader');
    await overview.waitForResponse('**/v1/diagnosis');
    expect(await overview.locator('.stale-note ~ .headlines').count()).toBe(1);
    await overview.reload();
    await overview.getByText(/^Incomplete: figures of \S+ and \S+ are missing/).waitFor();
  });

  it('logs out without a quorum, revokes the session later, and follows a login link', async () => {
    const [own, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    const page = await openLoggedIn(urlOf(own));
    const [cookie] = await page.context().cookies();
    freeze(...others);
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByLabel('Password').waitFor();
    expect(await page.context().cookies()).toEqual([]);
    await page.getByText('The session stays valid until a quorum revokes it.').waitFor();
    for (const node of others) node.resume();
    await page.getByText('The session was revoked.').waitFor();
    await eventually('the token is revoked', async () => {
      const { status } = await http(own, 'GET', '/api/v1/auth/me', undefined, cookie!.value);
      return status === 401;
    });
    await page.goto(await withLoginCode(urlOf(own), 'default', PASSWORD));
    await page.locator('.account').waitFor();
  });

  it("sends no token to another cluster that has taken over a member's address", async () => {
    const [own, replaced, last] = cluster.daemons as [Daemon, Daemon, Daemon];
    const page = await openLoggedIn(urlOf(own));
    const port = httpPort(replaced);
    await replaced.kill();
    const received: IncomingHttpHeaders[] = [];
    const other = createServer(({ headers }, response) => {
      received.push(headers);
      response.setHeader('access-control-allow-origin', '*');
      response.setHeader('access-control-allow-headers', 'authorization, content-type');
      response.end(JSON.stringify({ cluster: 'other', node: 'x', removed: false, members: [] }));
    });
    await once(other.listen(port, '127.0.0.1'), 'listening');
    onTestFinished(async () => {
      other.closeAllConnections();
      await once(other.close(), 'close');
      await replaced.start();
    });
    await page.route(`${urlOf(own)}**`, (route) => route.abort());
    await page.route(`${urlOf(last)}**`, (route) => route.abort());
    await summary(page, 'does not answer. Trying again.');
    expect(received).not.toEqual([]);
    expect(received.filter(({ authorization, cookie }) => authorization || cookie)).toEqual([]);
  });

  it('says that its node was removed, also after it has switched to another member', async () => {
    const [own, ...others] = cluster.daemons as [Daemon, Daemon, Daemon];
    const [page, switched] = await Promise.all([
      openLoggedIn(`${urlOf(own)}#/cluster`),
      openLoggedIn(urlOf(own)),
    ]);
    await switched.route(`${urlOf(own)}**`, (route) => route.abort());
    await switched.locator('#answered-by', { hasNotText: own.id }).waitFor();
    await page.locator(`button[aria-description="${own.id}"]`, { hasText: 'Remove' }).click();
    await page.getByRole('button', { name: `Remove ${own.id}` }).click();
    await summary(page, `${own.id} was removed from the cluster.`);
    await summary(switched, `no longer accepts pages of ${own.id}.`);
    for (const each of [page, switched]) {
      await each.locator('.notice a').first().waitFor();
      expect(await links(each)).toEqual(others.map(({ id }) => id).sort());
      expect(await each.locator('main').textContent()).not.toMatch(/No quorum|No leader/);
    }
  });

  it('keeps no slow diagnosis of another shard, and marks an old one', async () => {
    const nodes = new ShardNodes();
    onTestFinished(() => nodes.stop());
    const [own, other] = await Promise.all([
      nodes.start('a', {}, [FREE_HTTP_PORT]),
      nodes.start('b'),
    ]);
    expect(await ask(own.port, `GROUPS ADD ${addressOf(other)}`)).not.toMatch(/^ERR/);
    const diagnose = async () => JSON.stringify((await http(own, 'GET', '/v1/diagnosis')).body);
    freeze(other);
    await eventually('the shard is reported', async () => /is unavailable/.test(await diagnose()));
    other.resume();
    expect(await diagnose()).not.toMatch(/is unavailable/);

    const page = await open('about:blank');
    await page.clock.install();
    await page.clock.pauseAt(Date.now() + 60_000);
    const { body } = await http(own, 'GET', '/v1/diagnosis');
    const json = { ...(body as object), age_ms: 4000 };
    await page.route('**/v1/diagnosis', () => {});
    await page.route('**/v1/diagnosis', (route) => route.fulfill({ json }), { times: 1 });
    await page.goto(urlOf(own));
    await page.locator('.headlines').waitFor();
    expect(await page.locator('.stale-note').count()).toBe(0);
    await page.clock.runFor(1000);
    await page.locator('.stale-note ~ .headlines').waitFor();
  });
});

it.skipIf(!HAS_BROWSER || !hasPrivateNetworks())(
  'a tab with only a cookie switches to a member on another host, over TLS',
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const network = await PrivateNetwork.create();
    onTestFinished(() => network.close());
    const { cert, key } = certificate(directory, 'node');
    const numbers = [1, 2, 3];
    const nodes: Daemon[] = [];
    onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.kill()))));
    for (const number of numbers) {
      const id = `node-${number}`;
      const address = `10.79.0.${number}`;
      const place = { id, port: 6379, raftPort: 7000, dataDir: join(directory, id) };
      const flags = [
        '-raft',
        `-raft-node-id=${id}`,
        `-raft-addr=${address}:7000`,
        `-raft-peers=${numbers.map((each) => `node-${each}:10.79.0.${each}:7000`).join(',')}`,
        `-data-dir=${place.dataDir}`,
        `-requirepass=${PASSWORD}`,
        `-gateway-listen=${address}:8443`,
        `-tls-cert-file=${cert}`,
        `-tls-key-file=${key}`,
        '-tls-auth-clients=no',
      ];
      const command = [...(await network.addHost(address)).enter, ATLASD];
      const env = { HELIOS_CLUSTER_SECRET: 'secret of the tests' };
      nodes.push(new Daemon(place, flags, { command, env }));
    }
    const { enter } = await network.addHost('10.79.0.9');
    const script = join(directory, 'browser');
    writeFileSync(script, `#!/bin/sh\nexec ${enter.join(' ')} chromium "$@"\n`, { mode: 0o755 });
    const starting = Promise.all(nodes.map((node) => node.start()));
    const browser = await openBrowser(script);
    onTestFinished(() => browser.close());
    await starting;
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const url = 'https://10.79.0.1:8443/#/cluster';
    // A page may contact only the members that its node knew when it served the page.
    const first = await eventually('the cluster has formed', async () => {
      const page = context.pages()[0] ?? (await context.newPage());
      const answer = await page.goto('https://10.79.0.1:8443/v1/dashboard/members');
      return (await answer!.json()).members?.length === 3 ? page : null;
    });
    await first.goto(url);
    await logIn(first);
    await first.close();

    const second = await openTab(context, url);
    await summary(second, 'All 3 nodes answer');
    nodes[0]!.pause();
    await summary(second, 'leads. node-1 does not answer.');
    expect(await second.getByRole('dialog').count()).toBe(0);
    await second.getByRole('button', { name: 'Log out' }).click();
    await second.getByText('The session was revoked.').waitFor();
    await logIn(second);
  },
);
