// The services and the state that all inbound sessions of a node share.

import type { CallPolicy, StoreCalls } from '../../client/connection/call-policy.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { RecipientAliases } from '../address/aliases.js';
import type { HistoryRecorder } from '../history/recorder.js';
import type { RateLimits } from '../limits/limits.js';
import type { SharedLists } from '../lists/shared-lists.js';
import type { QueueCapacity } from '../queue/capacity.js';
import type { ReportHandler } from '../reports/report-handler.js';
import type { ReturnAddresses } from '../reports/return-addresses.js';
import type { ReturnedMail } from '../reports/returned-mail.js';
import type { MailConfig } from '../settings/settings.js';
import type { SmtpMetrics } from '../telemetry/metrics.js';
import type { ClientAdmission } from './admission.js';
import type { ClientNames } from './client-names.js';
import type { HiddenProxies } from './hidden-proxies.js';
import type { IntakeOptions } from './intake.js';
import type { SessionRegistry } from './sessions.js';

export interface ReceptionOptions {
  readonly config: MailConfig;
  readonly tls: { readonly cert: string; readonly key: string } | null;
  readonly calls: Pick<CallPolicy, 'isAvailable'>;
  readonly admission: ClientAdmission;
  readonly sessions: SessionRegistry;
  readonly names: ClientNames;
  readonly capacity: QueueCapacity;
  readonly history: Pick<HistoryRecorder, 'append' | 'write'>;
  readonly reportHandler: ReportHandler;
  readonly returnedMail: ReturnedMail;
  readonly returnAddresses: ReturnAddresses;
  readonly aliases: RecipientAliases;
  readonly lists: Pick<SharedLists, 'ensureLoaded' | 'logins' | 'dkim'>;
  readonly hiddenProxies: HiddenProxies;
  readonly store: StoreCalls;
  readonly limits: RateLimits;
  readonly intake: IntakeOptions;
  readonly metrics: SmtpMetrics;
  readonly clock: Clock;
  readonly log: Logger;
}

export class Reception {
  /** A reload replaces this object, also for open sessions. */
  options: ReceptionOptions;
  /** True in a program with its own server, which may also have its own logins. */
  hasCustomServer = false;
  /** Refuses new connections and transactions. */
  draining = false;
  /** Messages accepted since start-up. */
  accepted = 0;
  /** True once a login or a client in smtp.mynetworks has submitted a message. */
  hasSubmissions = false;

  constructor(options: ReceptionOptions) {
    this.options = options;
  }

  /** True if this address may relay without a login. */
  mayRelay(client: string): boolean {
    return this.options.admission.isOwn({ client, user: '' });
  }
}
