// Opens the shared mail lists for a subcommand: the store, the secret, and the nodes that follow.

import { readFileSync } from 'node:fs';
import { asciiText } from '../../../base/text/text-encoding.js';
import { CliError, withCliError } from '../../../cli/frame/errors.js';
import type { CliSession } from '../../../cli/frame/session.js';
import type { Flags } from '../../../cli/frame/subcommand.js';
import { lookAtCluster } from '../../../client/coordination/cluster.js';
import { InvalidValue } from '../../../config/problem.js';
import { systemClock } from '../../../platform/time/clock.js';
import type { ListAccess, SealedAccess } from '../../admin/list-access.js';
import { FlushMarkers } from '../../lists/flush-markers.js';
import { SealedStore } from '../../lists/sealed-store.js';
import { listSecrets, Sealer } from '../../lists/sealing.js';
import { mailKeyPrefix } from '../namespace.js';

export interface OpenedLists extends ListAccess {
  /** Null without the secret. */
  readonly sealed: SealedStore | null;
}

export const NO_SECRET =
  "this needs the mail nodes' lists.secret: set lists_secret_file in the profile, or " +
  'LISTS_SECRET_FILE (data/lists.secret after npm start)';

export async function openAccess(session: CliSession, given: Flags): Promise<ListAccess> {
  const store = await session.store();
  const namespace = mailKeyPrefix(given);
  const { nodes } = await lookAtCluster(store, namespace);
  const warn = (text: string): void => session.terminal.error(`helios-cli: ${text}`);
  return { store, db: session.db, namespace, nodes, clock: systemClock, warn };
}

export async function openLists(session: CliSession, given: Flags): Promise<OpenedLists> {
  const sealer = readSealer(session);
  const access = await openAccess(session, given);
  return { ...access, sealed: sealer && new SealedStore(access.store, access.namespace, sealer) };
}

export async function openSealed(session: CliSession, given: Flags): Promise<SealedAccess> {
  const { sealed, ...access } = await openLists(session, given);
  if (sealed === null) throw new CliError(NO_SECRET);
  return { ...access, sealed };
}

export async function openMarkers(session: CliSession, given: Flags): Promise<FlushMarkers> {
  return new FlushMarkers(await session.store(), mailKeyPrefix(given), session.db);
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
  return withCliError(() => asciiText(readFileSync(file)), 'cannot read the lists secret: ');
}

export function timeText(ms: number | null): string {
  return ms === null ? '-' : new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}
