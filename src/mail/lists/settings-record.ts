// The shared settings as a sealed record, and the revisions that the store and the heartbeats name.

import { isWrongTypeError } from '../../base/protocol/error-replies.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import { listKeys } from '../list-keys.js';

/** The name of the only record of its kind. */
export const SETTINGS_NAME = 'mail';

/** The text of each shared setting, by YAML path. */
export type SettingTexts = Readonly<Record<string, string>>;

export interface SettingsRevision {
  readonly number: number;
  /** Store time in ms. It orders the revisions, since numbers can start again after a flush. */
  readonly at: number;
  readonly texts: SettingTexts;
}

export interface SettingsRecord {
  /** The current revision comes first. */
  readonly revisions: readonly SettingsRevision[];
}

/** A revision without its values. It is not sealed, so it may stop a node, but never steers one. */
export interface RevisionSummary extends Omit<SettingsRevision, 'texts'> {
  readonly paths: readonly string[];
}

/** Settings that helios-cli is about to store (admin/settings-proposal.ts). */
export interface SettingsProposal {
  readonly id: string;
  readonly texts: SettingTexts;
}

/** The heartbeat field `shared_settings`. */
export interface SettingsFacts {
  readonly revision: RevisionSummary | null;
  /** The shared settings for which the node itself has another value. */
  readonly overridden: readonly string[];
  readonly problem: string;
  /** Why the program would refuse the last proposal; empty if it would not. */
  readonly verdict: { readonly id: string; readonly problem: string };
}

export function summarizeRevision({ number, at, texts }: SettingsRevision): RevisionSummary {
  return { number, at, paths: Object.keys(texts) };
}

export function settingsFactsOf({ facts }: ClusterNode): SettingsFacts | null {
  const found = facts.shared_settings as SettingsFacts | undefined;
  return Array.isArray(found?.overridden) ? found : null;
}

/** The latest revision that the store or a running node names. Needs no secret. */
export async function latestRevision(
  store: JobStore,
  namespace: string,
  nodes: readonly ClusterNode[],
): Promise<RevisionSummary | null> {
  const running = nodes.filter(({ isRunning }) => isRunning);
  const all = [
    await storedSummary(store, namespace),
    ...running.map((node) => settingsFactsOf(node)?.revision),
  ];
  return all.filter(isSummary).sort((a, b) => b.at - a.at)[0] ?? null;
}

function storedSummary(store: JobStore, namespace: string): Promise<unknown> {
  return store
    .command('hget', listKeys(namespace).settings, SETTINGS_NAME)
    .then((text) => JSON.parse(String(text)))
    .catch(nullIfUnusable);
}

/** A denied or overwritten key must not stop a cluster that shares no settings. */
export function nullIfUnusable(error: unknown): null {
  return error instanceof SyntaxError || isWrongTypeError(error) ? null : nullIfDenied(error);
}

function isSummary(value: unknown): value is RevisionSummary {
  const { number, at, paths } = Object(value) as RevisionSummary;
  return Number.isSafeInteger(number) && Number.isSafeInteger(at) && Array.isArray(paths);
}
