// Settings for where a member runs, and whether it votes and leads.

import { choice, duration, integer, type Kind, text } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';

/** CONFIG SET validates the name too, because it appears in INFO. */
function zoneName(): Kind<string> {
  const name = text('name', 'up to 128 printable ASCII characters, or nothing', /^[ -~]{0,128}$/);
  return { ...name, parseRedis: name.parse };
}

export const placementSettings = {
  raftPriority: setting(
    'atlas.raft.priority',
    integer(0, 1000),
    '1',
    'leadership moves to the healthy voter with the highest priority; 0: lead only as a last resort',
    { set: 'live' },
  ),
  raftRole: setting(
    'atlas.raft.role',
    choice(['voter', 'replica']),
    'voter',
    'role in which this node joins a cluster; replica: a read replica that does not vote',
  ),
  raftReplication: setting(
    'atlas.raft.replication',
    integer(0),
    '0',
    'number of voters in a new cluster; further nodes become spare replicas; 0: every member votes',
    { rivetq: 'cluster.replication' },
  ),
  raftReplaceAfter: setting(
    'atlas.raft.replace_after',
    duration('1s', '2400h', 'never'),
    '1m',
    'time after which a spare replica replaces an unreachable voter; 0: never',
  ),
  availabilityZone: setting(
    'atlas.availability_zone',
    zoneName(),
    '',
    'zone or region in which this node runs; empty: unknown',
    { set: 'live' },
  ),
};
