// The state of the cluster in one or two sentences.

import type { Overview } from '../../gateway/api-types.js';
import type { ClusterDiagnosis } from '../../gateway/diagnosis/diagnosis-types.js';
import { count, list, pluralize, type Tone } from '../format.js';

export interface Summary {
  readonly tone: Tone;
  readonly text: string;
}

export function summaryOf({ cluster, members, answered_by: self }: Overview): Summary {
  const gone = members.filter(({ status }) => status !== 'alive');
  const namesOf = (stopped: boolean): string[] =>
    gone.filter((member) => member.stopped === stopped).map(({ id }) => id);
  const down = namesOf(false);
  const stopped = namesOf(true);
  // Without a quorum, even a healthy member refuses clients.
  const isStranded = cluster.health === 'no_quorum' && gone.length > 0;
  const impaired = members
    .filter(
      ({ status, report }) =>
        status === 'alive' && ((report?.problem && !isStranded) || report?.disk.full),
    )
    .map(({ id }) => id);
  const degraded = members.filter(
    (member) => member.degraded && !gone.includes(member) && !impaired.includes(member.id),
  );
  const faults = gone.length + impaired.length + degraded.length;
  const missing = [
    ...(down.length === 0 ? [] : [`${list(down)} ${down.length === 1 ? 'does' : 'do'} not answer`]),
    ...(stopped.length === 0
      ? []
      : [`${list(stopped)} ${stopped.length === 1 ? 'was' : 'were'} stopped`]),
    ...(impaired.length === 0 ? [] : [`${list(impaired)} cannot accept writes`]),
    ...degraded.map(({ id, conditions }) => `${id} is degraded (${conditions.join(', ')})`),
  ].join(', ');
  if (cluster.health === 'no_quorum') {
    // A node loses its leader a moment before it learns that its removal is final.
    if (!members.some(({ id }) => id === self))
      return { tone: 'odd', text: `${self} is not a member, and knows no leader.` };
    const why = faults === 0 ? 'an election is under way' : missing;
    return { tone: 'bad', text: `No leader: ${why}. Writes wait.` };
  }
  const nodes =
    members.length === 1 ? 'The only node answers' : `All ${members.length} nodes answer`;
  return {
    tone: faults > 0 ? 'odd' : 'good',
    text: `${cluster.leader} leads. ${faults > 0 ? missing : nodes}.`,
  };
}

/** The state of the health checks, if they have no current result. */
export type Unchecked = 'loading' | 'denied' | 'failed';

/** Adds the health checks to the members' state. The result is green only if both are. */
export function withFindings(
  members: Summary,
  diagnosis: Omit<ClusterDiagnosis, 'age_ms'> | Unchecked,
): { readonly tone: Tone | ''; readonly text: string } {
  const atLeast = (tone: Tone | '', more: string) => ({
    tone: tone === 'bad' || members.tone === 'good' ? tone : members.tone,
    text: `${members.text} ${more}`.trim(),
  });
  if (diagnosis === 'loading') return atLeast('', '');
  if (diagnosis === 'denied') return atLeast('', 'You may not run the health checks.');
  if (diagnosis === 'failed') return atLeast('odd', 'The health checks do not answer.');
  const findings = diagnosis.shards.flatMap((shard) => shard.findings);
  if (findings.length === 0) return members;
  const problems = findings.filter(({ level }) => level === 'problem').length;
  const warnings = findings.length - problems;
  const counts = [
    ...(problems > 0 ? [pluralize(problems, 'problem')] : []),
    ...(warnings > 0 ? [pluralize(warnings, 'warning')] : []),
  ];
  return atLeast(problems > 0 ? 'bad' : 'odd', `${counts.join(' and ')}.`);
}

/** Names the shard whose nodes are shown. Empty in an unsharded cluster. */
export function shardsText({ groups = [] }: Partial<Pick<Overview, 'groups'>>): string {
  const [own, ...others] = groups;
  if (own === undefined) return '';
  const has = ({ id, slots }: typeof own): string => `${id.slice(0, 8)} with ${count(slots)} slots`;
  const elsewhere = others.map((group) => `${has(group)} at ${group.addresses.join(', ')}`);
  return `These are the nodes of shard ${has(own)}. Other shards: ${elsewhere.join('; ')}.`;
}
