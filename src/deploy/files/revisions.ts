// The revisions of a deployment directory. Each host records which revision changed its files, so a
// run can tell whether its copy of the directory would undo somebody's changes.

import { createHash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import { assert } from '../../base/assert.js';
import { CliError } from '../../cli/frame/errors.js';
import { isoTime } from '../../platform/time/iso-time.js';
import type { LockedHost } from '../hosts/locks.js';
import {
  configFileOf,
  type FileHistory,
  isSameDeployment,
  type Revision,
} from '../hosts/protocol.js';
import { DeploymentDirectory } from '../init/directory.js';
import { type DeployContext, isSelected } from '../run.js';
import { withoutLevelCap } from './config-edits.js';
import { entriesOf } from './file-entries.js';
import {
  NO_HISTORY,
  type UndoneChange,
  undoneChanges,
  withInstalled,
  withOlderFiles,
} from './file-history.js';
import type { NodeFolder } from './node-folder.js';

const REVISIONS_FILE = 'private/revisions.json';
const NAMED_CHANGES_MAX = 10;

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
  /** Of the hosts that compareWith() has read, by node ID. */
  readonly #fileHistories = new Map<string, FileHistory>();
  /** The latest revision of this directory or of a host. */
  #latest: Revision | undefined;

  /** Create it when the folders are read, so that both describe the same state of the directory. */
  constructor(path: string, context: DeployContext) {
    // A separate instance, whose commit writes nothing that others have staged.
    this.#directory = new DeploymentDirectory(path);
    this.#context = context;
    this.#contents = contentsOf(context.folders);
    this.#history = readHistory(this.#directory);
    this.#latest = this.#history.at(-1);
  }

  /** The release to which the latest revision can roll back. */
  get fallback(): string | null {
    return this.#latest?.fallback ?? null;
  }

  /** Throws if this run would undo a change that was deployed from elsewhere. */
  async compareWith(hosts: readonly LockedHost[]): Promise<void> {
    const { folders, options, warn } = this.#context;
    const known = new Set(this.#history.map(({ id }) => id));
    const copies = [];
    for (const host of hosts) {
      const { id, files } = host.folder;
      const history = await this.#readFileHistory(host);
      this.#fileHistories.set(id, history);
      copies.push({ id, history, wanted: entriesOf(files) });
    }
    const undone = undoneChanges(copies, known);
    const isDeployed = ({ id }: UndoneChange): boolean => isSelected(this.#context, { id });
    const unseen = undone.filter(({ isDeliberate }) => !isDeliberate);
    if (unseen.some(isDeployed) && !options.overwritesNewer)
      throw outOfDateError(unseen.filter(isDeployed));
    for (const line of describe(undone.filter(isDeployed))) warn(`overwriting ${line}`);
    const missing = unseen.filter((change) => !isDeployed(change));
    for (const line of describe(missing)) warn(`this directory lacks ${line}`);
    const revisions = [
      ...copies.flatMap(({ history }) => history.revisions),
      ...hosts.flatMap((host) => revisionOf(host) ?? []),
    ];
    for (const revision of revisions.filter(({ id }) => !known.has(id))) {
      if (revision.number >= (this.#latest?.number ?? 0)) this.#latest = revision;
    }
    // The directory may later revert an adopted revision, so it must have all of its changes.
    if (missing.length === 0 && hosts.length === folders.length) this.#append(revisions);
  }

  /**
   * Makes a new directory the successor of the hosts' revisions. Call it before their files change,
   * so that the lost directory does not take those changes for its own.
   */
  async adopt(hosts: readonly LockedHost[]): Promise<void> {
    for (const host of hosts)
      this.#fileHistories.set(host.folder.id, await this.#readFileHistory(host));
    this.#append([
      ...[...this.#fileHistories.values()].flatMap(({ revisions }) => revisions),
      ...hosts.flatMap((host) => revisionOf(host) ?? []),
    ]);
    this.#latest = this.#history.at(-1);
    await this.record(hosts, this.fallback);
  }

  /** Call before the first change. The directory comes first, so a run can always be repeated. */
  async record(hosts: readonly LockedHost[], fallback: string | null): Promise<void> {
    assert(!this.#context.options.isDryRun, 'a dry run records no revision');
    const latest = this.#latest;
    const isCurrent = latest?.contents === this.#contents && latest.fallback === fallback;
    if (!isCurrent || latest.id !== this.#history.at(-1)?.id) {
      const numbers = [latest, ...this.#history].map((each) => each?.number ?? 0);
      this.#history.push({
        id: randomBytes(8).toString('hex'),
        parent: latest?.id ?? null,
        number: Math.max(...numbers) + 1,
        at: isoTime(Date.now()),
        from: this.#context.origin,
        contents: this.#contents,
        fallback,
      });
    }
    const revision = this.#history.at(-1)!;
    this.#save();
    for (const host of hosts) {
      if (revisionOf(host)?.id === revision.id && host.state.deployed?.history) continue;
      const { id, service, identity } = host.folder;
      const history = this.#fileHistories.get(id);
      assert(history !== undefined, "a host's history is read before it is replaced");
      await host.link.call('saveRevision', service, { identity, revision, history });
    }
  }

  async #readFileHistory(host: LockedHost): Promise<FileHistory> {
    const { folder, link, state } = host;
    const revision = revisionOf(host);
    if (revision === null || state.deployed!.identity !== folder.identity) return NO_HISTORY;
    const { history } = state.deployed!;
    if (state.installed?.identity !== folder.identity) return history ?? NO_HISTORY;
    const installed = entriesOf(withoutLevelCap({ ...folder, files: state.installed.files }).files);
    const wanted = entriesOf(folder.files);
    // A rollback leaves out the settings that the previous version does not know.
    for (const [key, entry] of state.release === revision.fallback ? wanted : []) {
      const isLeftOut = entry.path === configFileOf(folder.service) && !installed.has(key);
      if (isLeftOut && history?.entries[key]?.value) installed.set(key, entry);
    }
    const { identity, files } = folder;
    const paths = await link.call('olderFiles', { identity, files });
    const older = new Map([...wanted].filter(([, { path }]) => paths.includes(path)));
    const current = withInstalled(history ?? NO_HISTORY, installed, revision);
    return withOlderFiles(current, older, installed);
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

function outOfDateError(changes: readonly UndoneChange[]): CliError {
  return new CliError(
    [
      ...describe(changes).map((line) => `this directory is out of date, and would undo ${line}`),
      'Copy those changes into it. To undo them, add --overwrite-newer',
    ].join('\n'),
  );
}

/** One line for each revision. */
function describe(changes: readonly UndoneChange[]): string[] {
  const revisions = new Map(changes.map(({ revision }) => [revision.id, revision]));
  return [...revisions.values()].map(({ id, number, at, from }) => {
    const ofRevision = changes.filter(({ revision }) => revision.id === id);
    const labels = [...new Set(ofRevision.map(({ label }) => label))];
    const named = labels.slice(0, NAMED_CHANGES_MAX).map((label) => {
      const nodes = new Set(
        ofRevision.filter((each) => each.label === label).map((each) => each.id),
      );
      return `${label} (${[...nodes].join(', ')})`;
    });
    const rest = labels.length > named.length ? [`${labels.length - named.length} more`] : [];
    return `revision ${number}, deployed at ${at} from ${from}: ${[...named, ...rest].join('; ')}`;
  });
}

/** Null if the host is new, or last belonged to another deployment. */
function revisionOf({ folder, state: { deployed } }: LockedHost): Revision | null {
  return deployed !== null && isSameDeployment(deployed.identity, folder.identity)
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
  return directory.readJson(REVISIONS_FILE, historySchema, 'restore or delete it');
}
