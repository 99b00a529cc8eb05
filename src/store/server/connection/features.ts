// The features that keep state for some connections. This file creates them, and tells each of
// them when a connection closes. RESET reaches them in commands/connection.ts.

import { Rng } from '../../base/rng.js';
import { BlockedClients } from '../blocking/blocked-clients.js';
import { KeyspaceNotifications } from '../pubsub/keyspace-notifications.js';
import { MaintenanceNotifications } from '../pubsub/maintenance-notifications.js';
import { PubSub } from '../pubsub/pubsub.js';
import { Tracking } from '../tracking/tracking.js';
import { type AwaitWrites, HandoverHold } from './lifecycle/handover-hold.js';
import type { AbsenceTimes } from './pops/reply-delivery.js';
import { UnsentPops } from './pops/unsent-pops.js';
import type { Session, SessionServer } from './session.js';

export interface ClientFeatureOptions {
  readonly absence: AbsenceTimes;
  readonly awaitWrites: AwaitWrites;
  /** For the random delays that share a list among the blocked clients of all members. */
  readonly fairnessSeed: number;
}

export class ClientFeatures {
  readonly pubsub: PubSub;
  readonly unsentPops: UnsentPops;
  readonly blocked: BlockedClients;
  readonly tracking: Tracking;
  readonly handover: HandoverHold;

  constructor(server: SessionServer, { absence, awaitWrites, fairnessSeed }: ClientFeatureOptions) {
    this.pubsub = PubSub.of(server);
    new KeyspaceNotifications(server, this.pubsub);
    this.unsentPops = new UnsentPops(server, absence);
    this.blocked = new BlockedClients(server, new Rng(fairnessSeed), this.unsentPops.returns);
    this.tracking = Tracking.of(server);
    this.handover = new HandoverHold(server, awaitWrites);
  }

  /** Call when a connection has closed. */
  forget(session: Session): void {
    this.pubsub.forget(session);
    this.blocked.forget(session);
    this.tracking.stop(session);
    MaintenanceNotifications.of(session.server).forget(session);
  }
}
