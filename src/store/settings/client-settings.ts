// Settings for the Unix socket, the ACL file and the Sentinel port.

import { boolean, choice, integer, type Kind, text } from '../../config/kinds.js';
import { setting } from '../../config/setting.js';

const file = text('path', 'a file name, or nothing', /^/);

/** The value is the digits as they are written, so 770 stands for 0o770. */
function fileMode(): Kind<number> {
  const digits = integer(0);
  return { ...digits, parse: (value) => digits.parse(value.replace(/^0+(?=\d)/, '')) };
}

export const clientSettings = {
  unixSocket: setting(
    'atlas.unixsocket',
    file,
    '',
    'Unix socket for clients; with it, port 0 in listen disables TCP',
    { set: 'start' },
  ),
  unixSocketPerm: setting(
    'atlas.unixsocketperm',
    fileMode(),
    '0',
    'permissions of the Unix socket in octal, such as 770; 0: the umask applies',
    { set: 'start' },
  ),
  aclFile: setting(
    'atlas.aclfile',
    file,
    '',
    'file with ACL users in the format of Redis; reloaded on SIGHUP',
    { set: 'start' },
  ),
  clientListScope: setting(
    'atlas.client_list_scope',
    choice(['node', 'shard']),
    'shard',
    'whose connections CLIENT LIST shows: this node, or all members of its shard',
    { set: 'live' },
  ),
  reportPrimary: setting(
    'atlas.report_primary',
    boolean(),
    'false',
    'report the role master even as a follower, for clients behind a load balancer',
    { set: 'live' },
  ),
  sentinelPortOnly: setting(
    'atlas.sentinel_port_only',
    boolean(),
    'false',
    'answer SENTINEL only on sentinel_port, so that RedisInsight sees a data node',
    { set: 'live' },
  ),
};
