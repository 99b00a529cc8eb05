// `npm run tool -- bench-dashboard`: kills the leader and measures the delay from the next election
// until the dashboard shows its winner. Pages served by the killed node fail over to another node.

import { openBrowser, openPage } from '../../harness/browser.js';
import { Cluster } from '../../harness/cluster.js';
import { httpPort } from '../../harness/http-api.js';
import { freePorts } from '../../harness/ports.js';
import { raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

const TRIES = 5;

/** Records when the page showed each summary text, in Unix ms. */
const RECORD_SUMMARIES = `
  const summary = document.getElementById('summary');
  window.shown = [];
  new MutationObserver(() => window.shown.push([Date.now(), summary.textContent]))
    .observe(summary, { childList: true, characterData: true, subtree: true });
`;

const ports = await freePorts(3);
const all = [1, 2, 3];
const cluster = await Cluster.prepare([all, all, all], (node) => [
  `-gateway-listen=127.0.0.1:${ports[node]}`,
]);
const browser = await openBrowser();

/** Returns the ms from the kill to the election, and from there to the page. */
async function measureFailover(
  isServedByLeader: boolean,
): Promise<readonly [election: number, page: number]> {
  const old = await cluster.leader();
  const others = cluster.others(old);
  const server = isServedByLeader ? old : others[0]!;
  const { page } = await openPage(browser, `http://127.0.0.1:${httpPort(server)}/`);
  const summary = page.locator('#summary');
  await summary.filter({ hasText: 'All 3 nodes answer' }).waitFor();
  await page.evaluate(RECORD_SUMMARIES);
  const killedAt = Date.now();
  await old.kill();
  const next = await eventually('a node leads', async () => {
    const infos = await Promise.all(others.map(({ port }) => raftInfo(port)));
    return others.find((_, at) => infos[at]!.raft_state === 'Leader') ?? null;
  });
  const electedAt = Date.now();
  await summary.filter({ hasText: `${next.id} leads` }).waitFor();
  const shown = await page.evaluate<[number, string][]>('window.shown');
  const [shownAt] = shown.find(([, text]) => text.startsWith(`${next.id} leads`))!;
  await page.close();
  await old.start();
  await cluster.ready();
  return [electedAt - killedAt, shownAt - electedAt];
}

try {
  await cluster.startAll();
  await cluster.ready();
  for (const isServedByLeader of [false, true]) {
    process.stdout.write(
      `The page is from ${isServedByLeader ? 'the killed node' : 'another node'}:\n`,
    );
    for (let turn = 0; turn < TRIES; turn++) {
      const [election, page] = await measureFailover(isServedByLeader);
      process.stdout.write(`  elected after ${election} ms, on the page ${page} ms later\n`);
    }
  }
} finally {
  await browser.close();
  await cluster.stop();
}
