// Carries the password and the ACL users of a Redis server into a restored node. Redis keeps them
// in its configuration, not in its data files.

import { dirname } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import type { Disk } from '../../platform/files/disk.js';
import { FEATURE_LEVEL } from '../commands/spec.js';
import type { Users } from '../machine/acl/users.js';
import { RedisConfReader, textOfBytes } from '../platform/redis-conf-file.js';
import { ErrorReply } from '../resp/reply.js';
import {
  type ConfiguredUser,
  describeRefusal,
  parseUserDirectives,
  withHash,
} from '../settings/redis-users.js';
import { CONF_NAMES } from '../storage/redis-conf.js';

const MISSING_CONF_NOTICE =
  'Passwords and ACL users are not in the data files. Restore from the redis.conf to carry them over.';

/** Returns lines that tell the operator what was carried over and what is missing. */
export async function restoreUsers(
  disk: Disk,
  from: string,
  users: Users,
  now: number,
): Promise<readonly string[]> {
  const conf = await findConf(disk, from);
  if (conf === null) return [MISSING_CONF_NOTICE];
  const lines: string[] = [];
  const restored: string[] = [];
  const { level } = users;
  // The new cluster consists of this version only.
  users.level = FEATURE_LEVEL;
  for (const user of readConfiguredUsers(conf, lines)) {
    const reply = users.set(user.name, user.rules, now);
    if (!(reply instanceof ErrorReply)) {
      restored.push(textOfBytes(user.name));
    } else if (user.name === 'default') {
      // Leaving this user out would open the data to everyone.
      const problem = `${describeRefusal(user, reply.text)}. Nothing was restored: correct the rule.`;
      throw new OperationalError('E_BACKUP', problem);
    } else {
      lines.push(`Left out ${describeRefusal(user, reply.text)}`);
    }
  }
  users.level = level;
  if (restored.length > 0)
    lines.push(`Carried over the passwords and rules of these users: ${restored.join(', ')}.`);
  return lines;
}

async function findConf(disk: Disk, from: string): Promise<string | null> {
  const names = await disk.list(from).catch(() => null);
  if (names === null) return from.endsWith('.conf') ? from : null;
  const name = CONF_NAMES.find((each) => names.includes(each));
  return name === undefined ? null : `${from}/${name}`;
}

function readConfiguredUsers(conf: string, lines: string[]): readonly ConfiguredUser[] {
  const report = (label: string, problem: string): void => {
    lines.push(`Passwords or users may be missing: ${label}: ${problem}`);
  };
  const reader = new RedisConfReader(report, dirname(conf), true);
  const directives = reader.read(conf);
  for (const { label } of directives.filter(({ name }) => name === 'rename-command')) {
    lines.push(`Left out ${label}: deny the command with an ACL rule instead.`);
  }
  const last = (wanted: string): string =>
    directives.findLast(({ name }) => name === wanted)?.args[0] ?? '';
  const aclFile = textOfBytes(last('aclfile'));
  const fromAclFile = aclFile === '' ? [] : reader.readAclFile(aclFile, 'aclfile');
  const password = last('requirepass');
  const users = parseUserDirectives([...directives, ...fromAclFile], password, report);
  if (password === '' || users.some(({ name }) => name === 'default')) return users;
  const rules = ['reset', 'on', withHash(`>${password}`), '~*', '&*', '+@all'];
  return [{ name: 'default', rules, label: 'requirepass' }, ...users];
}
