// The figures at the top of the overview. Each shows the worst shard or member.

import type { DiagnosedShard } from '../../gateway/diagnosis/diagnosis-types.js';
import { bytes, duration, shortId, type Tone } from '../format.js';

export interface Headline {
  readonly title: string;
  readonly value: string;
  readonly note: string;
  readonly tone?: Tone | undefined;
  /** The used share of a limit. */
  readonly share?: number;
  /** The view with the details. */
  readonly view?: string;
}

type Figure = Omit<Headline, 'title'>;

const WARNING_SHARE = 0.8;
const CRITICAL_SHARE = 0.9;

export function headlinesOf(shards: readonly DiagnosedShard[]): Headline[] {
  const worst = (severity: (shard: DiagnosedShard) => number): DiagnosedShard =>
    shards.toSorted((a, b) => severity(b) - severity(a))[0]!;
  const reachable = ({ members }: DiagnosedShard) => members.some(({ resources }) => resources);
  return [
    { title: 'Fault tolerance', ...tolerance(worst((shard) => -shard.failure_tolerance)) },
    { title: 'Memory', ...fullest(shards.flatMap(memoryFigures)) },
    { title: 'Disk', ...fullest(shards.flatMap(diskFigures)) },
    {
      title: 'Last backup',
      ...backupAge(worst((shard) => (reachable(shard) ? backupSeverity(shard) : -1))),
    },
  ];
}

function inShard({ id }: DiagnosedShard): string {
  return id === '' ? '' : ` in shard ${shortId(id)}`;
}

export function tolerance(shard: DiagnosedShard): Figure {
  const voters = shard.members.filter((member) => member.is_voter);
  const up = voters.filter((member) => member.is_replicating).length;
  const note = `${up} of ${voters.length} voters replicate${inShard(shard)}`;
  const spare = shard.failure_tolerance;
  if (spare < 0) return { value: 'No quorum', tone: 'bad', note };
  if (spare === 0) return { value: 'Next failure stops writes', tone: 'odd', note };
  return { value: `${spare} more can fail`, tone: 'good', note };
}

function fullest(figures: readonly Figure[]): Figure {
  const [figure] = figures.toSorted((a, b) => (b.share ?? 0) - (a.share ?? 0));
  if (figure === undefined) return { value: '–', note: 'No member reports it' };
  const { share = 0 } = figure;
  if (share <= WARNING_SHARE) return figure;
  return { ...figure, tone: share > CRITICAL_SHARE ? 'bad' : 'odd' };
}

function memoryFigures(shard: DiagnosedShard): Figure[] {
  return shard.members
    .flatMap(({ resources }) => resources ?? [])
    .map(({ memory, memory_limit: limit }) => {
      const value = bytes(memory);
      if (limit === 0) return { value, note: `No limit${inShard(shard)}` };
      return { value, note: `of ${bytes(limit)} for data${inShard(shard)}`, share: memory / limit };
    });
}

function diskFigures(shard: DiagnosedShard): Figure[] {
  return shard.members.flatMap(({ id, resources }) => {
    if (resources === null) return [];
    const { disk, disk_free: free, external, external_limit: limit } = resources;
    const where = `on ${id}${inShard(shard)}`;
    const volume: Figure =
      free === null
        ? { value: bytes(disk), note: where }
        : { value: bytes(disk), note: `${bytes(free)} free ${where}`, share: disk / (disk + free) };
    if (limit === 0) return [volume];
    const note = `of ${bytes(limit)} for mail and jobs${inShard(shard)}`;
    return [volume, { value: bytes(external), note, share: external / limit }];
  });
}

function backupSeverity({ backup }: DiagnosedShard): number {
  if (backup?.overdue || backup?.is_restorable === false) return Number.MAX_VALUE;
  return backup?.age_seconds ?? Number.MAX_SAFE_INTEGER;
}

function backupAge(shard: DiagnosedShard): Figure {
  const { backup } = shard;
  if (backup === null)
    return { value: 'Not scheduled', note: `Set atlas.backup_to${inShard(shard)}` };
  if (backup.is_restorable === false)
    return { value: 'Not restorable', note: `See the findings${inShard(shard)}`, tone: 'bad' };
  return {
    value: backup.age_seconds === null ? 'None yet' : `${duration(backup.age_seconds)} ago`,
    note: `${backup.overdue ? 'Overdue' : 'On schedule'}${inShard(shard)}`,
    tone: backup.overdue ? 'bad' : undefined,
  };
}
