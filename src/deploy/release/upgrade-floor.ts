// Refuses a run that would start this version beside nodes that cannot work with it. A rolling
// upgrade starts only from the previous release, once that release is final.

import { FLOOR_LEVEL, FLOOR_VERSION } from '../../base/feature-levels.js';
import { CliError } from '../../cli/frame/errors.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { versionOf } from './release.js';
import { levelOf } from './release-plan.js';

/** `release` is what the run would install. Throws CliError, which --force does not override. */
export function checkUpgradeFloor(release: string, nodes: readonly SurveyedNode[]): void {
  if (levelOf(release) < FLOOR_LEVEL) {
    const version = versionOf(release);
    throw new CliError(
      `this run would deploy Helios ${version}, and this helios-cli deploys nothing older than ` +
        `${FLOOR_VERSION}.\nUse the helios-cli of the hosts' version, or upgrade with a plain "helios-cli deploy"`,
    );
  }
  if (levelOf(release) === FLOOR_LEVEL) return;
  const running = nodes.filter(isRunning);
  const tooOld = running.filter((node) => supportedLevelOf(node) < FLOOR_LEVEL);
  const previous = running.filter(
    (node) => node.role !== 'mail' && supportedLevelOf(node) === FLOOR_LEVEL,
  );
  if (tooOld.length > 0) {
    const hasOldStore = tooOld.some(({ role }) => role !== 'mail');
    throw new CliError(
      [
        ...tooOld.map((node) => `${node.id}: it runs Helios ${runningVersionOf(node)}`),
        `a rolling upgrade starts only from ${FLOOR_VERSION}. Deploy and finalize that version ` +
          'first, with its own helios-cli.',
        ...stopAdvice(hasOldStore ? [...tooOld, ...previous] : tooOld),
      ].join('\n'),
    );
  }
  if (!previous.some((node) => isBelowFloor(node, nodes))) return;
  throw new CliError(
    [
      `the upgrade to ${FLOOR_VERSION} is not final, and a rolling upgrade needs feature level ${FLOOR_LEVEL}.`,
      'Run "helios-cli deploy --finalize --keep-release" first, and then deploy again.',
      ...stopAdvice(previous),
    ].join('\n'),
  );
}

function isRunning({ found, store }: SurveyedNode): boolean {
  return store !== null || (found !== null && found.service !== 'stopped');
}

function runningVersionOf({ found, store }: SurveyedNode): string {
  return store?.version || (found?.version ?? '');
}

function supportedLevelOf(node: SurveyedNode): number {
  return levelOf(runningVersionOf(node));
}

/** A member that is catching up reports an earlier level, so the highest in its shard decides. */
function isBelowFloor({ found, shard }: SurveyedNode, nodes: readonly SurveyedNode[]): boolean {
  const levels = nodes.flatMap(({ store, shard: nodeShard }) =>
    nodeShard === shard && store?.cluster ? [store.level] : [],
  );
  return levels.length > 0 ? Math.max(...levels) < FLOOR_LEVEL : found?.isCapped === true;
}

/** Mail nodes stop first, while the store can still record their deliveries. */
function stopAdvice(nodes: readonly SurveyedNode[]): string[] {
  const hostsOf = (isMail: boolean): string =>
    nodes
      .filter(({ role }) => (role === 'mail') === isMail)
      .map(({ host }) => host)
      .join(', ');
  const steps = [
    ['helios-smtp', hostsOf(true)],
    ['helios-atlasd', hostsOf(false)],
  ];
  return [
    'To upgrade with an outage instead, stop these services, and then deploy again. The data is kept:',
    ...steps.flatMap(([service, hosts]) =>
      hosts === '' ? [] : [`  on ${hosts}: systemctl stop ${service}`],
    ),
  ];
}
