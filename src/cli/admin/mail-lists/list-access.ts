// Opens the shared mail lists for a subcommand: the store, the secret, and the nodes that follow.

import { readFileSync } from 'node:fs';
import { isErrorReply } from '../../../base/error-replies.js';
import { reasonOf } from '../../../base/errors.js';
import { asciiText } from '../../../base/text-encoding.js';
import { lookAtCluster } from '../../../client/coordination/cluster.js';
import type { ClusterNode } from '../../../client/coordination/view.js';
import type { JobStore } from '../../../client/jobs/store.js';
import { InvalidValue } from '../../../config/problem.js';
import { FlushMarkers, type MarkedList } from '../../../mail/lists/flush-markers.js';
import { listFactsOf, secretIdsOf } from '../../../mail/lists/followers.js';
import { LIST_KINDS, type ListKind, SealedStore } from '../../../mail/lists/sealed-store.js';
import { listSecrets, Sealer } from '../../../mail/lists/sealing.js';
import { CliError } from '../errors.js';
import { mailKeyPrefix } from '../mail-nodes.js';
import type { CliSession } from '../session.js';

export type ListFlags = Readonly<Record<string, unknown>>;

export interface ListAccess {
  readonly store: JobStore;
  readonly namespace: string;
  readonly nodes: readonly ClusterNode[];
  /** Null without the secret. */
  readonly sealed: SealedStore | null;
}

export const NO_SECRET =
  "this needs the mail nodes' lists.secret: set lists_secret_file in the profile, or " +
  'LISTS_SECRET_FILE (data/lists.secret after npm start)';

export async function openLists(session: CliSession, given: ListFlags): Promise<ListAccess> {
  const sealer = readSealer(session);
  const store = await session.store();
  const namespace = mailKeyPrefix(given);
  const { nodes } = await lookAtCluster(store, namespace);
  return { store, namespace, nodes, sealed: sealer && new SealedStore(store, namespace, sealer) };
}

export async function openMarkers(session: CliSession, given: ListFlags): Promise<FlushMarkers> {
  return new FlushMarkers(await session.store(), mailKeyPrefix(given), session.db);
}

/** Call before adding to a list, so that `doctor` notices a flush even if no node is running. */
export async function markList(
  session: CliSession,
  given: ListFlags,
  list: MarkedList,
): Promise<void> {
  try {
    await (await openMarkers(session, given)).mark(list);
  } catch (error) {
    // A refusal must not prevent a revocation. The nodes mark the list too.
    if (!isErrorReply(error)) throw error;
  }
}

/**
 * Picks the first secret that most nodes have, so that a change during a rotation locks nobody out.
 * Warns of the nodes that will not follow the change.
 */
export async function openForChange(session: CliSession, given: ListFlags) {
  const { sealed, ...access } = await openLists(session, given);
  if (sealed === null) throw new CliError(NO_SECRET);
  const running = access.nodes.filter(({ isRunning }) => isRunning);
  const lacking = (id: string): ClusterNode[] =>
    running.filter((node) => !secretIdsOf(node).includes(id));
  const secretId = sealed.sealer.ids.sort((a, b) => lacking(a).length - lacking(b).length)[0]!;
  const others = lacking(secretId);
  const isUnknown =
    others.length === running.length && others.some((node) => secretIdsOf(node).length > 0);
  // Any store user can write heartbeats, so they alone must not prevent a revocation.
  if (isUnknown && !(await decryptsAnyRecord(sealed)))
    throw new CliError('no running mail node has this lists.secret; nothing was changed');
  warnOfNodes(session, 'lack this lists.secret', others);
  await markList(session, given, 'records');
  return { ...access, sealed, secretId };
}

/** Like openForChange(), for a new record, which is of no use unless a node can read it. */
export async function openForAdding(session: CliSession, given: ListFlags) {
  const access = await openForChange(session, given);
  const running = access.nodes.filter(({ isRunning }) => isRunning);
  if (running.length > 0 && running.every((node) => secretIdsOf(node).length === 0))
    throw new CliError('no running mail node has a lists.secret; nothing was added');
  return access;
}

/** False if neither the store has the record, nor any node a vanished record that it could be. */
export async function removeRecord(
  session: CliSession,
  given: ListFlags,
  kind: ListKind,
  name: string,
): Promise<boolean> {
  const { sealed, nodes } = await openForChange(session, given);
  const wasLost = await sealed.isLost(kind, name);
  if (await sealed.remove(kind, name)) return true;
  if (!wasLost && !nodes.some((node) => listFactsOf(node)?.vanished)) return false;
  session.terminal.error(`helios-cli: the store has no ${kind} ${name}; nodes drop any copy of it`);
  return true;
}

async function decryptsAnyRecord(sealed: SealedStore): Promise<boolean> {
  const fields = await sealed.allFields();
  const lists = await Promise.all(LIST_KINDS.map((kind) => sealed.read(kind, fields)));
  return lists.some((list) => [...list.values()].some((record) => record !== 'unreadable'));
}

export function warnOfNodes(session: CliSession, why: string, nodes: readonly ClusterNode[]): void {
  if (nodes.length === 0) return;
  const names = nodes.map(({ id }) => id).join(', ');
  session.terminal.error(`helios-cli: this has no effect on nodes that ${why}: ${names}`);
}

function readSealer({ variable, listsSecretFile }: CliSession): Sealer | null {
  const file = listsSecretFile ?? variable('LISTS_SECRET_FILE');
  const secrets = listSecrets.parse(file ? readSecretFile(file) : (variable('LISTS_SECRET') ?? ''));
  const source = file || 'LISTS_SECRET';
  if (secrets instanceof InvalidValue)
    throw new CliError(`${source}: ${secrets.what}; expected ${listSecrets.expected}`);
  if (file && secrets.length === 0) throw new CliError(`${source} is empty`);
  return secrets.length === 0 ? null : new Sealer(secrets);
}

function readSecretFile(file: string): string {
  try {
    return asciiText(readFileSync(file));
  } catch (error) {
    throw new CliError(`cannot read the lists secret: ${reasonOf(error)}`);
  }
}

export function timeText(ms: number | null): string {
  return ms === null ? '-' : new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}
