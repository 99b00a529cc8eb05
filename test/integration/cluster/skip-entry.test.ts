// An entry that fails to apply crashes every member, again on each restart, until -skip-entry skips
// it. fault-daemon.mjs injects the failure.

import { readFileSync } from 'node:fs';
import { afterEach, expect, it } from 'vitest';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { FAULT_DAEMON } from '../../harness/faults.js';
import { addPeer, waitForVoters } from '../../harness/membership.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { replyOrError, strictClient } from './load.js';

const EXPECTED_ERRORS = /E_ENTRY|Bug: an entry cannot be applied/;
const ENTRY_ERROR =
  /E_ENTRY: entry (\d+:[0-9a-f]{8}) of the log cannot be applied \(append assertion\):/;
let cluster: Cluster;
let originalDaemons: readonly Daemon[] = [];
afterEach(() => cluster?.stop(EXPECTED_ERRORS));

/** Replaces a stopped daemon with one that has these additional flags. */
function setFlags(at: number, ...flags: string[]): Daemon {
  const daemon = originalDaemons[at]!.with(...flags);
  cluster.daemons[at] = daemon;
  return daemon;
}

/** Number of times the daemon has crashed on the entry. */
function crashCount({ errorLines }: Daemon): number {
  return errorLines.filter((line) => ENTRY_ERROR.test(line)).length;
}

/** Restarts the daemons until each has crashed on the entry. Returns the -skip-entry value. */
async function crashAll(daemons: readonly Daemon[]): Promise<string> {
  const entryIds = new Set<string>();
  const before = daemons.map(crashCount);
  await eventually('all members end at the entry', () => {
    for (const daemon of daemons) if (!daemon.running) daemon.launch();
    return daemons.every((daemon, i) => crashCount(daemon) > before[i]!);
  });
  for (const daemon of daemons) {
    await daemon.kill();
    const line = daemon.errorLines.findLast((each) => ENTRY_ERROR.test(each));
    entryIds.add(ENTRY_ERROR.exec(line!)![1]!);
  }
  expect(entryIds.size).toBe(1);
  return [...entryIds][0]!;
}

it('a failing entry is skipped by members with -skip-entry, and crashes the others', async () => {
  cluster = await Cluster.start(3, [], { command: FAULT_DAEMON });
  originalDaemons = [...cluster.daemons];
  const client = strictClient(cluster.ports[0]!);
  expect(await client.set('before', '1')).toBe('OK');
  const lost = client.pipeline().append('assertion', 'x').set('neighbour', '1').exec();
  const entryId = await crashAll(cluster.daemons);
  client.disconnect();
  expect(await replyOrError(lost)).not.toContain('OK');

  // The flag has no effect if the CRC does not match.
  const wrong = `${entryId.slice(0, -8)}${'0'.repeat(8)}`;
  for (const at of [0, 1, 2]) setFlags(at, `-skip-entry=${wrong}`);
  expect(await crashAll(cluster.daemons)).toBe(entryId);
  for (const { logFile } of cluster.daemons) {
    expect(readFileSync(logFile, 'utf8')).toContain('no effect: the entry has another CRC');
  }

  const two = [0, 1].map((at) => setFlags(at, `-skip-entry=${entryId}`));
  await Promise.all(two.map((daemon) => daemon.start()));
  await cluster.leader();
  const third = setFlags(2);
  const before = crashCount(third);
  third.launch();
  await eventually('the third ends as before', () => !third.running && crashCount(third) > before);
  await setFlags(2, `-skip-entry=${entryId}`).start();
  expect(await ask(cluster.ports[2]!, 'GET before')).toBe('1');
  expect(await ask(cluster.ports[2]!, 'GET neighbour')).toBe('');
  expect(await ask(cluster.ports[2]!, 'SET after 1')).toBe('OK');
  expect(new Set(await cluster.digests()).size).toBe(1);
});

it('a skipped entry is compacted away by a snapshot, so no node needs the flag afterwards', async () => {
  cluster = await Cluster.prepare([[1, 2], [1, 2], []], [], { command: FAULT_DAEMON });
  const founders = cluster.daemons.slice(0, 2);
  await Promise.all(founders.map((daemon) => daemon.start()));
  await waitForVoters(founders[0]!, 2);
  originalDaemons = [...cluster.daemons];
  const client = strictClient(cluster.ports[0]!);
  await client.append('assertion', 'x').catch(() => {});
  const entryId = await crashAll(founders);
  client.disconnect();
  const skipping = [0, 1].map((at) => setFlags(at, `-skip-entry=${entryId}`));
  await Promise.all(skipping.map((daemon) => daemon.start()));
  await eventually('a write', async () => (await ask(cluster.ports[0]!, 'SET a 1')) === 'OK');
  for (const { port } of skipping) {
    await eventually('a snapshot', async () => (await ask(port, 'SAVE')) === 'OK');
  }
  await skipping[0]!.kill();
  await skipping[0]!.start();
  expect(skipping[0]!.output).toMatch(/-skip-entry has no effect: the entry is in the snapshot/);
  await skipping[1]!.kill();
  await setFlags(1).start();
  const third = cluster.daemons[2]!;
  await third.start();
  await cluster.others(third)[0]!.prints('Ready');
  await eventually('node-3 is added', async () =>
    /^node-3 is a learner/.test(await addPeer(skipping[0]!, third)),
  );
  await waitForVoters(cluster.daemons[0]!, 3);
  expect(new Set(await cluster.digests()).size).toBe(1);
});
