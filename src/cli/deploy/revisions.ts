// The history of a deployment directory. Each host records the latest revision that has reached it,
// so a copy of the directory that lacks this revision would undo somebody's changes.

import { createHash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import { isoTime } from '../../platform/iso-time.js';
import { CliError } from '../admin/errors.js';
import { DeploymentDirectory } from '../init/directory.js';
import type { LockedHost } from './locks.js';
import type { NodeFolder } from './node-folder.js';
import type { Revision } from './protocol.js';
import type { DeployContext } from './run.js';

const REVISIONS_FILE = 'private/revisions.json';

const historySchema = z.array(
  z.object({
    id: z.string(),
    parent: z.string().nullable(),
    number: z.number(),
    at: z.string(),
    from: z.string(),
    contents: z.string(),
    fallback: z.string().nullable(),
  }),
);

export class Revisions {
  readonly #directory: DeploymentDirectory;
  readonly #context: DeployContext;
  readonly #contents: string;
  /** The latest revision is last. */
  readonly #history: Revision[];

  /** Create it when the folders are read, so that both describe the same state of the directory. */
  constructor(path: string, context: DeployContext) {
    // A separate instance, whose commit writes nothing that others have staged.
    this.#directory = new DeploymentDirectory(path);
    this.#context = context;
    this.#contents = contentsOf(context.folders);
    this.#history = readHistory(this.#directory);
  }

  /** The release to which the latest revision can roll back. */
  get fallback(): string | null {
    return this.#history.at(-1)?.fallback ?? null;
  }

  /** Throws if a host has a revision whose changes this directory lacks. Otherwise adopts it. */
  compareWith(hosts: readonly LockedHost[]): void {
    const { options, warn } = this.#context;
    const unknown = hosts
      .flatMap((host) => revisionOf(host) ?? [])
      .filter(({ id }) => !this.#history.some((known) => known.id === id))
      .sort((a, b) => a.number - b.number);
    const harmless = [this.#contents, this.#history.at(-1)?.contents];
    const newer = unknown.findLast(({ contents }) => !harmless.includes(contents));
    if (newer !== undefined) {
      const what = `revision ${newer.number}, deployed at ${newer.at} from ${newer.from}`;
      if (!options.overwritesNewer) {
        throw new CliError(
          `this directory is out of date: the hosts have ${what}.\n` +
            'Use a copy of that directory. To undo its changes, including passwords and users, ' +
            'add --overwrite-newer',
        );
      }
      warn(`overwriting ${what}`);
    }
    this.#append(unknown);
  }

  /** Makes a new directory the successor of the hosts' revisions. */
  adopt(hosts: readonly LockedHost[]): void {
    this.#append(hosts.flatMap(({ state }) => state.deployed?.revision ?? []));
    this.#save();
  }

  /** Call before the first change. The directory comes first, so a run can always be repeated. */
  async record(hosts: readonly LockedHost[], fallback: string | null): Promise<void> {
    const latest = this.#history.at(-1);
    if (latest?.contents !== this.#contents || latest.fallback !== fallback) {
      this.#history.push({
        id: randomBytes(8).toString('hex'),
        parent: latest?.id ?? null,
        number: this.#history.reduce((max, { number }) => Math.max(max, number), 0) + 1,
        at: isoTime(Date.now()),
        from: this.#context.origin,
        contents: this.#contents,
        fallback,
      });
    }
    const revision = this.#history.at(-1)!;
    this.#save();
    for (const host of hosts.filter((each) => revisionOf(each)?.id !== revision.id)) {
      const { service, identity } = host.folder;
      await host.link.call('saveRevision', service, { identity, revision });
    }
  }

  #append(revisions: readonly Revision[]): void {
    for (const revision of revisions.toSorted((a, b) => a.number - b.number)) {
      if (!this.#history.some(({ id }) => id === revision.id)) this.#history.push(revision);
    }
  }

  #save(): void {
    if (readHistory(this.#directory).at(-1)?.id === this.#history.at(-1)?.id) return;
    this.#directory.stage(REVISIONS_FILE, `${JSON.stringify(this.#history, null, 2)}\n`);
    this.#directory.commit();
  }
}

/** Null if the host is new, or last belonged to another deployment. */
function revisionOf({ folder, state: { deployed } }: LockedHost): Revision | null {
  const deploymentOf = (identity: string): string => identity.split('-')[0]!;
  if (deployed === null) return null;
  return deploymentOf(deployed.identity) === deploymentOf(folder.identity)
    ? deployed.revision
    : null;
}

/** Leaves out the ssh destinations, which may differ between workstations. */
function contentsOf(folders: readonly NodeFolder[]): string {
  const nodes = folders.map(({ id, host, files }) => [id, host, files]);
  return createHash('sha256').update(JSON.stringify(nodes)).digest('hex');
}

function readHistory(directory: DeploymentDirectory): Revision[] {
  if (!directory.has(REVISIONS_FILE)) return [];
  const text = directory.read(REVISIONS_FILE);
  try {
    return historySchema.parse(JSON.parse(text));
  } catch {
    throw new CliError(`${directory.path}/${REVISIONS_FILE} is damaged; restore or delete it`);
  }
}
