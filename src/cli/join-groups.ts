// Makes the groups of a new helios-cluster share the keys.

import { CliSession } from './admin/session.js';
import { joinGroups } from './admin/shards/shards.js';
import { addressOf, type ClusterPlan, groupsOf, hostOf } from './cluster-plan.js';

/** Nobody reads what it prints. */
const SILENT = { out: () => {}, error: () => {}, write: () => {}, clear: () => {} };

/** Does nothing if they did that before. */
export async function joinPlannedGroups(plan: ClusterPlan): Promise<void> {
  const { host, password } = plan;
  const [first, ...others] = groupsOf(plan).map(([node]) => node!.port);
  const at = {
    hosts: [{ host: hostOf(host), port: first! }],
    tls: false,
    username: '',
    password,
    db: 0,
  };
  const session = new CliSession({ ...SILENT, isScreen: false, env: {} }, false, at, () => ({}));
  try {
    await joinGroups(
      session,
      others.map((port) => addressOf(host, port)),
    );
  } finally {
    session.close();
  }
}
