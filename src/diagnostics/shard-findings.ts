// Checks that users, functions and secrets reach every shard, from the leader's GROUPS STATUS.

import type { Finding } from './findings.js';

type Fields = Readonly<Record<string, string>>;

const LINK_HINT =
  'Check that both shards are up and can reach each other. If they share no secret, run "shards ' +
  'rotate-secret". If a shard is permanently lost, restore or remove it.';
const REVOKE_ADVICE = `Deleted users and old passwords may still work. ${LINK_HINT}`;

export const REMOVED_ADVICE =
  'It only redirects clients. Shut it down, or run "shards add" at the cluster to use it again.';

export function lossAdvice(slots: string): string {
  return `Restore a backup that has these slots, or accept the loss: "shards claim ${slots} --force".`;
}

export function shardStatusFindings(lines: readonly Fields[]): Finding[] {
  return lines.flatMap((fields) => findingOf(fields) ?? []);
}

function findingOf({ secret, failing, shard = '', error, lost, removed }: Fields): Finding | null {
  if (removed !== undefined)
    return finding('problem', 'this shard was removed from its cluster', REMOVED_ADVICE);
  if (lost !== undefined) {
    return finding(
      'problem',
      `slots ${lost} are not served because their keys are lost`,
      lossAdvice(lost),
    );
  }
  const cause = `shard ${shard.slice(0, 8)}: ${error}`;
  switch (failing ?? secret) {
    case 'users':
      return finding('problem', `users and settings cannot be sent to ${cause}`, REVOKE_ADVICE);
    case 'functions':
      return finding('problem', `functions cannot be sent to ${cause}`, LINK_HINT);
    case 'receive':
      return finding('problem', `users and functions do not arrive from ${cause}`, REVOKE_ADVICE);
    case 'rotation':
      return finding('warning', `the old shard secret stays valid because of ${cause}`, LINK_HINT);
    case 'policy':
      return finding('warning', `the rebalancing policy cannot be sent to ${cause}`, LINK_HINT);
    case 'rebalance':
      return finding(
        'warning',
        `rebalancing is blocked: ${error}`,
        'It continues once the cause is fixed. "shards stop" cancels it.',
      );
    case 'keyring':
      return finding(
        'problem',
        `the shard secret cannot be stored: ${error}`,
        'Check raft/shard.key.',
      );
    case 'missing':
      return finding(
        'problem',
        'the leader does not have the shard secret',
        'After a restore, run "shards claim" at this shard. Otherwise run "shards rotate-secret".',
      );
    case 'plain':
      return finding(
        'warning',
        'backups contain the shard secret in clear text',
        'Upgrade all shards. They then replace the secret automatically.',
      );
    default:
      return null;
  }
}

function finding(level: Finding['level'], what: string, advice: string): Finding {
  return { level, member: '', what, advice };
}
