// Generates the references for helios-cli, metrics and error codes. `vitest -u` rewrites the pages.

import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { CONFIG_IN_EFFECT } from '../../../src/base/reports/config-status.js';
import { PolicyMetrics } from '../../../src/mail/policy/metrics.js';
import { addConfigMetrics } from '../../../src/mail/telemetry/config-metrics.js';
import { runCli, terminalOn } from '../../../src/programs/cli.js';
import { startAlone } from '../../harness/daemon.js';
import { startMail } from '../../harness/mail-program.js';
import { readPage } from '../../harness/manual.js';
import { freePort } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

interface CommandHelp {
  readonly path: readonly string[];
  readonly text: string;
}

/** The page lists these options once if all subcommands of a command have them. */
const COMMON_OPTIONS = /^ {2}--(?:dir|namespace|prefix) <\w+> .*\n(?: {10,}.*\n)*/gm;

/** The help of a command and of all its subcommands, except those of an alias. */
async function helpOf(path: readonly string[]): Promise<CommandHelp[]> {
  const chunks: string[] = [];
  const output = { write: (text: string | Buffer) => chunks.push(String(text)) };
  expect(await runCli([...path, '--help'], terminalOn(output, output, {}))).toBe(0);
  const text = chunks.join('').replace(/^ {2}(?:-h, --help|help \[).*\n/gm, '');
  const helps = [{ path, text }];
  const isExpanded = hasSubcommands(text) && !/^alias of /m.test(text);
  const names = isExpanded ? (text.match(/(?<=^ {2})[a-z][\w-]*/gm) ?? []) : [];
  for (const name of names.filter((each) => each !== 'helios-cli'))
    helps.push(...(await helpOf([...path, name])));
  return helps;
}

function hasSubcommands(text: string): boolean {
  return /^Usage: .*\[command\]$/m.test(text);
}

const OPTIONS = /^Options:\n(?: .*\n)*/m;

function oneLine(text: string): string {
  return text.trim().replace(/\s+/g, ' ');
}

/** The options of a help text, each with its continuation lines. */
function optionListOf(text: string): string[] {
  return OPTIONS.exec(text)?.[0].match(/^ {2}-.*\n(?: {3,}.*\n)*/gm) ?? [];
}

/** A command's usage and its indented help. Options shared with `earlier` are only named. */
function entryOf(help: CommandHelp, earlier: readonly CommandHelp[]): string {
  const options = optionListOf(help.text);
  const sharedWith = ({ text }: CommandHelp) =>
    options.filter((option) => optionListOf(text).map(oneLine).includes(oneLine(option)));
  const [model] = earlier.toSorted((a, b) => sharedWith(b).length - sharedWith(a).length);
  let listed = options.join('');
  if (model !== undefined && sharedWith(model).length > 1) {
    const shared = sharedWith(model);
    const names = shared.map((option) => /--[\w-]+/.exec(option)![0]).join(', ');
    const others = options.filter((option) => !shared.includes(option));
    listed = `  ${names}: see ${model.path.join(' ')}\n${others.join('')}`;
  }
  const [usage, ...lines] = help.text.replace(OPTIONS, () => listed).split('\n');
  const indented = lines.filter((line) => line !== '').map((line) => `  ${line}\n`);
  return `${usage!.replace(/^Usage: helios-cli | \[options\]/g, '')}\n${indented.join('')}`;
}

function codeBlock(text: string): string {
  return `\`\`\`text\n${text}\`\`\`\n`;
}

/** The section of a top-level command. `helps` has its help, then that of all its subcommands. */
function sectionOf(helps: readonly CommandHelp[]): string[] {
  const optionsIn = (text: string) => (text.match(COMMON_OPTIONS) ?? []).map(oneLine);
  const full = helps.filter(({ text }) => !hasSubcommands(text));
  const isCommon = (option: string) =>
    full.length > 1 && full.every(({ text }) => optionsIn(text).includes(option));
  const leaves = full.map(({ path, text }) => ({
    path,
    text: text.replace(COMMON_OPTIONS, (option) => (isCommon(oneLine(option)) ? '' : option)),
  }));
  const notes = optionsIn(full[0]?.text ?? '')
    .filter(isCommon)
    .map((option) => `${option.replace(/^(\S+ \S+)/, 'Every subcommand takes `$1`:')}.\n`);
  const groups = Map.groupBy(leaves, ({ path }) => path.slice(0, -1).join(' ') || path[0]!);
  return [...groups].flatMap(([title, members], at) => [
    `${at === 0 ? '##' : '###'} ${title}\n`,
    ...(at === 0 ? notes : []),
    codeBlock(members.map((help, index) => entryOf(help, members.slice(0, index))).join('\n')),
  ]);
}

it('the helios-cli reference matches --help', async () => {
  const [root, ...helps] = await helpOf([]);
  // The root's help already shows the arguments and the description of the other commands.
  const detailed = [...Map.groupBy(helps, ({ path }) => path[0]).values()].filter(
    (group) => group.length > 1 || optionListOf(group[0]!.text).length > 0,
  );
  const page = `# helios-cli

This page is generated from \`--help\`. Only commands with their own options or subcommands
have a section.

${[codeBlock(root!.text), ...detailed.flatMap(sectionOf)].join('\n')}`;
  expect(page).toContain('\nqueue hold [id...]\n');
  await expect(page).toMatchFileSnapshot('../../../docs/reference/cli.md');
});

function scrape(port: number): Promise<string> {
  return eventually('metrics are served', async () => {
    const response = await fetch(`http://127.0.0.1:${port}/metrics`);
    return response.ok ? response.text() : null;
  });
}

/** Runtime metrics vary with the Node version, and those of databases 1 to 15 repeat database 0. */
const OMITTED_METRICS = /^(?:nodejs_|process_|valkey_db[1-9])/;

interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: string;
}

function metricsOf(exposition: string): Metric[] {
  return [...exposition.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)$/gm)]
    .map(([, name = '', help = '', type = '']) => ({ name, help, type }))
    .filter(({ name }) => !OMITTED_METRICS.test(name));
}

/** True if the help text only repeats the metric's name, as that of an INFO field. */
function isNamedAfterField({ name, help, type }: Metric): boolean {
  const field = /^INFO field (\w+)$/.exec(help)?.[1];
  const suffixes = type === 'counter' ? ['_total'] : ['', '_bytes'];
  return suffixes.some((suffix) => name === `redis_${field}${suffix}`);
}

function metricTable(exposition: string): string {
  const rows = metricsOf(exposition)
    .filter((metric) => !isNamedAfterField(metric))
    .map(({ name, help, type }) => `| \`${name}\` | ${type} | ${help.replaceAll('|', '\\|')} |`);
  expect(rows).not.toEqual([]);
  return ['| metric | type | description |', '|---|---|---|', ...rows.sort()].join('\n');
}

function fieldMetricTable(exposition: string): string {
  const metrics = metricsOf(exposition).filter(isNamedAfterField);
  const rows = [...new Set(metrics.map(({ type }) => type))].map((type) => {
    const names = metrics.filter((each) => each.type === type).map(({ name }) => `\`${name}\``);
    return `| ${type} | ${names.sort().join(', ')} |`;
  });
  return ['| type | metrics |', '|---|---|', ...rows.sort()].join('\n');
}

async function mailMetrics(program: string, storePort: number): Promise<string> {
  const flags = [`--valkey-url=valkey://127.0.0.1:${storePort}`];
  const running = await startMail(join(REPOSITORY, 'bin', program), flags);
  try {
    return await scrape(running.httpPort);
  } finally {
    await running.end();
  }
}

it('the metrics reference matches what the programs export', async () => {
  const directory = temporaryDirectory();
  const port = await freePort();
  const store = await startAlone(directory, [`-metrics-port=127.0.0.1:${port}`]);
  onTestFinished(async () => {
    await store.end('SIGKILL');
    rmSync(directory, { recursive: true });
  });
  const policy = new PolicyMetrics('policy', { storeUp: () => true, connections: () => 0 });
  addConfigMetrics(policy.registry, () => CONFIG_IN_EFFECT);
  const storeMetrics = await scrape(port);
  await expect(`# Metrics

Each program serves Prometheus metrics at \`/metrics\`; see
[Monitoring](../operate/monitoring.md#metrics). This page is
generated from their help texts, and omits the standard \`process_\` and \`nodejs_\` metrics.

## helios-atlasd

The \`redis_\`, \`valkey_\` and \`rivetq_\` names let existing dashboards work unchanged. Each \`valkey_db0_\` metric also
exists for databases 1 to 15.

${metricTable(storeMetrics)}

These metrics report the \`INFO\` field after which they are named:

${fieldMetricTable(storeMetrics)}

## helios-smtp

${metricTable(await mailMetrics('helios-smtp', store.port))}

## helios-proxy

${metricTable(await mailMetrics('helios-proxy', store.port))}

## helios-policy

${metricTable(await policy.registry.metrics())}
`).toMatchFileSnapshot('../../../docs/reference/metrics.md');
});

// The codes come from the source. Their explanations are written on the page itself.
it('the error reference explains exactly the codes in the source', async () => {
  const grep = ['grep', '-hoE', "'E_[A-Z_]+'", '--', 'src'];
  const found = execFileSync('git', grep, { cwd: REPOSITORY, encoding: 'utf8' });
  const codes = [...new Set(found.match(/\w+/g))].sort();
  const page = readPage('docs/reference/errors.md');
  const meanings = new Map(
    [...page.matchAll(/^\| `(E_\w+)` \| (.+) \|$/gm)].map(([, code, text]) => [code, text]),
  );
  const rows = codes.map((code) => `| \`${code}\` | ${meanings.get(code) ?? ''} |\n`);
  const updated = page.replace(/(?:^\| `E_.*\n)+/m, () => rows.join(''));
  await expect(updated).toMatchFileSnapshot('../../../docs/reference/errors.md');
  expect(codes.filter((code) => !meanings.has(code))).toEqual([]);
});
