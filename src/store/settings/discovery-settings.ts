// Settings of helios-atlasd for multicast discovery; part of atlas-settings.ts.

import { boolean, list, password, text } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';
import { DISCOVERY_NAME } from '../../platform/crypto/discovery-proof.js';

export const discoverySettings = {
  discoveryMdns: setting(
    'atlas.discovery.mdns',
    boolean(),
    'false',
    'advertise this node and find its cluster by multicast DNS; raft.bind_addr then defaults to :7000',
  ),
  discoveryName: setting(
    'atlas.discovery.name',
    text('name', 'up to 63 letters, digits, dots, dashes or underscores', DISCOVERY_NAME),
    'helios',
    'name under which the cluster is advertised; each shard needs its own',
  ),
  discoverySecret: setting(
    'atlas.discovery.secret',
    list(password()),
    '',
    'secret that a discovered node proves before it gets a password; list several during rotation',
    { secret: true },
  ),
} as const;
