// Changes the shared settings, and tells which programs do not follow them.

import { RefusedChangeError } from '../../base/refused-change.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { type JobStore, storeTime } from '../../client/jobs/store.js';
import { secretIdsOf } from '../lists/followers.js';
import {
  latestRevision,
  type RevisionSummary,
  SETTINGS_NAME,
  type SettingsRecord,
  type SettingsRevision,
  type SettingTexts,
  settingsFactsOf,
} from '../lists/settings-record.js';
import { mailSettings } from '../settings/settings.js';
import { unknownLogins } from './known-logins.js';
import {
  markList,
  nodeIds,
  prepareAdding,
  runningNodes,
  type SealedAccess,
} from './list-access.js';

const REVISIONS_KEPT = 10;

export interface StoredSettings {
  /** The current one comes first. Empty if the record is missing or unreadable. */
  readonly revisions: readonly SettingsRevision[];
  readonly latest: RevisionSummary | null;
  readonly state: 'current' | 'lost' | 'unreadable';
}

export interface FollowerStatus {
  /** Such as `SMTP node mx1`. */
  readonly name: string;
  /** `pending`: the program may follow at its next poll. */
  readonly state: 'follows' | 'pending' | 'fails';
  readonly detail: string;
}

export async function readSettings(access: SealedAccess): Promise<StoredSettings> {
  const latest = await latestRevision(access.store, access.namespace, access.nodes);
  const found = await access.sealed.read('settings', [`settings:${SETTINGS_NAME}`]);
  const record = found.get(SETTINGS_NAME);
  if (record === 'unreadable') return { revisions: [], latest, state: record };
  const revisions = record?.revisions ?? [];
  const isLost = (latest?.at ?? 0) > (revisions[0]?.at ?? 0);
  return { revisions, latest, state: isLost ? 'lost' : 'current' };
}

/** A node that ignores the pools would send their mail from its own address. */
export function checkPoolsAreFollowed(access: SealedAccess, texts: SettingTexts): void {
  const ignoring = runningNodes(access).filter(
    (node) => node.facts.delivers !== false && secretIdsOf(node).length === 0,
  );
  if (!texts[mailSettings.nextHopPools.path] || ignoring.length === 0) return;
  const why = `these nodes would ignore the pools: ${nodeIds(ignoring)}`;
  const advice = 'set their lists.secret, or apply a file with --force';
  throw new RefusedChangeError('conflict', `${why}; ${advice}`);
}

/** Does not refuse: a login that is added after its pool never sends from another address. */
export async function warnOfUnknownLogins(access: SealedAccess, texts: SettingTexts) {
  const { path, kind } = mailSettings.nextHopLoginPools;
  const items = kind.parse(texts[path] ?? '');
  const names = Array.isArray(items) ? items.map(([name]) => name) : [];
  for (const name of await unknownLogins(
    access.store,
    access.namespace,
    runningNodes(access),
    names,
  ))
    access.warn(`${path}: no node knows the login ${name}; correct the name, or add the login`);
}

/** Refuses if somebody else has added a revision since `before` was read. */
export async function addRevision(
  access: SealedAccess,
  before: StoredSettings,
  texts: SettingTexts,
): Promise<SettingsRevision> {
  const { sealed, store } = access;
  const secretId = await prepareAdding(access);
  const [previous] = before.revisions;
  const after = (field: 'number' | 'at'): number =>
    Math.max(previous?.[field] ?? 0, before.latest?.[field] ?? 0) + 1;
  const at = Math.max(await storeTime(store), after('at'));
  const revision = { number: after('number'), at, texts };
  const add = (stored: SettingsRecord | null): SettingsRecord => {
    if (stored?.revisions[0]?.at === previous?.at)
      return { revisions: [revision, ...before.revisions].slice(0, REVISIONS_KEPT) };
    const why = 'somebody else has just changed the shared settings';
    throw new RefusedChangeError('conflict', `${why}; nothing was changed`);
  };
  if (before.state === 'unreadable') await sealed.remove('settings', SETTINGS_NAME);
  await sealed.update('settings', SETTINGS_NAME, add, secretId);
  await markList(access, 'settings');
  return revision;
}

/** The running mail nodes and policy servers. */
export async function runningFollowers(store: JobStore, namespace: string) {
  const { nodes } = await lookAtCluster(store, namespace);
  const servers = (await lookAtCluster(store, policyPrefix(namespace))).nodes;
  return [
    ...nodes.map((node) => ({ name: `SMTP node ${node.id}`, node, isMailNode: true })),
    ...servers.map((node) => ({ name: `helios-policy at ${node.id}`, node, isMailNode: false })),
  ].filter(({ node }) => node.isRunning);
}

/** `wanted` defaults to the latest revision. */
export async function followerStatuses(
  store: JobStore,
  namespace: string,
  wanted?: RevisionSummary,
): Promise<FollowerStatus[]> {
  const followers = await runningFollowers(store, namespace);
  const nodes = followers.filter(({ isMailNode }) => isMailNode).map(({ node }) => node);
  const latest = wanted ?? (await latestRevision(store, namespace, nodes));
  const paths = latest?.paths ?? [];
  return followers.map(({ name, node, isMailNode }) => ({
    name,
    ...statusOf(node, latest, isMailNode ? paths.length > 0 : paths.includes('limits')),
  }));
}

/** `isConcerned`: the revision has a setting that the program would use. */
function statusOf(
  node: ClusterNode,
  latest: RevisionSummary | null,
  isConcerned: boolean,
): Omit<FollowerStatus, 'name'> {
  const facts = settingsFactsOf(node);
  if (facts?.problem) {
    // The heartbeat may still tell of a problem that the latest revision has solved.
    return { state: 'pending', detail: `cannot follow the shared settings: ${facts.problem}` };
  }
  if (facts === null || secretIdsOf(node).length === 0) {
    if (!isConcerned) return { state: 'follows', detail: 'uses its own settings' };
    return { state: 'fails', detail: 'ignores the shared settings: it has no lists.secret' };
  }
  const { revision, overridden } = facts;
  const uses = `uses ${revision ? `revision ${revision.number}` : 'its own settings'}`;
  if ((revision?.at ?? 0) < (latest?.at ?? 0) && (isConcerned || revision !== null))
    return { state: 'pending', detail: `still ${uses}` };
  const instead = overridden.length === 0 ? '' : `, instead of its own ${overridden.join(', ')}`;
  return { state: 'follows', detail: uses + instead };
}
