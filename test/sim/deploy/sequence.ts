// Causes faults between runs of `deploy`, and checks the release and the data after each success.

import { expect, vi } from 'vitest';
import type { CliOutput } from '../../integration/cli/run-cli.js';
import { type ModelData, withWrite, writeModelBackup } from './data.js';
import type { ModelHost } from './host.js';
import { NEW, OLD, type Operator } from './operator.js';
import type { ModelSite } from './site.js';
import { putFile } from './workstation.js';

/** SOURCE has the backups of another cluster, whose first write is entry 1. */
export const FROM = '--restore --from SOURCE';
export const FROM_AT = `${FROM} --at 1`;

interface SiteState {
  readonly served: ModelData | null;
  readonly copies: readonly (ModelData | null)[];
  readonly versions: readonly string[];
  readonly backups: readonly ModelData[];
}

export class Sequence {
  readonly site: ModelSite;
  readonly sourcePath: string;
  readonly #operator: Operator;
  readonly #addresses: readonly string[];
  #source: ModelData;
  /** The source's writes when an unfinished restore began. */
  #unfinished: readonly string[] | null = null;
  #lastRestore = { mode: '', cluster: '' };

  readonly events = {
    write: () => this.site.write(),
    'back up': () => this.site.backUp(),
    'extend the source': () => this.#extendSource(),
    'update the workstation': () => {
      this.#operator.version = NEW;
    },
    edit: () => this.#operator.editForRestart(),
    stop: (hosts: readonly ModelHost[]) => {
      for (const host of hosts) host.daemons.clear();
    },
    'slow down': (hosts: readonly ModelHost[]) => {
      for (const host of hosts) Object.assign(host, { loadMs: 3_000, catchUpMs: 5_000 });
    },
    'lose hosts': (hosts: readonly ModelHost[]) => {
      for (const { address } of hosts) this.site.hosts.delete(address);
    },
    'restart without data': (hosts: readonly ModelHost[]) => {
      for (const host of hosts) host.data = null;
    },
  };

  constructor(operator: Operator) {
    this.#operator = operator;
    this.#addresses = operator.read('hosts.yaml').match(/\w+\.invalid(?=, role: voter)/g)!;
    this.site = operator.site;
    this.sourcePath = `${operator.directory}-source`;
    this.#source = { cluster: this.site.newClusterId(), writes: [], last: { index: 0, time: 0 } };
    this.#extendSource();
  }

  get hosts(): ModelHost[] {
    return this.#addresses.map((address) => this.site.host(address));
  }

  /** Affects all store hosts by default. */
  cause(event: keyof Sequence['events'], hosts?: readonly number[]): void {
    vi.advanceTimersByTime(1_000);
    this.#operator.trace.push(`${event} [${hosts ?? 'all'}]`);
    this.events[event](this.hosts.filter((_, at) => hosts?.includes(at) ?? true));
    this.site.tick();
  }

  async deploy(mode: string, changes = Infinity): Promise<CliOutput> {
    // The nodes of an interrupted run finish their start.
    vi.advanceTimersByTime(10_000);
    this.site.tick();
    const before = this.#state();
    const result = await this.#operator.run(mode.replace('SOURCE', this.sourcePath), changes);
    if (result.code === 0 && !mode.includes('--dry-run')) this.#checkSuccess(mode, before);
    if (mode.includes('--restore') && (this.site.changesLeft < 0 || result.code > 1)) {
      this.#unfinished ??= this.#source.writes;
      this.#lastRestore = { mode: '', cluster: '' };
    }
    return result;
  }

  #checkSuccess(mode: string, before: SiteState): void {
    const { served, copies, versions } = this.#state();
    expect(versions).toEqual(versions.map(() => this.#wantedVersion(mode, before)));
    if (mode.includes('--uninstall')) {
      expect(copies).toEqual(
        mode.includes('--delete-data') ? copies.map(() => null) : before.copies,
      );
      return;
    }
    expect(served).not.toBeNull();
    expect(copies).toEqual(copies.map(() => served));
    if (mode.includes('--restore')) this.#checkRestore(mode, before, served!);
    else if (!mode.includes('--allow-empty')) {
      const kept = before.copies.filter((copy) => copy !== null);
      for (const { writes } of kept.length > 0 ? kept : before.backups) this.#expectServed(writes);
    }
  }

  #checkRestore(mode: string, before: SiteState, { cluster, writes }: ModelData): void {
    const source = this.#unfinished ?? this.#source.writes;
    const ofSource = mode.includes('--at') ? source.slice(0, 1) : source;
    const ofBackups = before.backups.findLast((backup) => backup.writes.length > 0)?.writes ?? [];
    const wanted = mode.includes('--from') ? ofSource : ofBackups;
    this.#expectServed(wanted);
    const isRepeat =
      this.#lastRestore.mode === mode && this.#lastRestore.cluster === before.served?.cluster;
    if (mode.includes('--force')) {
      if (mode.includes('--from') && this.#unfinished === null) expect(writes).toEqual(wanted);
    } else if (isRepeat || !mode.includes('--at')) this.#expectServed(before.served?.writes ?? []);
    this.#unfinished = null;
    this.#lastRestore = { mode, cluster };
  }

  #expectServed(writes: readonly string[]): void {
    expect(this.site.served!.writes).toEqual(expect.arrayContaining([...writes]));
  }

  /** Follows "Which release runs" in docs/reference/deploy.md. */
  #wantedVersion(mode: string, { versions }: SiteState): string {
    if (mode.includes('--uninstall')) return '';
    if (mode.includes('--rollback')) return OLD;
    const installed = [...new Set(versions.filter(Boolean))];
    const keeps = /--(?:keep-release|restart|restore|finalize)/.test(mode) && installed.length > 0;
    const completesUpgrade = mode.includes('--restore') && installed.length > 1;
    return keeps && !completesUpgrade ? installed.join() : this.#operator.version;
  }

  #state(): SiteState {
    const { served, sharedFiles } = this.site;
    const paths = sharedFiles.names('/backups').map((name) => `/backups/${name}/snapshot.rdb`);
    return {
      served,
      copies: this.hosts.map(({ data }) => data),
      versions: this.hosts.map((host) => host.versionOf('helios-atlasd')),
      backups: paths.flatMap((path) => JSON.parse(sharedFiles.text(path) || '[]')),
    };
  }

  #extendSource(): void {
    this.#source = withWrite(this.#source);
    writeModelBackup(putFile, this.sourcePath, this.#source, 'node-1');
  }
}
