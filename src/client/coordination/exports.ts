// The export `helios-atlas/cluster`: membership, leader election, locks, shared state and rate
// limits on Helios, Valkey or Redis.

export { type NodeRedisClient, NodeRedisStore } from '../jobs/node-redis-store.js';
export { type JobStore, RedisJobStore } from '../jobs/store.js';
export { clientAddress } from '../limits/client-address.js';
export {
  type RateLimitMiddleware,
  type RateLimitMiddlewareOptions,
  rateLimit,
} from '../limits/middleware.js';
export type { RateLimit, RateLimiterOptions } from '../limits/options.js';
export { type CostOptions, RateLimiter, type RateLimitKey } from '../limits/rate-limiter.js';
export type { RateLimitResult } from '../limits/result.js';
export {
  Cluster,
  type ClusterEvents,
  type ClusterOptions,
  lookAtCluster,
  type WantedState,
  wantState,
} from './cluster.js';
export type { LeaderWork } from './leader-tasks.js';
export type { HoldOptions, Lock, Locks, WaitOptions } from './locks.js';
export {
  type ChangeOptions,
  type Consistency,
  type SharedSetOptions,
  type SharedState,
  TooFewCopiesError,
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
