// The node for the lifetime of the process. It runs one lifecycle (node-lifecycle.ts) at a time,
// and restarts in-process when the data must be discarded: the log is lost or damaged, or the node
// leaves its own cluster to join another. It also restarts to reload data that a full disk had no
// room for.

import { reasonOf } from '../../base/errors.js';
import { type PreparedReload, Reloader, secretFilesOf } from '../../service/reloader.js';
import { FEATURE_LEVEL } from '../../store/commands/spec.js';
import type { MemberComponents } from '../../store/member/assemble.js';
import { REPLICATION_LIMITS } from '../../store/member/boot/start-core.js';
import type { RestartRequest } from '../../store/member/group-member.js';
import { systemPlatform } from '../../store/platform/platform.js';
import { ReloadBackoff } from '../../store/replica/reload-backoff.js';
import {
  NEEDS_RESTART,
  type Reload,
  type ReloadReport,
  reloadConfig,
  storeCertificates,
} from '../../store/settings/reload.js';
import { type LifecycleOptions, NodeLifecycle } from './node-lifecycle.js';

type RequiredOption = 'config' | 'version' | 'logger' | 'fatal';
type NodeOptions = Pick<LifecycleOptions, RequiredOption> &
  Partial<Pick<LifecycleOptions, 'platform' | 'limits' | 'level'>>;

export class Node {
  /** Called by the SHUTDOWN command. */
  onShutdown: (save: boolean) => void = () => {};
  #options: LifecycleOptions;
  #lifecycle: NodeLifecycle;
  readonly #reloader: Reloader<ReloadReport>;
  #restarting = false;
  #previousShutdown: Promise<void> = Promise.resolve();
  #stopping = false;
  #hasStarted = false;
  /** A reload that was requested during start-up, and runs when that has finished. */
  #deferredReload: RestartRequest | null = null;

  constructor(options: NodeOptions) {
    this.#options = {
      platform: systemPlatform,
      limits: REPLICATION_LIMITS,
      level: FEATURE_LEVEL,
      ...options,
      shutdown: (save) => this.onShutdown(save),
      restart: (order) => this.restart(order),
      reloadBackoff: new ReloadBackoff((options.platform ?? systemPlatform).clock),
      reload: () => this.reload(),
      configStatus: () => this.#reloader.status,
      onCertificateFailure: (error) => this.#reloader.noteCertificateFailure(reasonOf(error)),
    };
    this.#lifecycle = new NodeLifecycle(this.#options);
    const path = options.config.configFile;
    this.#reloader = new Reloader({
      clock: this.#options.platform.clock,
      log: options.logger,
      files: () => ({
        certificates: storeCertificates(this.#lifecycle.values),
        secrets: secretFilesOf(this.#options.config.origins),
      }),
      followsSecrets: options.config.requirepassFollow,
      configFile: path === '' ? null : { path, edits: () => this.#editedSettings() },
      prepare: () => this.#prepareReload(),
      reloadCertificates: () => this.#lifecycle.reloadCertificates(this.#options.config),
    });
  }

  /** For tests and the simulator. Null until the Raft group has started. */
  get components(): MemberComponents | null {
    return this.#lifecycle.components;
  }

  /**
   * Resolves when clients can connect. Rejects with an OperationalError if the operator must act.
   */
  async start(): Promise<void> {
    await this.#lifecycle.start();
    this.#hasStarted = true;
    this.#runDeferredReload();
  }

  /**
   * Reloads the configuration, secrets and certificates. Throws a ConfigError, without changing
   * anything, if they are invalid.
   */
  reload(): ReloadReport {
    return this.#reloader.reload();
  }

  /** From now on, replaced certificate files are loaded without a signal. */
  watchCertificates(): void {
    this.#reloader.start();
  }

  /** The settings that a reload would change or skip. */
  #editedSettings(): string[] {
    const { changed, written, kept } = reloadConfig(
      this.#options.config,
      this.#lifecycle.reloadContext,
    );
    return [...changed, ...written]
      .map(({ path }) => path)
      .concat(kept.map((each) => each.setting));
  }

  #prepareReload(): PreparedReload<ReloadReport> {
    const reload = reloadConfig(this.#options.config, this.#lifecycle.reloadContext);
    const needsRestart = reload.kept
      .filter(({ needs }) => needs === NEEDS_RESTART)
      .map(({ setting }) => setting);
    return {
      files: {
        certificates: storeCertificates(this.#lifecycle.values, reload),
        secrets: secretFilesOf(reload.config.origins),
      },
      apply: () => ({ report: this.#applyReload(reload), needsRestart }),
    };
  }

  #applyReload(reload: Reload): ReloadReport {
    const { logger } = this.#options;
    this.#lifecycle.reload(reload);
    this.#options = { ...this.#options, config: reload.config };
    const changed = [...reload.changed, ...reload.written].map(({ path }) => path);
    logger.info('Configuration reloaded', { changed: changed.join(' ') });
    for (const { setting, needs } of reload.kept) {
      logger.warn('Reload skipped a changed setting', { setting, needs });
    }
    return { changed, kept: reload.kept };
  }

  /** Like reload(), and records the reload in the audit log. A signal has no ACL user. */
  reloadOnSignal(): void {
    const { audit } = this.#lifecycle;
    if (audit === null) this.reload();
    else audit.noteReload({ user: '(signal)', from: 'SIGHUP' }, () => this.reload());
  }

  /** Restarts in-process. During an earlier restart, a reload waits and other requests are ignored. */
  restart(order: RestartRequest): void {
    if (order.kind === 'reload' && (this.#restarting || !this.#hasStarted)) {
      this.#deferredReload = order;
      return;
    }
    if (this.#restarting || this.#stopping) return;
    this.#restarting = true;
    this.#options.logger.warn('Starting again', { reason: order.reason });
    this.#previousShutdown = this.#lifecycle.abandon(order);
    this.#startNextLifecycle().catch(this.#options.fatal);
  }

  /** Resolves when the process may exit. `save`: take a final snapshot. */
  async stop(save: boolean): Promise<void> {
    this.#stopping = true;
    this.#reloader.stop();
    await this.#previousShutdown;
    await this.#lifecycle.stop(save);
  }

  async #startNextLifecycle(): Promise<void> {
    await this.#previousShutdown;
    if (this.#stopping) return;
    this.#lifecycle = new NodeLifecycle(this.#options);
    await this.#lifecycle.start();
    this.#restarting = false;
    this.#runDeferredReload();
  }

  #runDeferredReload(): void {
    const reload = this.#deferredReload;
    this.#deferredReload = null;
    if (reload !== null) this.restart(reload);
  }
}
