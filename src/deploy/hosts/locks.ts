// Connects to the hosts and locks them. A run also locks the hosts that it does not change, because
// two runs that each restart one member would lose the quorum together.

import { assert } from '../../base/assert.js';
import { formatDuration } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import type { NodeFolder } from '../files/node-folder.js';
import { type DeployContext, isSelected, settleMsOf, waitOut } from '../run.js';
import { HostLink } from './host-link.js';
import type { HostState } from './protocol.js';

export interface LockedHost {
  readonly folder: NodeFolder;
  readonly link: HostLink;
  readonly state: HostState;
}

export class HostBusyError extends CliError {}

export class HostLocks {
  /** In the order of the folders. */
  readonly hosts: LockedHost[] = [];
  readonly #context: DeployContext;
  readonly #links: HostLink[] = [];
  /** Includes the hosts that lock() has added. */
  readonly #locked = new Map<string, LockedHost>();
  readonly #failures = new Map<string, CliError>();

  constructor(context: DeployContext) {
    this.#context = context;
  }

  /** Rejects if another run holds a lock. hostOf() reports the hosts that are unreachable. */
  async lockAll(): Promise<void> {
    const context = this.#context;
    // One host at a time: ssh may prompt, and concurrent runs take their locks in the same order.
    for (const folder of context.folders) {
      try {
        this.hosts.push(await this.lock(folder));
      } catch (error) {
        if (!(error instanceof CliError) || error instanceof HostBusyError) throw error;
        this.#failures.set(folder.id, error);
        if (!isSelected(context, folder)) context.warn(`skipping ${folder.id}: ${error.message}`);
      }
    }
  }

  /** Undefined if the host is unreachable. */
  find({ id }: NodeFolder): LockedHost | undefined {
    return this.#locked.get(id);
  }

  /** Throws the reason if the host is unreachable. */
  hostOf({ id }: NodeFolder): LockedHost {
    const host = this.#locked.get(id);
    if (host !== undefined) return host;
    assert(this.#failures.has(id), 'a run tries to lock a host before it uses it');
    throw this.#failures.get(id);
  }

  /** The lock lasts until close(). */
  async lock(folder: NodeFolder): Promise<LockedHost> {
    const context = this.#context;
    const { id, login, service } = folder;
    context.say(`${id}: checking ${login}`);
    const link = await HostLink.open(login);
    this.#links.push(link);
    link.onSlowCall = (ms) => context.say(`${id}: still working after ${formatDuration(ms)}`);
    const obstacle = await waitOut(context, id, settleMsOf(context), async () => {
      const holder = await link.call('lock', service, context.origin);
      if (holder === null) return '';
      return `another deployment${holder && ` from ${holder}`} is still at work on this host`;
    });
    if (obstacle !== '')
      throw new HostBusyError(`${id}: ${obstacle}. Try again when it has finished`);
    const host = { folder, link, state: await link.call('hostState', service) };
    this.#locked.set(id, host);
    return host;
  }

  close(): void {
    for (const link of this.#links) link.close();
  }
}
