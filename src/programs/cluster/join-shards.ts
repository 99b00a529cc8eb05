// Joins the shards of a new helios-cluster and distributes the slots among them.

import { CliSession } from '../../cli/frame/session.js';
import { joinShards } from '../../cli/shards/shards.js';
import { addressOf, type ClusterPlan, connectableHost, shardsOf } from './cluster-plan.js';

const NO_OUTPUT = { out: () => {}, error: () => {}, write: () => {}, clear: () => {} };

/** Does nothing if the shards are already joined. */
export async function joinPlannedShards(plan: ClusterPlan): Promise<void> {
  const { host, password } = plan;
  const [first, ...others] = shardsOf(plan).map(([node]) => node!.port);
  const at = {
    hosts: [{ host: connectableHost(host), port: first! }],
    tls: false,
    username: '',
    password,
    db: 0,
  };
  const session = new CliSession({ ...NO_OUTPUT, isScreen: false, env: {} }, false, at, () => ({}));
  try {
    await joinShards(
      session,
      others.map((port) => addressOf(host, port)),
    );
  } finally {
    session.close();
  }
}
