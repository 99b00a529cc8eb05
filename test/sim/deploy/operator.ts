// Runs `deploy` and causes faults on a model site, and checks each exit status against the hosts.

import { mkdirSync, writeFileSync } from 'node:fs';
import { expect, vi } from 'vitest';
import { type CliOutput, cli } from '../../integration/cli/run-cli.js';
import { backupFilesOf, type ModelData, ModelHost, ModelSite, withWrite } from './hosts.js';
import { connectTo, installVersion } from './workstation.js';

const OLD = '0.8.0';
const NEW = '0.9.0';
/** SOURCE has the backups of another cluster, whose first write is entry 1. */
export const FROM = '--restore --from SOURCE';
export const FROM_AT = `${FROM} --at 1`;

interface SiteState {
  readonly served: ModelData | null;
  readonly copies: readonly (ModelData | null)[];
  readonly versions: readonly string[];
  readonly backups: readonly ModelData[];
}

export class Operator {
  readonly site = new ModelSite();
  /** What has happened so far. */
  readonly trace: string[] = [];
  readonly #directory: string;
  #version = OLD;
  #source: ModelData;
  /** The source's writes when an unfinished restore began. */
  #unfinished: readonly string[] | null = null;
  #lastRestore = { mode: '', cluster: '' };

  readonly events = {
    write: () => this.site.write(),
    'back up': () => this.site.backUp(),
    'extend the source': () => this.#extendSource(),
    'update the workstation': () => {
      this.#version = NEW;
    },
    stop: (hosts: readonly ModelHost[]) => {
      for (const host of hosts) host.isRunning = false;
    },
    'lose hosts': (hosts: readonly ModelHost[]) => {
      for (const host of hosts) Object.assign(host, new ModelHost());
    },
    'restart without data': (hosts: readonly ModelHost[]) => {
      for (const host of hosts) host.data = null;
      for (const host of hosts.filter(({ isRunning }) => isRunning)) this.site.start(host);
    },
  };

  /** `directory` is a new deployment directory. */
  constructor(directory: string) {
    this.#directory = directory;
    this.#source = { cluster: this.site.newClusterId(), writes: [], last: { index: 0, time: 0 } };
    this.#extendSource();
    connectTo(this.site);
  }

  cause(event: keyof Operator['events'], hosts = [0, 1, 2]): void {
    vi.advanceTimersByTime(1_000);
    this.trace.push(`${event} [${hosts}]`);
    this.events[event](hosts.map((at) => this.site.hosts[at]!));
  }

  /** The connections fail after `changes` changes to the hosts. */
  async deploy(mode: string, changes = Infinity): Promise<CliOutput> {
    vi.advanceTimersByTime(1_000);
    installVersion(this.#version);
    this.site.changesLeft = changes;
    const before = this.#state();
    const flags = mode
      .split(' ')
      .filter(Boolean)
      .map((word) => word.replace('SOURCE', `${this.#directory}-source`));
    const result = await cli(['deploy', '--dir', this.#directory, ...flags]);
    this.trace.push(`deploy ${mode}: ${result.code} ${/^helios-cli.*/m.exec(result.error) ?? ''}`);
    expect(result.out, result.error).not.toBe('');
    if (result.code === 1 || mode.includes('--dry-run')) expect(this.#state()).toEqual(before);
    else if (result.code === 0) this.#checkSuccess(mode, before);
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
      expect(copies).toEqual(mode.includes('--delete-data') ? [null, null, null] : before.copies);
      return;
    }
    expect(served).not.toBeNull();
    expect(copies).toEqual([served, served, served]);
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

  /** Follows "Which release runs" in docs/deploy/plan.md. */
  #wantedVersion(mode: string, { versions }: SiteState): string {
    if (mode.includes('--uninstall')) return '';
    if (mode.includes('--rollback')) return OLD;
    const installed = [...new Set(versions.filter(Boolean))];
    const keeps = /--(?:keep-release|restart|restore|finalize)/.test(mode) && installed.length > 0;
    const completesUpgrade = mode.includes('--restore') && installed.length > 1;
    return keeps && !completesUpgrade ? installed.join() : this.#version;
  }

  #state(): SiteState {
    const { served, hosts, backups } = this.site;
    return {
      served,
      copies: hosts.map(({ data }) => data),
      versions: hosts.map(({ version }) => version),
      backups: [...backups.values()],
    };
  }

  #extendSource(): void {
    this.#source = withWrite(this.#source);
    const folder = `${this.#directory}-source/${this.site.newBackupName()}`;
    mkdirSync(folder, { recursive: true });
    for (const [name, bytes] of Object.entries(backupFilesOf(this.#source, Date.now())))
      writeFileSync(`${folder}/${name}`, bytes);
  }
}
