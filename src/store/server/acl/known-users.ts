// The users as this node last knew them, in a file. After a restart a node applies the end of its
// log only when there is a leader. Until then its state may have users who were deleted since, or
// older passwords and rules, and whoever has these could read the data. The file has the SHA-256 of
// a JSON text, a space and that text.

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
  #changed = false;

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
      if (text !== sealed(json)) throw new Error('the checksum does not match');
      const users = new Users(commands);
      users.load(JSON.parse(json) as UsersDump);
      access.lastKnown = users;
    } catch (error) {
      this.#logger.warn('Ignoring the file of last known users', { path: this.#path, error });
    }
  }

  /** The state of this node is current: from now on it counts, and its changes are kept. */
  follow(): void {
    const { access, group } = this.#server;
    access.lastKnown = null;
    group.machine.users.onChange(() => this.#save());
    this.#save();
  }

  #save(): void {
    this.#changed = true;
    if (!this.#saving) void this.#write();
  }

  async #write(): Promise<void> {
    this.#saving = true;
    while (this.#changed) {
      this.#changed = false;
      const dump = JSON.stringify(this.#server.group.machine.users.dump());
      await this.#disk
        .replaceFile(this.#path, Buffer.from(sealed(dump)), 0o600)
        .catch((error: unknown) => this.#logger.warn('Users not saved', { error }));
    }
    this.#saving = false;
  }
}

function sealed(json: string): string {
  return `${sha256(json)} ${json}`;
}
