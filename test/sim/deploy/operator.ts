// Edits a deployment directory and runs `deploy` on a model site. Each run checks the invariants.

import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import timers from 'node:timers/promises';
import { expect, onTestFailed } from 'vitest';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { type CliOutput, cli } from '../../integration/cli/run-cli.js';
import type { ConfigFault } from './daemon.js';
import type { ModelHost } from './host.js';
import {
  expectAnnounced,
  expectDeployed,
  expectHarmless,
  expectTidy,
  fingerprintOf,
} from './invariants.js';
import { ModelSite } from './site.js';
import { connectTo, installVersion, putFile } from './workstation.js';

export const OLD = '0.13.0';
export const NEW = '0.14.0';
/** Arguments of `init`. A capital letter is a host. */
export const SINGLE = 'A --backup-to=/srv/backups';
export const THREE = 'A B C --backup-to=/srv/backups';
export const WITH_MAIL = `${THREE} --mail M`;
export const ONE_HOST = `${SINGLE} --mail A`;

/** Warnings. */
export const OUTAGE = 'the cluster is unavailable while node-1 restarts';
export const RESTORED = ['holding 3 messages', 'jobs that have finished since'];
export const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p';

const templates = new Map<string, string>();

function wordsOf(line: string): string[] {
  const text = line.replace(/(?<=^|[ =])[A-Z](?=$|[ =])/g, (it) => `${it.toLowerCase()}.invalid`);
  return text.split(' ').filter(Boolean);
}

export class Operator {
  readonly site = new ModelSite();
  /** Each command with its output. */
  readonly trace: string[] = [];
  directory = `${temporaryDirectory()}/site`;
  /** Of the workstation. */
  version = OLD;
  #wasInterrupted = false;
  #metricsPort = 9100;

  static async create(layout: string): Promise<Operator> {
    const operator = new Operator();
    const template = templates.get(layout) ?? `${operator.directory}-template`;
    if (!templates.has(layout)) await cli(['init', ...wordsOf(layout), `--dir=${template}`]);
    templates.set(layout, template);
    cpSync(template, operator.directory, { recursive: true });
    connectTo(operator.site);
    onTestFailed(() => void process.stdout.write(`${operator.trace.join('\n')}\n`));
    return operator;
  }

  /** A running cluster with one write. */
  static async deployed(layout: string): Promise<Operator> {
    const operator = await Operator.create(layout);
    await operator.deploy('', 0);
    operator.site.write();
    return operator;
  }

  /** What the last run has done. */
  get events(): string {
    return this.site.events.join(', ');
  }

  host(letter: string): ModelHost {
    return this.site.host(wordsOf(letter)[0]!);
  }

  stop(...letters: string[]): void {
    for (const letter of letters) this.host(letter).daemons.clear();
    this.site.tick();
  }

  async init(line: string): Promise<void> {
    const { code, error } = await cli(['init', ...wordsOf(line), `--dir=${this.directory}`]);
    expect(code, error).toBe(0);
  }

  read(name: string): string {
    const path = `${this.directory}/${name}`;
    return existsSync(path) ? readFileSync(path, 'utf8') : '';
  }

  /** `node-*` stands for all store nodes. */
  edit(name: string, from: string | RegExp, to: string): void {
    const stores = readdirSync(this.directory).filter((id) => id.startsWith('node-'));
    for (const each of new Set(stores.map((id) => name.replace('node-*', id))))
      putFile(`${this.directory}/${each}`, this.read(each).replace(from, to));
  }

  /** Sets a value in the section `atlas`. */
  set(key: string, value: string, id = 'node-*'): void {
    this.edit(`${id}/etc/atlasd.yaml`, new RegExp(`^  ${key}: .*\n`, 'm'), '');
    if (value !== '') this.edit(`${id}/etc/atlasd.yaml`, 'atlas:\n', `$&  ${key}: ${value}\n`);
  }

  /** Replaces the previous fault too. */
  editForRestart(fault: ConfigFault | 'none' = 'none', id = 'node-*'): void {
    const line = `metrics_port: 127.0.0.1:${++this.#metricsPort} # fault: ${fault}`;
    this.edit(`${id}/etc/atlasd.yaml`, /metrics_port: .*/, line);
  }

  /** The output must have each of `texts`, and no warning without one of them. */
  async deploy(flags: string, status: number, ...texts: string[]): Promise<void> {
    const { code, out, error } = await this.run(flags);
    const output = `${error}\n${out}`;
    const warnings = output.match(/^Warning: .*/gm) ?? [];
    expect({
      status: code,
      missing: texts.filter((text) => !output.includes(text)),
      unexpected: warnings.filter((line) => !texts.some((text) => line.includes(text))),
    }).toEqual({ status, missing: [], unexpected: [] });
  }

  /** The agents are killed after `changes` changes to the hosts. */
  async run(flags: string, changes = Infinity): Promise<CliOutput> {
    const { site, directory } = this;
    const isDryRun = flags.includes('--dry-run');
    await timers.setTimeout();
    installVersion(this.version);
    site.changesLeft = changes;
    site.mayStop = /--(?:restore|uninstall)/.test(flags);
    site.events.length = 0;
    const before = fingerprintOf(site, isDryRun);
    const timeout = flags.includes('--timeout') ? [] : ['--timeout=1m'];
    const result = await cli(['deploy', `--dir=${directory}`, ...timeout, ...wordsOf(flags)]);
    const { code, out, error } = result;
    this.trace.push(`$ deploy ${flags}`, error, out, `[${code}] ${this.events}\n`);
    await timers.setImmediate();
    this.#wasInterrupted ||= site.changesLeft < 0;
    if (error.includes(': checking')) expect(out, error).not.toBe('');
    expectHarmless(site);
    if (!this.#wasInterrupted) expectTidy(site);
    if (isDryRun || code === 1) expect(fingerprintOf(site, isDryRun)).toEqual(before);
    expect(existsSync(`${directory}/private/restoring`)).toBe(false);
    if (code === 0 && !/--(?:dry-run|uninstall|adopt)/.test(flags))
      this.#checkSuccess(flags, `${error}\n${out}`);
    return result;
  }

  #checkSuccess(flags: string, output: string): void {
    expectAnnounced(this.site, output);
    if (output.includes('asks to join')) return;
    const ids = flags.match(/(?:node|mail)-\d/g) ?? this.read('hosts.yaml').match(/^\w+-\d/gm)!;
    for (const id of ids.filter((each) => !output.includes(`Warning: ${each} runs, but`)))
      expectDeployed(
        this.site.daemons.findLast((daemon) => daemon.id === id)!,
        this.directory,
        output,
      );
  }
}
