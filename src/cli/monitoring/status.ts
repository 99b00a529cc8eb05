// `status`: prints a table of the members, and any health findings.

import { conditionNames } from '../../base/protocol/conditions.js';
import { bytesText, countText } from '../../base/text/quantities.js';
import {
  infoOf,
  keysIn,
  type MemberView,
  numberIn,
  type StoreView,
} from '../../diagnostics/cluster-view.js';
import type { ProductChecks } from '../../diagnostics/diagnose.js';
import {
  failureTolerance,
  isReplicating,
  memberFitness,
  votersWithData,
} from '../../diagnostics/failures.js';
import { stateOf } from '../../diagnostics/member-views.js';
import type { CliSession } from '../frame/session.js';
import type { Answer, Subcommand } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import type { CliProduct } from '../product.js';
import { atEachShard } from '../shards/each-shard.js';
import { allFindings } from './all-findings.js';
import { lookAtMembers } from './cluster-watch.js';

export function statusSubcommand(product: CliProduct): Subcommand {
  return {
    name: 'status',
    options: [product.namespaceOption],
    help: 'show the state and health of all members',
    run: ({ session, given }) =>
      atEachShard(session, (there, isFirst) =>
        showShard(there, product.checks, isFirst ? product.namespaceOf(given) : null),
      ),
  };
}

const HEADING = [
  '',
  'MEMBER',
  'STATE',
  'CLIENTS',
  ' LAG',
  ' TERM',
  'VERSION',
  ' MEMORY',
  ' KEYS',
  ' LAG TIME',
] as const;

async function showShard(
  session: CliSession,
  checks: ProductChecks,
  namespace: string | null,
): Promise<Answer> {
  const view = await lookAtMembers(session);
  const findings = await allFindings(session, view, checks, namespace);
  const flagged = new Set(findings.map(({ member }) => member));
  const isPlaced = view.members.some(hasPlacement);
  const hasConditions = view.members.some((member) => conditionsOf(member).length > 0);
  const heading = [
    ...HEADING,
    ...(isPlaced ? ['ZONE', ' PRIORITY', 'ROLE'] : []),
    ...(hasConditions ? ['CONDITIONS'] : []),
  ];
  const rows = view.members.map((member) => {
    const { id, lagSeconds, zone, priority, wantedRole } = member;
    const lag = lagSeconds === null ? '-' : `${lagSeconds.toFixed(1)} s`;
    const placement = isPlaced ? [zone || '-', String(priority), wantedRole] : [];
    const conditions = hasConditions ? [conditionsOf(member).join()] : [];
    return [flagged.has(id) ? '!' : '', ...memberRow(member), lag, ...placement, ...conditions];
  });
  const notes = findings.map(({ member, what }) => `! ${member}${member && ': '}${what}`);
  const advice = ['', ...notes, '', 'Run "helios-cli doctor" for suggested fixes.'];
  const lines = [
    summary(view),
    '',
    ...table(heading, rows),
    ...dataSizeLines(view),
    ...(notes.length > 0 ? advice : []),
  ];
  const members = view.members.map(memberJson);
  const asked = session.isJson ? await readRaftStatus(session) : {};
  return { lines, data: { ...asked, leader: view.leader, members, findings } };
}

/** The limit is the lower of maxmemory and the hard limit. */
function dataSizeLines({ members, leader }: StoreView): string[] {
  const reachable = members.filter(({ info }) => info !== null);
  const member = reachable.find(({ id }) => id === leader) ?? reachable[0];
  if (member === undefined) return [];
  const bytes = numberIn(member.info, 'used_memory_dataset');
  const limits = (['maxmemory', 'memory_hard_limit'] as const).map((name) =>
    numberIn(member.info, name),
  );
  const limit = Math.min(...limits.filter((each) => each > 0));
  if (!Number.isFinite(limit)) return ['', `Data: ${bytesText(bytes)}.`];
  const percent = Math.floor((100 * bytes) / limit);
  return ['', `Data: ${bytesText(bytes)} of ${bytesText(limit)} (${percent}%).`];
}

/** The connected node's RAFT.STATUS fields. Empty if the command fails. */
async function readRaftStatus(session: CliSession): Promise<Record<string, string>> {
  return Object.fromEntries(infoOf(await session.ask(['RAFT.STATUS']).catch(() => '')));
}

/** Summarizes the leader, the quorum and the failure tolerance in one line. */
export function summary(view: StoreView): string {
  const { members, leader, term } = view;
  const voters = members.filter(({ role }) => role !== 'learner');
  const up = votersWithData(view).filter(isReplicating).length;
  const spare = failureTolerance(members);
  const leads = leader === '' ? 'There is no leader' : `${leader} leads in term ${term}`;
  const can = spare > 0 ? `${spare} more can fail` : 'the next failure stops writes';
  const hasQuorum = up > voters.length / 2;
  const left = hasQuorum
    ? spare < 0
      ? 'writes are stalled'
      : can
    : 'no quorum, so writes are refused';
  return `${leads}. ${up} of ${voters.length} voters are up: ${left}.`;
}

function conditionsOf(member: MemberView): string[] {
  return conditionNames(memberFitness(member).conditions);
}

function hasPlacement({ zone, priority, wantedRole }: MemberView): boolean {
  return zone !== '' || priority !== 1 || wantedRole !== 'voter';
}

function memberRow(member: MemberView): string[] {
  const { id, address, lag, info } = member;
  const known = [id, stateOf(member), address, lag === null ? '-' : countText(lag)];
  if (info === null) return [...known, '-', '-', '-', '-'];
  const memory = bytesText(numberIn(info, 'used_memory_rss'));
  const version = info.get('helios_version') ?? '?';
  return [...known, info.get('raft_term') ?? '?', version, memory, countText(keysIn(info))];
}

function memberJson(member: MemberView): Record<string, unknown> {
  const { info, ...rest } = member;
  return {
    ...rest,
    state: stateOf(member),
    conditions: conditionsOf(member),
    info: info === null ? null : Object.fromEntries(info),
  };
}
