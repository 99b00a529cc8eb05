// Advice for clusters that `helios-cli deploy` manages. Their files and members follow from the
// deployment directory, so the next deployment would undo a change that is made on a host.

import type { StoreView } from './cluster-view.js';

/** A plain `deploy` would also install the release of the operator's machine. */
export const DEPLOY = 'helios-cli deploy --keep-release';
export const FINALIZE = 'helios-cli deploy --finalize --keep-release';

export interface Advised {
  readonly advice: string;
  /** Replaces `advice` in a deployed cluster. */
  readonly deployedAdvice?: string | undefined;
}

/** Chooses each finding's advice, and removes the alternative. */
export function withFittingAdvice<Found extends Advised>(
  { members }: StoreView,
  findings: readonly Found[],
): Omit<Found, 'deployedAdvice'>[] {
  const isDeployed = members.some(({ info }) => info?.get('helios_deployed') === '1');
  return findings.map(({ deployedAdvice, ...finding }) =>
    isDeployed && deployedAdvice !== undefined ? { ...finding, advice: deployedAdvice } : finding,
  );
}

/** `change` completes "In the deployment directory, ...". */
export function editAndDeploy(change: string): string {
  return `In the deployment directory, ${change}. Then run ${DEPLOY}.`;
}

export function restartOrReplace(id: string, service: string): string {
  return (
    `Restart it: helios-cli deploy --restart ${id}. On its host, journalctl -u ${service} shows why ` +
    `it exited. If the host is lost, run helios-cli init replace ${id}=NEW-HOST, then ${DEPLOY}.`
  );
}

export const ADD_STORE_HOST = `Run helios-cli init add HOST, then ${DEPLOY}.`;
