// Caches the latest ACL users on disk. After a restart, a node cannot apply the tail of its log
// until there is a leader. Without this cache, deleted users and old passwords would work
// meanwhile.
//
// Each line of the file holds a SHA-256 checksum, a space and a JSON text. The first line has all
// users, and each later line the users that have changed since. The file is rewritten when the
// changes outgrow the first line.

import type { Logger } from '../../../observe/logger.js';
import { sha256 } from '../../../platform/crypto/checksum.js';
import { appendTo, type Disk, syncFile } from '../../../platform/files/disk.js';
import { type UserDump, Users, type UsersDump } from '../../machine/acl/users.js';
import type { Server } from '../server.js';

/** Minimum number of bytes to append before a rewrite, so that a small file is rarely rewritten. */
const APPENDED_BYTES_MIN = 64 * 1024;

interface Line extends UsersDump {
  /** The names of the users that no longer exist. */
  readonly deleted?: readonly string[];
}

export class KnownUsers {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #logger: Logger;
  readonly #server: Server;
  #saving = false;
  #isDirty = false;
  readonly #unsavedNames = new Set<string>();
  /** The bytes that may still be appended. 0 unless the file is known to be intact. */
  #room = 0;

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
      const users = new Users(commands);
      users.load(parseFile(text));
      access.lastKnown = users;
    } catch (error) {
      this.#logger.warn('Ignoring the file of last known users', { path: this.#path, error });
    }
  }

  /** Call once the replicated state is current. Stops using the cache, and keeps it up to date. */
  follow(): void {
    const { access, group } = this.#server;
    access.lastKnown = null;
    group.machine.users.onChange((changed) => {
      for (const { name } of changed) this.#unsavedNames.add(name);
      this.#scheduleSave();
    });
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
      const names = [...this.#unsavedNames];
      this.#unsavedNames.clear();
      const appends = this.#room > 0;
      await (appends ? this.#append(names) : this.#rewrite()).catch((error: unknown) => {
        this.#room = 0;
        // A rewrite may succeed where the append has failed, for example if the file is gone.
        this.#isDirty ||= appends;
        this.#logger.warn('Failed to save the ACL user cache', { error });
      });
    }
    this.#saving = false;
  }

  get #users(): Users {
    return this.#server.group.machine.users;
  }

  async #rewrite(): Promise<void> {
    const bytes = Buffer.from(lineText(this.#users.dump()));
    await this.#disk.replaceFile(this.#path, bytes, 0o600);
    this.#room = Math.max(bytes.length, APPENDED_BYTES_MIN);
  }

  async #append(names: readonly string[]): Promise<void> {
    const users = this.#users;
    const existing = names.flatMap((name) => users.find(name) ?? []);
    const deleted = names.filter((name) => users.find(name) === undefined);
    const bytes = Buffer.from(`\n${lineText({ ...users.dumpOf(existing), deleted })}`);
    this.#room -= bytes.length;
    const file = await this.#disk.open(this.#path, { create: false });
    try {
      await appendTo(file, [bytes]);
      await syncFile(file);
    } finally {
      await file.close();
    }
  }
}

function lineText(line: Line): string {
  return withChecksum(JSON.stringify(line));
}

function withChecksum(json: string): string {
  return `${sha256(json)} ${json}`;
}

/** Null if the checksum does not match. */
function parseLine(text: string): Line | null {
  const json = text.slice(text.indexOf(' ') + 1);
  return text === withChecksum(json) ? (JSON.parse(json) as Line) : null;
}

/** Throws if the file is damaged. Only the last change may be incomplete, after a crash. */
function parseFile(text: string): UsersDump {
  const lines = text.split('\n').map(parseLine);
  if (lines.length > 1 && lines.at(-1) === null) lines.pop();
  if (!lines.every((line) => line !== null)) throw new Error('the checksum does not match');
  const byName = new Map<string, UserDump>();
  for (const { users, deleted = [] } of lines) {
    for (const user of users) byName.set(user.name, user);
    for (const name of deleted) byName.delete(name);
  }
  return { next: lines.at(-1)!.next, users: [...byName.values()] };
}
