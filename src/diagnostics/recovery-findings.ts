// What `doctor` reports about split brain, fenced nodes and a missing restore.

import { type InfoFields, keysIn, type StoreView } from './cluster-view.js';
import type { Finding } from './findings.js';

export function recoveryFindings({ members }: StoreView): Finding[] {
  const ofMembers = members.flatMap(({ id, info }): Finding[] => {
    const found = info && (diagnoseFence(id, info) ?? diagnoseSplitBrain(info));
    return found === null ? [] : [{ level: 'problem', member: id, ...found }];
  });
  return [...ofMembers, ...unrestoredFindings(members)];
}

function unrestoredFindings(members: StoreView['members']): Finding[] {
  const info = members.find((member) => member.info?.get('backup_unrestored'))?.info;
  if (!info) return [];
  const backup = info.get('backup_unrestored');
  return [
    {
      level: keysIn(info) === 0 ? 'problem' : 'warning',
      member: '',
      what: `this cluster started empty, but an earlier cluster has left backups: ${backup}`,
      advice:
        'To get that data back, follow "Restore" in docs/operate/backup.md. If it is not needed, ' +
        "move that cluster's backups out of backup_to.",
      deployedAdvice:
        'To get that data back, run helios-cli deploy --restore, which also completes an ' +
        'interrupted upgrade: see docs/operate/backup.md. If the data is not needed, move that ' +
        "cluster's backups out of backup_to.",
    },
  ];
}

type Diagnosis = Pick<Finding, 'what' | 'advice'> | null;

function diagnoseFence(id: string, info: InfoFields): Diagnosis {
  if (info.get('raft_fenced') !== '1') return null;
  if (info.get('raft_fence_cause') === 'diverged') {
    return {
      what: 'has committed writes that the leader lacks, and refuses clients',
      advice:
        "A voter's disk was probably rolled back. To keep this member's data, stop all members, and " +
        `start a new cluster from it: helios-cli restore --from ITS-DATA-DIR --data-dir NEW --node-id ${id}. ` +
        'Start this member on NEW, and the others with empty data directories. ' +
        `To keep the leader's data instead, connect to this member and run: helios-cli reset ${id}`,
    };
  }
  const advice = `Copy its data directory if you need the lost writes. Then connect to it and run: helios-cli reset ${id}`;
  if (info.get('raft_fence_cause') !== 'duplicate') {
    return { what: 'has data from before a disaster recovery, and refuses clients', advice };
  }
  return {
    what: 'started a second cluster from an empty directory, and refuses clients',
    advice: `${advice}. To keep its cluster instead: helios-cli unfence ${id}`,
  };
}

function diagnoseSplitBrain(info: InfoFields): Diagnosis {
  const advice = 'Stop one side, and restart its members with empty data directories.';
  const rivals = info.get('raft_split_from') ?? '';
  if (rivals !== '') {
    const what = `split brain: it was recovered separately from ${rivals}, and both sides accept writes`;
    return { what, advice };
  }
  const claimant = info.get('raft_claimed_by') ?? '';
  if (claimant === '') return null;
  return {
    what: `split brain: it serves its own cluster, but the cluster of ${claimant} lists it as a member`,
    advice: `${advice} If you want both clusters, remove the member on ${claimant}: helios-cli removepeer`,
  };
}
