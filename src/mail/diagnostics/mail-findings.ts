// `doctor` checks for failed mail nodes, and for queued mail that no node is delivering.

import { formatDuration, pluralize } from '../../base/text/quantities.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { clockOf, type JobStore } from '../../client/jobs/store.js';
import { editAndDeploy, restartOrReplace } from '../../diagnostics/deployed-advice.js';
import type { Finding } from '../../diagnostics/findings.js';
import { OPEN_RELAY, OPEN_RELAY_ADVICE } from '../access/relay-policy.js';
import { BROKEN_RESOLVER } from '../deliver/dns/resolver-health.js';
import { NODE_FAULT, ROUTE_FAULT } from '../deliver/handover/node-health.js';
import { LOGIN_WEBHOOKS_PROBLEM } from '../history/login-webhooks.js';
import { WEBHOOK_PROBLEM } from '../history/webhook-sender.js';
import { LIMITS_DENIED, LIMITS_DENIED_ADVICE } from '../limits/limits.js';
import { LIST_PROBLEM, UNREADABLE_RECORDS, VANISHED_RECORDS } from '../lists/followers.js';
import { messageStats } from '../queue/backlog.js';
import { KeptMail } from '../queue/kept-mail.js';
import type { DestinationStatus } from '../queue/mail-entry.js';
import { PROXY_PORT_PROBLEM } from '../receive/adapter/proxy-link.js';
import { poolFindings, undefinedPoolFindings, unknownLoginFindings } from './pool-findings.js';

const FILE_ADVICE = 'Fix the configured file, then send SIGHUP to the node.';
const NO_NODE_ADVICE =
  'Start helios-smtp, or bring a node back into service: helios-cli smtp return NODE. ' +
  'helios-cli queue lists the messages.';

/** The beginnings of the heartbeat problems that endanger mail. The others are warnings. */
const SERIOUS_PROBLEMS = [
  NODE_FAULT,
  `${LIST_PROBLEM}: ${VANISHED_RECORDS}`,
  `${LIST_PROBLEM}: ${UNREADABLE_RECORDS}`,
];

export async function mailFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const { nodes } = await lookAtCluster(store, namespace);
  const isServed = nodes.some(({ state }) => state === 'active');
  const failed = nodes
    .filter(({ state }) => state === 'failed')
    .map((node) => failedNodeFinding(node, isServed, clockOf(store).now()));
  const reported = nodes
    .filter(({ isRunning }) => isRunning)
    .flatMap((node) => heartbeatFindings(node, 'SMTP node'));
  reported.push(...poolFindings(nodes));
  reported.push(...(await undefinedPoolFindings(store, namespace, nodes)));
  reported.push(...(await unknownLoginFindings(store, namespace, nodes)));
  reported.push(...(await keptMailFindings(store, namespace)));
  if (nodes.some(({ facts }) => facts.holds_refused === true)) {
    reported.push(...(await heldMailFindings(store, namespace)));
  }
  if (isServed) return [...failed, ...reported];
  const { ready, leased, delayed } = await messageStats(store, namespace);
  // SharedMail.start() without a server delivers mail but registers no node, so leases count as
  // delivery activity, unless they may be left over from a failed node.
  const isTaken = ready === 0 || (leased > 0 && failed.length === 0);
  const count = isTaken ? 0 : ready + leased + delayed;
  if (count === 0) return [...failed, ...reported];
  const what = `${pluralize(count, 'message')} in the mail queue, and no SMTP node in service`;
  return [{ level: 'problem', member: '', what, advice: NO_NODE_ADVICE }, ...failed, ...reported];
}

async function keptMailFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const kept = new KeptMail(store, namespace, clockOf(store));
  const { unreported, resendable, recentlyDropped } = await kept.status();
  const findings: Finding[] = [];
  if (resendable > 0) {
    findings.push({
      level: 'problem',
      member: '',
      what: `${pluralize(resendable, 'failed message')} with an undeliverable bounce`,
      advice:
        'The senders were not told. helios-cli queue --resendable shows the reasons. Fix the ' +
        'cause within queue.failed_retention, then run helios-cli queue resend --resendable. ' +
        'To give up on this mail, use queue delete --resendable.',
    });
  }
  if (unreported > resendable) {
    findings.push({
      level: 'warning',
      member: '',
      what: `${pluralize(unreported - resendable, 'undeliverable message')} whose bounce has failed too`,
      advice:
        'The cause lies with the recipient or the message, so a resend will not help or was ' +
        'refused. This is normal for senders without a mailbox. helios-cli queue --unreported ' +
        'shows the reasons.',
    });
  }
  if (recentlyDropped > 0) {
    findings.push({
      level: 'problem',
      member: '',
      what: `${pluralize(recentlyDropped, 'failed message')} dropped before a bounce was delivered`,
      advice:
        'helios-cli queue --state failed lists the senders. Raise queue.max_size or ' +
        'queue.failed_retention. This finding ends a day after the last drop.',
    });
  }
  return findings;
}

/** With queue.hold_refused, no bounce tells the senders that their mail is stuck. */
async function heldMailFindings(store: JobStore, prefix: string): Promise<Finding[]> {
  const { held } = await messageStats(store, prefix);
  if (held === 0) return [];
  const what = `${pluralize(held, 'message')} on hold in the mail queue`;
  const advice =
    'helios-cli queue shows the reasons. Fix the cause, then use helios-cli queue release.';
  return [{ level: 'warning', member: '', what, advice }];
}

export function pauseFindings(destinations: readonly DestinationStatus[], now: number): Finding[] {
  const faulty = new Set(destinations.flatMap(({ nodes = [] }) => nodes));
  const everywhere = destinations.filter(({ nodes }) => nodes === undefined);
  return [
    ...[...faulty].map((id) => faultyNodeFinding(id, destinations)),
    ...clusterPauseFindings(everywhere, now),
  ];
}

function faultyNodeFinding(id: string, destinations: readonly DestinationStatus[]): Finding {
  const [first, ...others] = destinations.filter(({ nodes }) => nodes?.includes(id));
  const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other destination')}`;
  return {
    level: 'warning',
    member: '',
    what: `SMTP node ${id}: mail delivery fails for ${first?.name}${more}`,
    advice:
      "Other nodes take over that mail. Check this node's credentials, source address and TLS " +
      'settings. helios-cli queue destinations shows the replies.',
  };
}

function clusterPauseFindings(destinations: readonly DestinationStatus[], now: number): Finding[] {
  const [first, ...others] = destinations.filter(({ until }) => until !== null && until > now);
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other destination')}`;
  const what = `mail delivery is paused for ${first.name}${more}`;
  const advice = 'The mail stays queued. helios-cli queue destinations shows the reasons.';
  return [{ level: 'warning', member: '', what, advice }];
}

/** Problems that a node reports in its heartbeat. */
function heartbeatFindings({ id, facts: { problems } }: ClusterNode, program: string): Finding[] {
  if (!Array.isArray(problems)) return [];
  return problems.map((problem) => {
    const what = `${program} ${id}: ${String(problem)}`;
    const isSerious = SERIOUS_PROBLEMS.some((start) => String(problem).startsWith(start));
    const advice = adviceFor(String(problem));
    return {
      level: isSerious ? 'problem' : 'warning',
      member: '',
      what,
      advice,
      deployedAdvice: advice === FILE_ADVICE ? editAndDeploy('fix the file') : undefined,
    };
  });
}

function adviceFor(problem: string): string {
  if (problem.startsWith(OPEN_RELAY)) return OPEN_RELAY_ADVICE;
  if (problem.startsWith(LIMITS_DENIED)) return LIMITS_DENIED_ADVICE;
  if (problem.startsWith(LOGIN_WEBHOOKS_PROBLEM)) return 'See docs/mail/history.md.';
  if (problem.startsWith(WEBHOOK_PROBLEM))
    return 'Repair the endpoint, or remove it from history.webhooks. SIGHUP ends a pause after 410.';
  if (problem.startsWith(`${LIST_PROBLEM}: ${VANISHED_RECORDS}`))
    return 'The node still uses its copies. Before it restarts, run helios-cli smtp recover.';
  if (problem.startsWith(LIST_PROBLEM)) return 'See docs/mail/shared-lists.md.';
  if (problem.startsWith(NODE_FAULT) || problem.startsWith(ROUTE_FAULT))
    return "That mail needs another node. Check this node's firewall, resolver and IP reputation.";
  if (problem.startsWith(BROKEN_RESOLVER))
    return "Check next_hop.dns, or this node's system resolver.";
  if (problem.startsWith(PROXY_PORT_PROBLEM))
    return 'Free that port, or change proxy.port and restart the node.';
  return FILE_ADVICE;
}

/** `isServed`: another node delivers mail. */
function failedNodeFinding({ id, until }: ClusterNode, isServed: boolean, now: number): Finding {
  return {
    level: 'problem',
    member: '',
    what: `SMTP node ${id} has failed: silent for ${formatDuration(Math.max(0, now - until))}`,
    advice:
      'Restart it. If it has exited, the end of its log shows why. ' +
      (isServed ? 'The other nodes deliver its mail. ' : '') +
      `If it is permanently lost: helios-cli smtp remove ${id}`,
    deployedAdvice: restartOrReplace(id, 'helios-smtp'),
  };
}

/** Reports failed policy servers to `doctor`, because Postfix fails open without them. */
export async function policyFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const { nodes } = await lookAtCluster(store, policyPrefix(namespace));
  const reported = nodes
    .filter(({ isRunning }) => isRunning)
    .flatMap((node) => heartbeatFindings(node, 'helios-policy at'));
  const failed = nodes
    .filter(({ state }) => state === 'failed')
    .map(
      ({ id }): Finding => ({
        level: 'warning',
        member: '',
        what: `helios-policy at ${id} has failed: its Postfix runs without rate limits and greylisting`,
        advice: 'Restart it. If it has exited, the end of its log shows why.',
      }),
    );
  return [...failed, ...reported];
}
