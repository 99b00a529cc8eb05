// `doctor` checks for failed reloads, settings that are not in effect, and stale lists of hosts.

import { type ConfigStatus, parseConfigStatus } from '../base/reports/config-status.js';
import type { StoreView } from './cluster-view.js';
import { DEPLOY, editAndDeploy } from './deployed-advice.js';
import type { Finding } from './findings.js';

const DEPLOY_AGAIN = `Run ${DEPLOY}, which reloads or restarts one node at a time.`;

export function storeConfigFindings({ members }: StoreView): Finding[] {
  return members.flatMap(({ id, info }) => {
    const status = parseConfigStatus((name) => info?.get(name));
    return configStatusFindings(status).map((finding) => ({ ...finding, member: id }));
  });
}

export function staleHostFindings(list: string, hosts: unknown): Finding[] {
  if (!Array.isArray(hosts) || hosts.length === 0) return [];
  return [
    {
      level: 'warning',
      member: '',
      what: `${list} lists hosts that are not working members of the store: ${hosts.join(', ')}`,
      advice: 'List the current members there. A program that starts tries only the listed hosts.',
      deployedAdvice: `The lists follow hosts.yaml. Run helios-cli init update, then ${DEPLOY}.`,
    },
  ];
}

export function configStatusFindings(status: ConfigStatus): Omit<Finding, 'member'>[] {
  const findings: Omit<Finding, 'member'>[] = [];
  const warn = (
    names: readonly string[],
    what: string,
    advice: string,
    deployedAdvice: string,
  ): void => {
    if (names.length === 0) return;
    findings.push({
      level: 'warning',
      what: `${what}: ${names.join(', ')}`,
      advice,
      deployedAdvice,
    });
  };
  if (status.reloadError !== '') {
    findings.push({
      level: 'problem',
      what: `its last reload failed: ${status.reloadError}`,
      advice:
        'It keeps its previous settings, and may not survive a restart. Fix the file, then ' +
        'deploy again or send SIGHUP.',
      deployedAdvice: `It keeps its previous settings, and may not survive a restart. ${editAndDeploy('fix the file')}`,
    });
  }
  warn(
    status.needsRestart,
    'changed settings need a restart',
    'Restart one node at a time.',
    DEPLOY_AGAIN,
  );
  warn(
    status.needsReload,
    'changes of its files are not loaded',
    'Send SIGHUP. The node loads the files if they are valid, and keeps running if they are not.',
    DEPLOY_AGAIN,
  );
  warn(
    status.overridden,
    'the values in effect differ from its configuration',
    'A command, another member, a flag or a variable has set them. Change them with CONFIG SET or ' +
      "ACL SETUSER, or correct this node's files and send SIGHUP.",
    'A command or another member has set them. Change them with CONFIG SET or ACL SETUSER, or ' +
      `correct the files in the deployment directory and run ${DEPLOY}.`,
  );
  return findings;
}
