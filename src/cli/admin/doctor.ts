// `doctor`: what is wrong with the cluster, and what to do about it.

import { pluralize } from '../../base/quantities.js';
import { CHECK_COUNT } from '../../diagnostics/findings.js';
import { allFindings } from './all-findings.js';
import { ClusterWatch } from './cluster-watch.js';
import { mailKeyPrefix, NAMESPACE } from './mail-nodes.js';
import type { CliSession } from './session.js';
import { atEachShard } from './shards/each-shard.js';
import { summary } from './status.js';
import { type Answer, STATUS, type Subcommand } from './subcommand.js';
import { wrapText } from './table.js';

type Flags = Readonly<Record<string, unknown>>;

export const DOCTOR_SUBCOMMAND: Subcommand = {
  name: 'doctor',
  args: '',
  options: [NAMESPACE],
  help: 'diagnose the cluster and suggest fixes; exits with 1 if there is a problem',
  run: runDoctor,
};

function runDoctor(session: CliSession, _args: readonly string[], given: Flags): Promise<Answer> {
  return atEachShard(session, (there, isFirst) =>
    diagnoseShard(there, isFirst ? mailKeyPrefix(given) : null),
  );
}

async function diagnoseShard(session: CliSession, namespace: string | null): Promise<Answer> {
  const watch = new ClusterWatch(session);
  try {
    const view = await watch.look();
    const findings = await allFindings(session, view, namespace);
    const found = findings.flatMap(({ level, member, what, advice }) => [
      '',
      ...wrapText(`${level.toUpperCase()}  ${member}${member && ': '}${what}`, 0),
      ...wrapText(advice, 4),
    ]);
    const count =
      findings.length === 0 ? 'nothing is wrong' : pluralize(findings.length, 'finding');
    const lines = [summary(view), ...found, '', `${CHECK_COUNT} checks per member: ${count}.`];
    const isBad = findings.some(({ level }) => level === 'problem');
    return { lines, data: { findings }, status: isBad ? STATUS.failed : STATUS.done };
  } finally {
    watch.close();
  }
}
