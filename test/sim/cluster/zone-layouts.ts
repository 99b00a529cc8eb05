// The layouts of the profile `zones`: where each node runs, and how many of them vote.

export interface NodePlacement {
  readonly zone: string;
  readonly priority: number;
  readonly isReplica: boolean;
}

export interface ZoneLayout {
  readonly replication: number;
  /** The placements of n1, n2 and so on. */
  readonly nodes: readonly NodePlacement[];
}

export const REPLACE_AFTER_MS = 4000;

/** Each word is a zone (`-` for none) and a priority, followed by `r` for a permanent replica. */
function layout(replication: number, words: string): ZoneLayout {
  const nodes = words.split(' ').map(([zone = '', priority, role]) => ({
    zone: zone === '-' ? '' : zone,
    priority: Number(priority),
    isReplica: role === 'r',
  }));
  return { replication, nodes };
}

export const ZONE_LAYOUTS: readonly ZoneLayout[] = [
  layout(3, 'a2 b1 c0 b1'),
  layout(3, 'a2 b1 c1 d1 d9r'),
  layout(3, 'a2 a1 a1 b1r'),
  layout(3, 'a3 -2 -1 b1'),
  layout(3, '-0 -0 -0 -0'),
  layout(5, '-1 -1 -1 -1 -1 -1 -1'),
  layout(4, 'a2 b1 c1 d1 b1'),
  layout(7, 'a2 b0 c0 c1r'),
];

/** The shards of the profile `recovery`. The last node is a read replica. */
export const REPLICATED_LAYOUTS = [layout(0, 'a1 b1r'), layout(0, 'a1 a1 a1 b1r')] as const;

export function placementFlags({ replication, nodes }: ZoneLayout, number: number): string[] {
  const { zone, priority, isReplica } = nodes[number - 1]!;
  return [
    `-availability-zone=${zone}`,
    `-raft-priority=${priority}`,
    `-raft-role=${isReplica ? 'replica' : 'voter'}`,
    `-raft-replication=${replication}`,
    `-raft-replace-after=${REPLACE_AFTER_MS}ms`,
  ];
}
