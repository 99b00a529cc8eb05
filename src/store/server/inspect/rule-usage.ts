// Counts the keys of this shard that each key rule decides. The count is exact, because a sample
// would report a rule for a few locks as matching nothing.

import type { KeyRulesReport, RuleUsage } from '../../../base/reports/inspection.js';
import type { KeyRule } from '../../machine/key-rules.js';
import { evictableSlots, evictionScope, keptByLayout } from '../eviction/evictable-keys.js';
import { formatName } from './byte-text.js';
import { paced } from './key-scan.js';
import type { Viewer } from './viewer.js';

type Tally = { -readonly [Field in keyof RuleUsage]: RuleUsage[Field] };

function emptyTally(kind: Tally['kind'], name: string, source: Tally['source']): Tally {
  return {
    kind,
    name: formatName(name),
    source,
    keys: 0,
    bytes: 0,
    evictable: 0,
    overruled: false,
  };
}

/** With `rulesOnly`, no keys are scanned. A member of 0.13.0 sends null, and ignores a query. */
export type RulesQuery = { readonly rulesOnly: boolean } | null;

export function measureRules({ server }: Viewer, query: RulesQuery): Promise<KeyRulesReport> {
  const { machine } = server.group;
  const { keyspace } = machine;
  const { keyRules } = machine.settings;
  const tallies = new Map<string, Tally>();
  // The table may be rebuilt between two slices of the scan, so rules are identified by value.
  const tallyOf = ({ kind, name, source }: KeyRule): Tally =>
    tallies.getOrInsertComputed(`${source} ${kind} ${name}`, () => emptyTally(kind, name, source));
  for (const rule of keyRules.rules) {
    const tally = tallyOf(rule);
    const canBeHidden = rule.source === 'setting' || rule.kind === 'counters';
    tally.overruled = canBeHidden && keyRules.ruleOfPrefix(rule.name) !== rule;
  }
  const undeclared = emptyTally('kept', '', 'undeclared');
  const keepsOthers = keyRules.hasCachePrefixes || evictionScope(server) === 'none';
  const others = emptyTally(keepsOthers ? 'kept' : 'cache', '', 'none');
  return paced(server, async (pacer) => {
    for (const db of query?.rulesOnly ? [] : keyspace.databases) {
      const now = server.group.now();
      for (let slot = 0; slot < db.table.slotCount; slot++) {
        if (pacer.due) await pacer.rest();
        const key = slot < db.table.slotCount ? db.liveKeyAt(slot, now) : undefined;
        if (key === undefined || keyspace.isElsewhere?.(key)) continue;
        const rule = keyRules.ruleOf(key);
        const isUndeclared = !keyRules.declares('kept', key) && keptByLayout(machine, db)(key);
        let tally = rule === undefined ? others : tallyOf(rule);
        if (isUndeclared) tally = undeclared;
        tally.keys++;
        tally.bytes += db.table.bytesAt(slot);
        if (evictableSlots(server, db)(slot)) tally.evictable++;
        for (const matching of keyRules.operatorRulesOf(key)) {
          if (isUndeclared || matching !== rule) tallyOf(matching).overruled = true;
        }
      }
    }
    const rules = [...tallies.values(), undeclared].filter(
      ({ source, keys }) => keys > 0 || source === 'setting' || source === 'declared',
    );
    return { rules: [...rules, others], missing: [] };
  });
}
