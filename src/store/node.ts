// A running node for its whole time as a process: one life on its directories after another
// (node-lifecycle.ts). A life ends and the next begins when the data in the directories must not be
// used any more: the log is lost or damaged, or the node leaves its own cluster to join another.

import { systemPlatform } from '../platform/platform.js';
import { FEATURE_LEVEL } from './commands/spec.js';
import { type LifecycleOptions, NodeLifecycle } from './node-lifecycle.js';
import type { GroupParts } from './replica/assemble.js';
import { REPLICATION_LIMITS } from './replica/boot/start-core.js';
import type { RestartOrder } from './replica/group-member.js';
import { type ReloadReport, readConfigAgain } from './settings/reload.js';

type Given = 'config' | 'version' | 'logger' | 'fatal';
type NodeOptions = Pick<LifecycleOptions, Given> &
  Partial<Pick<LifecycleOptions, 'platform' | 'limits' | 'level'>>;

export class Node {
  /** What SHUTDOWN does. */
  onShutdown: (save: boolean) => void = () => {};
  #options: LifecycleOptions;
  #life: NodeLifecycle;
  #restarting = false;
  /** The end of the last life that was abandoned. */
  #abandoned: Promise<void> = Promise.resolve();
  #stopping = false;

  constructor(options: NodeOptions) {
    this.#options = {
      platform: systemPlatform,
      limits: REPLICATION_LIMITS,
      level: FEATURE_LEVEL,
      ...options,
      shutdown: (save) => this.onShutdown(save),
      restart: (order) => this.restart(order),
      reload: () => this.reload(),
    };
    this.#life = new NodeLifecycle(this.#options);
  }

  /** For tests and the simulator; null until the node takes part in the group. */
  get parts(): GroupParts | null {
    return this.#life.parts;
  }

  /**
   * Resolves when clients can connect. Rejects with an OperationalError for what an operator can
   * correct.
   */
  start(): Promise<void> {
    return this.#life.start();
  }

  /**
   * Reads the configuration, and the files with secrets and certificates, again. Throws a
   * ConfigError if something is wrong; then nothing has changed.
   */
  reload(): ReloadReport {
    const { logger } = this.#options;
    const reload = readConfigAgain(this.#options.config, this.#life.isAlone);
    this.#life.reload(reload);
    this.#options = { ...this.#options, config: reload.config };
    const changed = [...reload.changed, ...reload.written].map(({ path }) => path);
    logger.info('Configuration read again', { changed: changed.join(' ') });
    for (const { setting, needs } of reload.kept) {
      logger.warn('Not changed by reading the configuration again', { setting, needs });
    }
    return { changed, kept: reload.kept };
  }

  /** Begins the next life. Ignored while the last one that was begun so is still starting. */
  restart(order: RestartOrder): void {
    if (this.#restarting || this.#stopping) return;
    this.#restarting = true;
    this.#options.logger.warn('Starting again', { reason: order.reason });
    this.#abandoned = this.#life.abandon(order);
    this.#startAgain().catch(this.#options.fatal);
  }

  /** Resolves when the process may end. `save`: with a last snapshot. */
  async stop(save: boolean): Promise<void> {
    this.#stopping = true;
    await this.#abandoned;
    await this.#life.stop(save);
  }

  async #startAgain(): Promise<void> {
    await this.#abandoned;
    if (this.#stopping) return;
    this.#life = new NodeLifecycle(this.#options);
    await this.#life.start();
    this.#restarting = false;
  }
}
