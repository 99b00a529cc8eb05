// What `doctor` reports after a disaster recovery: split brain, and members of the lost site.

import type { StoreView } from './cluster-view.js';
import type { Finding } from './findings.js';

export function recoveryFindings({ members }: StoreView): Finding[] {
  return members.flatMap(({ id, info }): Finding[] => {
    if (info?.get('raft_fenced') === '1') {
      const what = 'has data from before a disaster recovery, and refuses clients';
      const advice = `Copy its data directory if you need the lost writes. Then connect to it and run: helios-cli reset ${id}`;
      return [{ level: 'problem', member: id, what, advice }];
    }
    const rivals = info?.get('raft_split_from') ?? '';
    if (rivals === '') return [];
    const what = `split brain: it was recovered separately from ${rivals}, and both sides accept writes`;
    const advice = 'Stop one side, and restart its members with empty data directories.';
    return [{ level: 'problem', member: id, what, advice }];
  });
}
