// Asks the running programs whether they could use a revision, before it is stored. A program that
// refuses a stored revision keeps its last settings, but handles no mail after its next restart.

import { lookAtCluster } from '../../client/coordination/cluster.js';
import { entropyOf } from '../../client/jobs/store.js';
import { pause } from '../../platform/time/deadline.js';
import { secretIdsOf } from '../lists/followers.js';
import { type SettingTexts, settingsFactsOf } from '../lists/settings-record.js';
import { nodeIds, type SealedAccess } from './list-access.js';
import { runningFollowers } from './settings.js';

/** Longer than a node that has just crashed counts as running. */
const ANSWER_TIMEOUT_MS = 12_000;
const POLL_MS = 100;

/** One line for each program that refuses the settings, or does not answer. */
export async function objectionsTo(access: SealedAccess, texts: SettingTexts): Promise<string[]> {
  const readers = await readersOf(access);
  const refusals = readers.length === 0 ? [] : await askReaders(access, texts);
  await warnOfFailedNodes(access);
  return refusals;
}

async function askReaders(access: SealedAccess, texts: SettingTexts): Promise<string[]> {
  const { store, sealed, clock } = access;
  const id = entropyOf(store).bytes(16).toString('hex');
  const problems = new Map<string, string>();
  const deadline = clock.monotonic() + ANSWER_TIMEOUT_MS;
  await sealed.propose({ id, texts }, 2 * ANSWER_TIMEOUT_MS);
  for (;;) {
    await pause(clock, POLL_MS);
    const asked = await readersOf(access);
    for (const { name, verdict } of asked)
      if (verdict?.id === id) problems.set(name, verdict.problem);
    const silent = asked.filter(({ name }) => !problems.has(name));
    if (silent.length > 0 && clock.monotonic() < deadline) continue;
    return [
      ...[...problems].flatMap(([name, problem]) => (problem ? `${name} refuses: ${problem}` : [])),
      ...silent.map(({ name }) => `${name} has not answered`),
    ];
  }
}

/** A hung node counts as failed before its verdict is overdue, and then makes no objection. */
async function warnOfFailedNodes(access: SealedAccess): Promise<void> {
  const { nodes } = await lookAtCluster(access.store, access.namespace);
  const failed = nodes.filter(({ state }) => state === 'failed');
  if (failed.length > 0)
    access.warn(`these SMTP nodes are down, and cannot check the settings: ${nodeIds(failed)}`);
}

/** The programs that can decrypt a proposal. The others ignore the shared settings. */
async function readersOf({ store, namespace, sealed }: SealedAccess) {
  return (await runningFollowers(store, namespace))
    .filter(({ node }) => secretIdsOf(node).some((id) => sealed.sealer.ids.includes(id)))
    .map(({ name, node }) => ({ name, verdict: settingsFactsOf(node)?.verdict }));
}
