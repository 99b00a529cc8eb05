// The `doctor` check for mail nodes that differ in a setting which must be equal, as after a missed
// reload. mail/settings/common-settings.ts lists those settings.

import type { ClusterNode } from '../client/coordination/view.js';
import { editAndDeploy } from './deployed-advice.js';
import type { Finding } from './findings.js';

/** Versions may have different defaults and digests, so each is compared only with itself. */
export function differingSettingFindings(nodes: readonly ClusterNode[]): Finding[] {
  const delivering = nodes.filter(
    ({ state, facts }) => state === 'active' && facts.delivers === true && facts.settings,
  );
  return groupsOf(delivering, ({ facts }) => facts.version).flatMap(findingsAmong);
}

/** Settings that split the nodes in the same way share a finding. */
function findingsAmong(nodes: readonly ClusterNode[]): Finding[] {
  const names = [...new Set(nodes.flatMap((node) => Object.keys(digestsOf(node))))].sort();
  const differences = names.flatMap((name) => {
    const groups = groupsOf(nodes, (node) => digestsOf(node)[name]);
    const sides = groups.map((group) => `(${group.map(({ id }) => id).join(', ')})`);
    return groups.length > 1 ? { name, sides: sides.join(' against ') } : [];
  });
  return groupsOf(differences, ({ sides }) => sides).map((alike) => ({
    level: 'warning',
    member: '',
    what: `SMTP nodes differ in ${alike.map(({ name }) => name).join(', ')}: ${alike[0]!.sides}`,
    advice:
      'Any node may deliver any message. Give all nodes the same values, then send SIGHUP. ' +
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
