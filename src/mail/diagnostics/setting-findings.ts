// `doctor` checks of the mail programs' configuration: failed reloads, and nodes that do not follow
// the shared settings, or differ in a setting which must be equal (settings/common-settings.ts).

import { parseConfigStatus } from '../../base/reports/config-status.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import { configStatusFindings, staleHostFindings } from '../../diagnostics/config-findings.js';
import { editAndDeploy } from '../../diagnostics/deployed-advice.js';
import type { Finding } from '../../diagnostics/findings.js';
import { followerStatuses } from '../admin/settings.js';
import { SUBMISSION_SETTINGS } from '../settings/common-settings.js';
import { proxyReportPrefix } from '../status/proxy-reports.js';

const IGNORING_ADVICE = 'Give it this release and lists.secret. Until then, its own file applies.';
const BEHIND_ADVICE =
  'If the store has lost them, run helios-cli smtp recover. Otherwise, fix and reload the node, ' +
  'or apply the settings again. A mail node that starts without them handles no mail.';

interface SettingDifference {
  readonly name: string;
  readonly sides: string;
}

export async function mailConfigFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  const prefixes = [namespace, policyPrefix(namespace), proxyReportPrefix(namespace)];
  const [smtp = [], policy = [], proxy = []] = await Promise.all(
    prefixes.map(async (prefix) => (await lookAtCluster(store, prefix)).nodes),
  );
  const check = (program: string, nodes: readonly ClusterNode[]): Finding[] =>
    nodes
      .filter(({ isRunning }) => isRunning)
      .flatMap(({ id, facts }) =>
        [
          ...configStatusFindings(parseConfigStatus((name) => facts[name])),
          ...staleHostFindings('store.url', facts.stale_store_hosts),
        ].map((finding) => ({
          ...finding,
          member: '',
          what: `${program} ${id}: ${finding.what}`,
        })),
      );
  return [
    ...check('SMTP node', smtp),
    ...(await sharedSettingFindings(store, namespace)),
    ...differingSettingFindings(smtp),
    ...check('helios-policy at', policy),
    ...check('helios-proxy at', proxy),
  ];
}

async function sharedSettingFindings(store: JobStore, namespace: string): Promise<Finding[]> {
  return (await followerStatuses(store, namespace))
    .filter(({ state }) => state !== 'follows')
    .map(({ name, state, detail }) => ({
      level: 'problem',
      member: '',
      what: `${name} ${detail}`,
      advice: state === 'fails' ? IGNORING_ADVICE : BEHIND_ADVICE,
    }));
}

/** Versions may have different defaults and digests, so each is compared only with itself. */
export function differingSettingFindings(nodes: readonly ClusterNode[]): Finding[] {
  const active = nodes.filter(({ state, facts }) => state === 'active' && facts.settings);
  return groupsOf(active, ({ facts }) => facts.version).flatMap(findingsAmong);
}

function findingsAmong(nodes: readonly ClusterNode[]): Finding[] {
  const inDelivery = differencesAmong(nodes.filter(({ facts }) => facts.delivers === true));
  // Settings cannot tell an inbound gateway from a node that lacks its keys, but its traffic can.
  const submitting = nodes.filter(({ facts }) => facts.has_submissions === true);
  const inSubmission = differencesAmong(submitting).filter(
    ({ name }) =>
      SUBMISSION_SETTINGS.includes(name) && !inDelivery.some((one) => one.name === name),
  );
  return [
    ...findingsOf(inDelivery, 'Any node may deliver any message.'),
    ...findingsOf(inSubmission, 'The node that accepts a message signs and checks it.'),
  ];
}

function differencesAmong(nodes: readonly ClusterNode[]): SettingDifference[] {
  const names = [...new Set(nodes.flatMap((node) => Object.keys(digestsOf(node))))].sort();
  return names.flatMap((name) => {
    const groups = groupsOf(nodes, (node) => digestsOf(node)[name]);
    const sides = groups.map((group) => `(${group.map(({ id }) => id).join(', ')})`);
    return groups.length > 1 ? { name, sides: sides.join(' against ') } : [];
  });
}

/** Settings that split the nodes in the same way share a finding. */
function findingsOf(differences: readonly SettingDifference[], why: string): Finding[] {
  return groupsOf(differences, ({ sides }) => sides).map((alike) => ({
    level: 'warning',
    member: '',
    what: `SMTP nodes differ in ${alike.map(({ name }) => name).join(', ')}: ${alike[0]!.sides}`,
    advice:
      `${why} Give all nodes the same values, then send SIGHUP. ` +
      "helios-smtp -check-config prints a file's settings.",
    deployedAdvice: editAndDeploy("put the same values in each node's etc/smtp.yaml"),
  }));
}

function digestsOf({ facts }: ClusterNode): Readonly<Record<string, unknown>> {
  return facts.settings as Record<string, unknown>;
}

function groupsOf<T>(items: readonly T[], keyOf: (item: T) => unknown): T[][] {
  return [...new Set(items.map(keyOf))].map((key) => items.filter((item) => keyOf(item) === key));
}
