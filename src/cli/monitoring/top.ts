// `top`: a live view of each member's load and the most expensive commands.

import type { InfoName } from '../../base/protocol/info-names.js';
import { bytesText, countText } from '../../base/text/quantities.js';
import {
  type InfoFields,
  type MemberView,
  numberIn,
  type StoreView,
} from '../../diagnostics/cluster-view.js';
import { stateOf } from '../../diagnostics/member-views.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import type { CliCall, Subcommand } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { wholeNumber } from '../frame/values.js';
import { ClusterWatch } from './cluster-watch.js';
import { summary } from './status.js';

export const TOP_SUBCOMMAND: Subcommand = {
  name: 'top',
  help: 'show the load of all members, and their commands, until Ctrl-C',
  options: [
    { flags: '-n, --count <n>', help: 'exit after this many refreshes', read: wholeNumber },
    { flags: '--every <seconds>', help: 'refresh interval', read: wholeNumber },
  ],
  run: runTop,
};

const COMMANDS_SHOWN = 10;

async function runTop({ session, given }: CliCall): Promise<undefined> {
  const { count = Number.POSITIVE_INFINITY, every = 1 } = given as Record<string, number>;
  const watch = new ClusterWatch(session, ['everything']);
  try {
    let before = await watch.look();
    for (let shown = 0; shown < count; shown++) {
      await pause(systemClock, every * 1_000);
      const now = await watch.look();
      const { lines, data } = renderScreen(before, now);
      if (!session.isJson) session.terminal.clear();
      for (const line of session.isJson ? [JSON.stringify(data)] : lines) {
        session.terminal.out(line);
      }
      before = now;
    }
  } finally {
    watch.close();
  }
}

interface MemberLoad {
  readonly member: string;
  readonly state: string;
  readonly commands: number;
  readonly clients: number;
  /** CPU usage in percent of one core. */
  readonly cpu: number;
  readonly memory: number;
  readonly lag: number | null;
  readonly syncMs: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

interface CommandLoad {
  readonly command: string;
  readonly calls: number;
  readonly usecPerCall: number;
  /** CPU usage in percent of one core, summed over all members. */
  readonly cpu: number;
}

function renderScreen(before: StoreView, now: StoreView): { lines: string[]; data: unknown } {
  const seconds = (now.at - before.at) / 1_000;
  const pairs = now.members.map((member) => {
    const old = before.members.find(({ id }) => id === member.id) ?? member;
    return [old.info, member] as const;
  });
  const members = pairs.map(([old, member]) => loadOf(old, member, seconds));
  const commands = commandLoads(pairs, seconds);
  const time = new Date(now.at).toTimeString().slice(0, 8);
  const lines = [
    `${time}  ${summary(now)}`,
    '',
    ...table(
      [
        'MEMBER',
        'STATE',
        ' CMD/S',
        ' CLIENTS',
        ' CPU',
        ' MEMORY',
        ' LAG',
        ' FSYNC',
        ' IN/S',
        ' OUT/S',
      ],
      members.map((one) => [
        one.member,
        one.state,
        countText(one.commands),
        countText(one.clients),
        `${Math.round(one.cpu)}%`,
        bytesText(one.memory),
        one.lag === null ? '-' : countText(one.lag),
        `${one.syncMs.toFixed(1)} ms`,
        bytesText(one.bytesIn),
        bytesText(one.bytesOut),
      ]),
    ),
    '',
    ...table(
      ['COMMAND', ' CALLS/S', ' USEC/CALL', ' CPU'],
      commands.map(({ command, calls, usecPerCall, cpu }) => [
        command,
        countText(calls),
        usecPerCall.toFixed(1),
        `${cpu.toFixed(1)}%`,
      ]),
    ),
  ];
  return { lines, data: { at: now.at, members, commands } };
}

function loadOf(old: InfoFields | null, member: MemberView, seconds: number): MemberLoad {
  const { id, info, lag } = member;
  const perSecond = (name: InfoName): number =>
    info === null || old === null
      ? 0
      : Math.max(0, numberIn(info, name) - numberIn(old, name)) / seconds;
  return {
    member: id,
    state: stateOf(member),
    commands: perSecond('total_commands_processed'),
    clients: numberIn(info, 'connected_clients'),
    cpu: 100 * (perSecond('used_cpu_user') + perSecond('used_cpu_sys')),
    memory: numberIn(info, 'used_memory_rss'),
    lag,
    syncMs: numberIn(info, 'raft_fsync_usec_p50') / 1_000,
    bytesIn: perSecond('total_net_input_bytes'),
    bytesOut: perSecond('total_net_output_bytes'),
  };
}

/** The commands that took most time. */
function commandLoads(
  pairs: readonly (readonly [InfoFields | null, MemberView])[],
  seconds: number,
): CommandLoad[] {
  const sums = new Map<string, { calls: number; usec: number }>();
  for (const [old, { info }] of pairs) {
    if (info === null || old === null) continue;
    const before = new Map(old);
    for (const [field, value] of info) {
      if (!field.startsWith('cmdstat_')) continue;
      const now = parseCommandStat(value);
      const then = parseCommandStat(before.get(field) ?? '');
      const sum = sums.get(field.slice(8)) ?? { calls: 0, usec: 0 };
      sums.set(field.slice(8), {
        calls: sum.calls + Math.max(0, now.calls - then.calls),
        usec: sum.usec + Math.max(0, now.usec - then.usec),
      });
    }
  }
  return [...sums]
    .filter(([, { calls }]) => calls > 0)
    .sort(([, a], [, b]) => b.usec - a.usec)
    .slice(0, COMMANDS_SHOWN)
    .map(([command, { calls, usec }]) => ({
      command,
      calls: calls / seconds,
      usecPerCall: usec / calls,
      cpu: usec / seconds / 10_000,
    }));
}

function parseCommandStat(text: string): { calls: number; usec: number } {
  const [, calls = 0, usec = 0] = /calls=(\d+),usec=(\d+)/.exec(text) ?? [];
  return { calls: Number(calls), usec: Number(usec) };
}
