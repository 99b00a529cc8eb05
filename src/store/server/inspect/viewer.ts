// Decides which keys a user may see in reports. This is stricter than SCAN and SLOWLOG, which name
// keys regardless of the user's key patterns.

import type { KeyType } from '../../../base/reports/inspection.js';
import { typeName } from '../../keyspace/value.js';
import type { User } from '../../machine/acl/users.js';
import type { Server } from '../server.js';

/** The commands that return a whole value. A user needs one of them for the key. */
const READ_COMMANDS: Readonly<Record<KeyType, readonly string[]>> = {
  string: ['get'],
  hash: ['hgetall', 'hscan'],
  list: ['lrange'],
  set: ['smembers', 'sscan'],
  zset: ['zrange', 'zscan'],
  stream: ['xrange'],
};

export class Viewer {
  readonly server: Server;
  readonly user: User;

  constructor(server: Server, user: User) {
    this.server = server;
    this.user = user;
  }

  mayRun(db: number, args: readonly string[]): boolean {
    const { permissions } = this.user;
    if (permissions === null) return true;
    return permissions.denial(this.server.commands.find(args)!, args, db) === null;
  }

  /** Reserved keys are hidden from every user. A missing key counts as a string. */
  mayRead(db: number, key: string): boolean {
    if (this.server.group.machine.privileges.isReserved(key)) return false;
    if (this.user.permissions === null) return true;
    const value = this.server.group.machine.keyspace.database(db).peek(key, 0);
    return READ_COMMANDS[typeName(value ?? '')].some((name) => this.mayRun(db, [name, key]));
  }

  /** Only such a user sees free text that could name any key, such as a script. */
  get readsAllKeys(): boolean {
    const { permissions } = this.user;
    if (permissions === null) return true;
    return this.server.group.machine.keyspace.databases.every(({ index }) =>
      Object.values(READ_COMMANDS).every((names) =>
        names.some((name) => permissions.readsAllKeys([name, 'key'], index)),
      ),
    );
  }
}
