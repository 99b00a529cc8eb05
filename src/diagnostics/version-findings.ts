// `doctor` checks for an unfinished upgrade.

import { FLOOR_LEVEL, FLOOR_VERSION, featureLevelOf } from '../base/feature-levels.js';
import { compareVersions } from '../base/text/versions.js';
import { type MemberView, numberIn, type StoreView } from './cluster-view.js';
import { editAndDeploy, FINALIZE } from './deployed-advice.js';
import type { Finding, HealthCheck } from './findings.js';

export const VERSION_CHECKS: readonly HealthCheck[] = [checkMixedVersions, checkLevelCap];

function checkMixedVersions({ members }: StoreView): Finding[] {
  const found = members.flatMap(({ id, info }) =>
    info === null ? [] : [[info.get('helios_version') ?? '?', id] as const],
  );
  const all = [...new Set(found.map(([version]) => version))].sort(compareVersions);
  if (all.length < 2) return [];
  const text = all.map((version) => {
    const ids = found.filter(([one]) => one === version).map(([, id]) => id);
    return `${version} (${ids.join(', ')})`;
  });
  const what = `members run ${text.join(' and ')}`;
  const levels = all.map((version) => featureLevelOf(version) ?? FLOOR_LEVEL);
  if (Math.min(...levels) < FLOOR_LEVEL && Math.max(...levels) > FLOOR_LEVEL) {
    const advice = `A rolling upgrade starts only from ${FLOOR_VERSION}. Stop all members, then start them with the new version.`;
    return [{ level: 'problem', member: '', what, advice }];
  }
  const advice =
    'Finish the rolling upgrade: new features stay off until all members run the same version.';
  const deployedAdvice =
    'Finish the upgrade with helios-cli deploy, or undo it with helios-cli deploy --rollback.';
  return [{ level: 'warning', member: '', what, advice, deployedAdvice }];
}

/** While versions are mixed, checkMixedVersions says that the upgrade is unfinished. */
function checkLevelCap({ members }: StoreView): Finding[] {
  const answering = members.filter(({ info }) => info !== null);
  const level = Math.max(0, ...answering.map(({ info }) => numberIn(info, 'raft_feature_level')));
  const supportedBy = ({ info }: MemberView) => numberIn(info, 'raft_feature_level_supported');
  const offeredBy = ({ info }: MemberView) => numberIn(info, 'raft_feature_level_offered');
  const capped = answering.filter((member) => offeredBy(member) < supportedBy(member));
  const ids = (some: readonly MemberView[]): string => some.map(({ id }) => id).join(', ');
  const findings: Finding[] = [];
  const supported = Math.min(...answering.map(supportedBy));
  const holding = capped.filter((member) => offeredBy(member) <= level);
  if (holding.length > 0 && supported > level) {
    findings.push({
      level: 'warning',
      member: '',
      what: `the upgrade is not final: max_feature_level on ${ids(holding)} holds the feature level at ${level} of ${supported}`,
      advice:
        'New features stay off until you finalize it, which rules out a rollback. Run ' +
        '"helios-cli deploy --finalize", set maxFeatureLevel=0 in Helm, or remove ' +
        'atlas.max_feature_level and reload all members.',
      deployedAdvice: `New features stay off until you run ${FINALIZE}, which rules out a rollback.`,
    });
  }
  const below = capped.filter((member) => offeredBy(member) < level);
  if (below.length > 0) {
    findings.push({
      level: 'warning',
      member: '',
      what: `max_feature_level on ${ids(below)} is below the cluster's feature level ${level}`,
      advice: `The level never decreases, so versions without level ${level} cannot run here. Remove the setting, or raise it.`,
      deployedAdvice: `The level never decreases. ${editAndDeploy('remove the setting from the nodes')}`,
    });
  }
  return findings;
}
