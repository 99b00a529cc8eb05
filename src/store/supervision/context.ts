// Dependencies shared by the components of supervision.

import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { PeerLinks } from '../peer/links.js';
import type { PeerNet } from '../peer/peer-net.js';
import type { ReplicaNode } from '../replica/node.js';

/** `core` and `schedule` are those of `replica`. */
export interface SupervisionContext extends Pick<ReplicaNode, 'core' | 'schedule'> {
  readonly nodeId: string;
  readonly replica: ReplicaNode;
  readonly links: PeerLinks;
  readonly net: PeerNet;
  readonly clock: Clock;
  readonly logger: Logger;
}
