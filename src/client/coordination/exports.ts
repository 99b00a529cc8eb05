// What `import ... from 'helios-atlas/cluster'` gives: members of a cluster that know each other,
// with a leader, locks and shared values, over Helios, Valkey or Redis.

export { type JobStore, RedisJobStore } from '../jobs/store.js';
export {
  Cluster,
  type ClusterEvents,
  type ClusterOptions,
  lookAtCluster,
  type WantedState,
  wantState,
} from './cluster.js';
export type { LeaderWork } from './duties.js';
export type { HoldOptions, Lock, Locks, WaitOptions } from './locks.js';
export {
  type ChangeOptions,
  type Consistency,
  type SharedSetOptions,
  type SharedState,
  TooFewCopies,
  type WatchOptions,
  type WriteFailedEvent,
} from './shared-state.js';
export type {
  ClusterEvent,
  ClusterNode,
  ClusterState,
  ClusterView,
  Leader,
  NodeState,
} from './view.js';
