// What a change of the shared lists works with, and the checks that it will reach the mail nodes.

import { isErrorReply } from '../../base/protocol/error-replies.js';
import { RefusedChangeError } from '../../base/refused-change.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Clock } from '../../platform/time/clock.js';
import { FlushMarkers, type MarkedList } from '../lists/flush-markers.js';
import { listFactsOf, secretIdsOf } from '../lists/followers.js';
import { LIST_KINDS, type ListKind, type SealedStore } from '../lists/sealed-store.js';

export interface ListAccess {
  readonly store: JobStore;
  readonly db: number;
  readonly namespace: string;
  readonly nodes: readonly ClusterNode[];
  readonly clock: Clock;
  /** Tells the operator about something that does not prevent the change. */
  readonly warn: (text: string) => void;
}

/** Access with lists.secret, which only helios-cli and the mail nodes have. */
export interface SealedAccess extends ListAccess {
  readonly sealed: SealedStore;
}

export function runningNodes({ nodes }: ListAccess): ClusterNode[] {
  return nodes.filter(({ isRunning }) => isRunning);
}

export function nodeIds(nodes: readonly ClusterNode[]): string {
  return nodes.map(({ id }) => id).join(', ');
}

export function warnOfNodes(access: ListAccess, why: string, nodes: readonly ClusterNode[]): void {
  if (nodes.length > 0) access.warn(`this has no effect on nodes that ${why}: ${nodeIds(nodes)}`);
}

/** Call before adding to a list, so that `doctor` notices a flush even if no node is running. */
export async function markList({ store, namespace, db }: ListAccess, list: MarkedList) {
  try {
    await new FlushMarkers(store, namespace, db).mark(list);
  } catch (error) {
    // A refusal must not prevent a revocation or an opt-out. The nodes mark the list too.
    if (!isErrorReply(error)) throw error;
  }
}

/**
 * Returns the ID of the first secret that most nodes have, so that a change during a rotation locks
 * nobody out. Warns of the nodes that will not follow the change.
 */
export async function prepareChange(access: SealedAccess): Promise<string> {
  const { sealed } = access;
  const running = runningNodes(access);
  const lacking = (id: string): ClusterNode[] =>
    running.filter((node) => !secretIdsOf(node).includes(id));
  const secretId = sealed.sealer.ids.sort((a, b) => lacking(a).length - lacking(b).length)[0]!;
  const others = lacking(secretId);
  const isUnknown =
    others.length === running.length && others.some((node) => secretIdsOf(node).length > 0);
  // Any store user can write heartbeats, so they alone must not prevent a revocation.
  if (isUnknown && !(await decryptsAnyRecord(sealed))) {
    const why = 'no running mail node has this lists.secret';
    throw new RefusedChangeError('conflict', `${why}; nothing was changed`);
  }
  warnOfNodes(access, 'lack this lists.secret', others);
  await markList(access, 'records');
  return secretId;
}

/** Like prepareChange(), for a new record, which is of no use unless a node can read it. */
export async function prepareAdding(access: SealedAccess): Promise<string> {
  const secretId = await prepareChange(access);
  const running = runningNodes(access);
  if (running.length === 0 || running.some((node) => secretIdsOf(node).length > 0)) return secretId;
  const why = 'no running mail node has a lists.secret';
  throw new RefusedChangeError('conflict', `${why}; nothing was added`);
}

/** False if neither the store has the record, nor any node a vanished record that it could be. */
export async function removeRecord(
  access: SealedAccess,
  kind: ListKind,
  name: string,
): Promise<boolean> {
  const { sealed, nodes } = access;
  await prepareChange(access);
  const wasLost = await sealed.isLost(kind, name);
  if (await sealed.remove(kind, name)) return true;
  if (!wasLost && !nodes.some((node) => listFactsOf(node)?.vanished)) return false;
  access.warn(`the store has no ${kind} ${name}; nodes drop any copy of it`);
  return true;
}

export function noSuchRecord(kind: ListKind, name: string): RefusedChangeError {
  return new RefusedChangeError('missing', `there is no stored ${kind} ${name}`);
}

async function decryptsAnyRecord(sealed: SealedStore): Promise<boolean> {
  const fields = await sealed.allFields();
  const lists = await Promise.all(LIST_KINDS.map((kind) => sealed.read(kind, fields)));
  return lists.some((list) => [...list.values()].some((record) => record !== 'unreadable'));
}
