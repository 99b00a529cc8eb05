// `memory`, `cpu` and `slowlog`: who uses the memory and the CPU, across all nodes and shards.

import { isUnknownCommand } from '../../base/protocol/error-replies.js';
import type {
  CommandLoad,
  CpuReport,
  KeyMemoryReport,
  PartialReport,
  SlowlogReport,
} from '../../base/reports/inspection.js';
import { bytesText, countText, pluralize } from '../../base/text/quantities.js';
import { CliError } from '../frame/errors.js';
import type { CommandWords } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, STATUS, type Subcommand } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { parseDurationMs, wholeNumber } from '../frame/values.js';

export const USAGE_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'memory',
    args: '[prefix]',
    help: 'show memory by key prefix, and the largest keys',
    options: [
      { flags: '--db <number>', help: 'only this database' },
      {
        flags: '--samples <count>',
        help: 'small keys to sample per shard (default: 100000)',
        read: wholeNumber,
      },
    ],
    run({ session, args: [prefix = ''], given: { db, samples } }) {
      const words = ['RAFT.USAGE', 'MEMORY', 'PREFIX', prefix];
      if (db !== undefined) words.push('DB', String(db));
      if (samples !== undefined) words.push('SAMPLES', String(samples));
      return showReport(session, words, memoryLines);
    },
  },
  {
    name: 'cpu',
    help: 'sample CPU time by user and script, and find hot keys',
    options: [
      {
        flags: '--duration <time>',
        help: 'how long to sample, up to 30s (default: 3s)',
        read: parseDurationMs,
      },
    ],
    run: ({ session, given: { duration = 3000 } }) =>
      showReport(session, ['RAFT.USAGE', 'CPU', Math.ceil(Number(duration))], cpuLines),
  },
  {
    name: 'slowlog',
    help: 'show the latest slow commands of all nodes',
    run: ({ session }) => showReport(session, ['RAFT.USAGE', 'SLOWLOG'], slowlogLines),
  },
];

export async function showReport<Report extends PartialReport>(
  session: CliSession,
  words: CommandWords,
  format: (report: Report) => string[],
): Promise<Answer> {
  const reply = await session.ask(words).catch((error: Error) => {
    if (!isUnknownCommand(error)) throw error;
    throw new CliError('this command needs a Helios store');
  });
  const report = JSON.parse(String(reply)) as Report;
  const warnings = report.missing.map((reason) => `! Incomplete: ${reason}.`);
  return {
    lines: [...warnings, ...format(report)],
    data: report,
    status: warnings.length > 0 ? STATUS.failed : STATUS.done,
  };
}

/** A table after an empty line; nothing without rows. */
function section(heading: readonly string[], rows: readonly (readonly string[])[]): string[] {
  return rows.length === 0 ? [] : ['', ...table(heading, rows)];
}

function percent(part: number, whole: number): string {
  return `${((100 * part) / whole).toFixed(1)}%`;
}

function memoryLines(report: KeyMemoryReport): string[] {
  const total = `${bytesText(report.bytes)} in ${pluralize(report.keys, 'key')}`;
  const prefixes = report.prefixes.map(({ bytes, keys, db, prefix }) => [
    bytesText(bytes),
    percent(bytes, report.bytes),
    countText(keys),
    String(db),
    prefix,
  ]);
  const largest = report.largest.map(({ bytes, type, length, db, key }) => [
    bytesText(bytes),
    type,
    countText(length),
    String(db),
    key,
  ]);
  return [
    report.estimated ? `About ${total}, estimated from a sample.` : `${total}.`,
    ...section([' MEMORY', ' SHARE', ' KEYS', ' DB', 'PREFIX'], prefixes),
    ...section([' MEMORY', 'TYPE', ' LENGTH', ' DB', 'LARGEST KEYS'], largest),
  ];
}

function cpuLines(report: CpuReport): string[] {
  const seconds = report.duration_ms / 1000;
  if (report.users.length === 0) return [`No commands ran in ${seconds} s.`];
  const load = ({ micros, calls }: CommandLoad): string[] => [
    percent(micros, seconds * 1e6),
    countText(calls),
  ];
  const users = report.users.map((user) => [...load(user), user.name]);
  const scripts = report.scripts.map((script) => [...load(script), script.name, script.source]);
  const keys = report.keys.map((key) => [...load(key), String(key.db), key.name]);
  return [
    `Sampled for ${seconds} s. CPU is the run time of commands; 100% is one core.`,
    ...section([' CPU', ' CALLS', 'USER'], users),
    ...section([' CPU', ' CALLS', 'SCRIPT', 'SOURCE'], scripts),
    ...section([' CPU', ' CALLS', ' DB', 'HOT KEYS'], keys),
  ];
}

function slowlogLines({ entries }: SlowlogReport): string[] {
  if (entries.length === 0) return ['No command has exceeded slowlog-log-slower-than.'];
  const rows = entries.map(({ time, micros, node, user, address, args, redacted }) => [
    new Date(time).toISOString().replace('.000', ''),
    `${(micros / 1000).toFixed(1)} ms`,
    node,
    user,
    address,
    args.join(' ') + (redacted ? ' (arguments hidden)' : ''),
  ]);
  return table(['TIME', ' DURATION', 'NODE', 'USER', 'CLIENT', 'COMMAND'], rows);
}
