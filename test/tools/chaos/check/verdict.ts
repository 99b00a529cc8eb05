// Checks one epoch's history and classifies violations as lost, duplicated or stale. It has no side
// effects and runs in its own thread (check-thread.ts).

import type { Reply } from '../../../harness/resp-client.js';
import { keysOf, readsOnly, redisModel } from '../model/redis-model.js';
import { checkAppends } from './append-list.js';
import type { Anomaly } from './append-reads.js';
import type { Operation } from './history.js';
import { checkLinearizable, type Finding } from './linearizability.js';
import { partitionByKeys } from './partition.js';

export interface History {
  readonly operations: readonly Operation[];
  readonly transactions: readonly Operation[];
  /** By key: the lists of the list transactions at the end. */
  readonly finalLists: ReadonlyMap<string, readonly string[]>;
  /** How far wall clocks were moved at most, ms. */
  readonly clockError: number;
}

export interface Violation {
  readonly kind: 'lost' | 'duplicated' | 'stale' | 'anomaly';
  readonly text: string;
  readonly operations: readonly Operation[];
}

export interface CheckResult {
  readonly parts: number;
  readonly undecided: number;
  readonly steps: number;
  readonly violations: readonly Violation[];
}

/** Values made by the workload, each written only once, as opposed to counters. */
const UNIQUE = /^[a-z]+\d+\.\d+$/;

function flat(reply: Reply): Reply[] {
  return Array.isArray(reply) ? reply.flatMap(flat) : [reply];
}

/** True if one unique value was popped twice, or is in a list twice. */
function hasDuplicate(part: readonly Operation[]): boolean {
  const popped = new Set<string>();
  for (const { commands, replies, outcome } of part) {
    if (outcome !== 'ok') continue;
    for (const [i, [name]] of commands.entries()) {
      const reply = replies[i]!;
      if (name === 'LRANGE') {
        const items = flat(reply);
        if (new Set(items).size < items.length) return true;
      }
      if ((name === 'LPOP' || name === 'RPOP') && typeof reply === 'string') {
        if (UNIQUE.test(reply) && popped.has(reply)) return true;
        popped.add(reply);
      }
      if (name === 'INCR') {
        if (popped.has(`+${reply}`) && !part.some((op) => op.commands.some(decreasesCounter)))
          return true;
        popped.add(`+${reply}`);
      }
    }
  }
  return false;
}

function decreasesCounter([name, , by]: readonly string[]): boolean {
  return name === 'DECR' || name === 'DEL' || (name === 'INCRBY' && Number(by) <= 0);
}

/**
 * Names the violation for users. It checks the part again without the reads during the run, only
 * with writes and final reads. If these are linearizable, only a read was wrong.
 */
function kindOf(part: readonly Operation[], clockError: number): Violation['kind'] {
  if (hasDuplicate(part)) return 'duplicated';
  const writes = part.filter((operation) => operation.settled || !readsOnly(operation));
  const { verdict } = checkLinearizable(writes, redisModel(clockError));
  return verdict === 'linearizable' ? 'stale' : 'lost';
}

function violationOf(
  part: readonly Operation[],
  finding: Finding<Operation>,
  clockError: number,
): Violation {
  const names = [...new Set(part.flatMap(keysOf))].slice(0, 4).join(', ');
  const placed = `${finding.prefix.length} of ${part.length} operations can be put in order`;
  return {
    kind: kindOf(part, clockError),
    text: `${names}: not linearizable; ${placed}, then none of ${finding.stuck.length} fits`,
    operations: part,
  };
}

function checkPartitions(history: History): CheckResult {
  const model = redisModel(history.clockError);
  const relevant = history.operations.filter(
    (operation) =>
      operation.outcome === 'ok' || (operation.outcome === 'unknown' && !readsOnly(operation)),
  );
  const parts = partitionByKeys(relevant, keysOf);
  const violations: Violation[] = [];
  let undecided = 0;
  let steps = 0;
  for (const part of parts) {
    const finding = checkLinearizable(part, model);
    steps += finding.steps;
    if (finding.verdict === 'undecided') undecided++;
    if (finding.verdict === 'violation') {
      violations.push(violationOf(part, finding, history.clockError));
    }
  }
  return { parts: parts.length, undecided, steps, violations };
}

const KIND_OF_ANOMALY: Readonly<Record<string, Violation['kind']>> = {
  lost: 'lost',
  duplicate: 'duplicated',
  'G-single-realtime': 'stale',
  'G2-realtime': 'stale',
};

function violationOfAnomaly(anomaly: Anomaly, transactions: readonly Operation[]): Violation {
  return {
    kind: KIND_OF_ANOMALY[anomaly.kind] ?? 'anomaly',
    text: `${anomaly.kind}: ${anomaly.text}`,
    operations: anomaly.transactions.map((i) => transactions[i]!),
  };
}

export function checkHistory(history: History): CheckResult {
  const parts = checkPartitions(history);
  const { transactions } = history;
  const { anomalies } = checkAppends(transactions, history.finalLists);
  return {
    ...parts,
    violations: [
      ...parts.violations,
      ...anomalies.map((anomaly) => violationOfAnomaly(anomaly, transactions)),
    ],
  };
}
