// Decides which release the hosts will run, and which one they keep for a rollback. Only a plain
// `deploy` and a rollback change the release.

import { FLOOR_LEVEL, featureLevelOf } from '../../base/feature-levels.js';
import { compareVersions } from '../../base/text/versions.js';
import { CliError } from '../../cli/frame/errors.js';
import type { SurveyedNode } from '../hosts/survey.js';
import { type DeployOptions, isSelected, type PlanVerdict } from '../run.js';
import { versionOf } from './release.js';

export interface ReleaseFacts {
  readonly options: DeployOptions;
  readonly nodes: readonly SurveyedNode[];
  /** The release of this program. */
  readonly localRelease: string;
  /** The fallback of the latest revision. */
  readonly recorded: string | null;
}

export interface ReleasePlan extends PlanVerdict {
  readonly release: string;
  /** What a rollback returns to; null if the upgrade is final. */
  readonly fallback: string | null;
  /** The feature level at which the deployed store nodes must stay; null for none. */
  readonly levelCap: number | null;
}

/** Throws CliError if the request is impossible. */
export function planRelease(facts: ReleaseFacts): ReleasePlan {
  const { options, nodes, recorded } = facts;
  const isGone = nodes
    .filter(({ place }) => place === 'listed')
    .every(({ found }) => found !== null && !found.releases.includes(recorded ?? ''));
  const kept = isGone ? null : recorded;
  if (options.goal === 'rollback') {
    if (kept !== null) return planOf(kept, kept);
    throw new CliError('the hosts have no previous release, because the last upgrade is final');
  }
  if (options.goal === 'finalize') return planFinalization(facts, kept);
  if (options.keepsRelease) return planOf(keptRelease(facts), kept, facts.localRelease);
  if (options.restore !== null)
    return planWithoutUpgrade(facts, fallbackOf(facts.localRelease, kept));
  if (options.restartsAll) return planWithoutUpgrade(facts, kept);
  return planUpgrade(facts, kept);
}

/** Of a version or a release. Infinity if it is newer than this program knows. */
export function levelOf(version: string): number {
  return featureLevelOf(version) ?? Number.POSITIVE_INFINITY;
}

/** A release above the floor raises the data that it opens, so it has no way back below the floor. */
function fallbackOf(target: string, release: string | null): string | null {
  const isLost = levelOf(target) > FLOOR_LEVEL && levelOf(release ?? target) < FLOOR_LEVEL;
  return isLost ? null : release;
}

/** `installed` lists the releases of the store nodes; '' is a program that npm installed. */
export function fallbackAfter(
  installed: readonly string[],
  target: string,
  kept: string | null,
): string | null {
  const replaced = installed.filter((id) => id !== target).sort(compareVersions);
  // An upgrade that is under way, or not final yet, keeps its fallback.
  const staysKept =
    kept !== null &&
    (replaced.length === 0 || installed.some((id) => id === target || levelOf(id) > levelOf(kept)));
  const id = staysKept ? kept : replaced[0];
  return id && id !== target && levelOf(id) <= levelOf(target) ? id : null;
}

function planOf(release: string, fallback: string | null, localRelease = release): ReleasePlan {
  const level = levelOf(fallback ?? release);
  const note =
    `the hosts keep Helios ${versionOf(release)}. A plain "helios-cli deploy" installs this ` +
    `machine's build of ${versionOf(localRelease)}`;
  return {
    release,
    fallback,
    levelCap: level < levelOf(release) ? level : null,
    warnings: localRelease === release ? [] : [note],
    objections: [],
  };
}

function planUpgrade(
  { options, nodes, localRelease }: ReleaseFacts,
  kept: string | null,
): ReleasePlan {
  const stores = nodes.filter(({ role, place }) => role !== 'mail' && place === 'listed');
  const installed = stores.flatMap(({ found }) => (found?.version ? [found.release] : []));
  const plan = planOf(
    localRelease,
    fallbackOf(
      localRelease,
      fallbackAfter(installed, localRelease, fallbackOf(localRelease, kept)),
    ),
  );
  const silent = stores
    .filter((node) => isSelected({ options }, node))
    .filter(
      ({ found }) => found?.service === 'running' && ![localRelease, ''].includes(found.release),
    );
  if (silent.length === 0 || options.restore !== null || nodes.some(({ store }) => store !== null))
    return plan;
  const objection =
    'the store runs, but does not answer this machine, so it cannot be upgraded safely.\n' +
    'To deploy new certificates or settings first, run "helios-cli deploy --keep-release"';
  return { ...plan, objections: [objection] };
}

/** A restart or a restore keeps the hosts' release, if they have one. */
function planWithoutUpgrade(facts: ReleaseFacts, kept: string | null): ReleasePlan {
  const { localRelease, options } = facts;
  const releases = installedReleases(facts);
  const [only = ''] = releases.length === 1 ? releases : [];
  const mayKeep = only !== '' && (options.restore === null || levelOf(only) >= FLOOR_LEVEL);
  if (mayKeep) return planOf(keptRelease(facts), kept, localRelease);
  const plan = planUpgrade(facts, kept);
  if (releases.length === 0) return plan;
  // A disaster may strike during an upgrade, and the restore must not wait for its end.
  if (options.restore !== null) {
    const warning = `${mixedReleases(releases)}, so the restore installs Helios ${versionOf(localRelease)}`;
    return { ...plan, warnings: [warning] };
  }
  const objection =
    `${mixedReleases(releases)}, so this run would install Helios ${versionOf(localRelease)}.\n` +
    'Name nodes of one release, or first finish the upgrade with "helios-cli deploy" or undo it ' +
    'with --rollback';
  return { ...plan, objections: [...plan.objections, objection] };
}

function planFinalization(facts: ReleaseFacts, kept: string | null): ReleasePlan {
  const { options, nodes, localRelease } = facts;
  const release = options.keepsRelease ? keptRelease(facts) : localRelease;
  const listed = nodes.filter(({ place }) => place === 'listed');
  const behind = listed
    .filter((node) => isSelected({ options }, node))
    .filter(({ found }) => found?.version && found.release !== release)
    .map(
      ({ id }) =>
        `${id}: it does not run this build of Helios ${versionOf(release)}. Deploy without --finalize first, which installs it`,
    );
  // After a rollback, "finalize" must not be taken for an upgrade without a way back.
  if (behind.length > 0) throw new CliError(behind.join('\n'));
  const raisesLevel = kept !== null && levelOf(kept) < levelOf(release);
  const remaining = listed
    .filter((node) => node.role !== 'mail' && !isSelected({ options }, node))
    .filter(({ found }) => !raisesLevel || found?.release !== release || found.isCapped)
    .map(({ id }) => id);
  if (kept === null || remaining.length === 0) return planOf(release, null);
  const warning = `the upgrade is not final until you also finalize ${remaining.join(', ')}`;
  return { release, fallback: kept, levelCap: null, warnings: [warning], objections: [] };
}

/** The one release of the hosts, or this program's if they have none. */
function keptRelease(facts: ReleaseFacts): string {
  const releases = installedReleases(facts);
  const [release = facts.localRelease] = releases;
  if (releases.length > 1 || release === '') {
    throw new CliError(
      `${mixedReleases(releases)}. Name nodes of one release, or deploy without --keep-release`,
    );
  }
  if (featureLevelOf(release) !== null) return release;
  throw new CliError(
    `the hosts have Helios ${versionOf(release)}. Upgrade helios-cli on this machine`,
  );
}

/** Those of the deployed nodes. A new host follows the others. */
function installedReleases({ options, nodes }: ReleaseFacts): string[] {
  const installed = nodes.filter(({ place, found }) => place !== 'former' && found?.version);
  const selected = installed.filter(
    (node) => node.place === 'listed' && isSelected({ options }, node),
  );
  const deciding = selected.length > 0 ? selected : installed;
  return [...new Set(deciding.map(({ found }) => found!.release))];
}

function mixedReleases(releases: readonly string[]): string {
  const names = releases.map((id) => id || 'a program that npm installed');
  return `the hosts run ${names.join(' and ')}`;
}
