// Caches the latest ACL users on disk. After a restart, a node cannot apply the tail of its log
// until there is a leader. Without this cache, deleted users and old passwords would work
// meanwhile. The file holds a SHA-256 checksum, a space and the JSON text.

import type { Logger } from '../../../observe/logger.js';
import { sha256 } from '../../../platform/checksum.js';
import type { Disk } from '../../../platform/disk.js';
import { Users, type UsersDump } from '../../machine/acl/users.js';
import type { Server } from '../server.js';

export class KnownUsers {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #server: Server;
  #saving = false;
  #isDirty = false;

  constructor(disk: Disk, directory: string, logger: Logger, server: Server) {
    this.#disk = disk;
    this.#path = `${directory}/users`;
    this.#logger = logger;
    this.#server = server;
  }

  /** To be called before clients can connect. */
  async recall(): Promise<void> {
    if (!(await this.#disk.exists(this.#path))) return;
    const text = (await this.#disk.readFile(this.#path)).toString();
    const { access, commands } = this.#server;
    try {
      const json = text.slice(text.indexOf(' ') + 1);
      if (text !== withChecksum(json)) throw new Error('the checksum does not match');
      const users = new Users(commands);
      users.load(JSON.parse(json) as UsersDump);
      access.lastKnown = users;
    } catch (error) {
      this.#logger.warn('Ignoring the file of last known users', { path: this.#path, error });
    }
  }

  /** Call once the replicated state is current. Stops using the cache, and keeps it up to date. */
  follow(): void {
    const { access, group } = this.#server;
    access.lastKnown = null;
    group.machine.users.onChange(() => this.#scheduleSave());
    this.#scheduleSave();
  }

  #scheduleSave(): void {
    this.#isDirty = true;
    if (!this.#saving) void this.#writeWhileDirty();
  }

  async #writeWhileDirty(): Promise<void> {
    this.#saving = true;
    while (this.#isDirty) {
      this.#isDirty = false;
      const dump = JSON.stringify(this.#server.group.machine.users.dump());
      await this.#disk
        .replaceFile(this.#path, Buffer.from(withChecksum(dump)), 0o600)
        .catch((error: unknown) =>
          this.#logger.warn('Failed to save the ACL user cache', { error }),
        );
    }
    this.#saving = false;
  }
}

function withChecksum(json: string): string {
  return `${sha256(json)} ${json}`;
}
