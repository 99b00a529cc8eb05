// Why a message could not be sent.

import type { TransactionStage } from '../../reply-causes.js';
import type { Signal } from './feedback.js';
import type { RefusalKind } from './refusal.js';

/** The message failed for all its recipients of one destination. */
export class SendError extends Error {
  override readonly name = 'SendError';
  /** The server's verdict, this node's equivalent, or none. */
  readonly kind: RefusalKind;
  /** The server that failed; empty if none was reached. */
  readonly server: string;
  readonly signal: Signal;
  readonly stage: TransactionStage | undefined;

  constructor(
    kind: RefusalKind,
    reason: string,
    server = '',
    signal: Signal = 'none',
    stage?: TransactionStage,
  ) {
    super(reason);
    this.kind = kind;
    this.server = server;
    this.signal = signal;
    this.stage = stage;
  }
}

/** DNS has failed, or denies that a name exists. A broken resolver can cause either. */
export class LookupError extends SendError {}

export const STOPPING_REASON = 'this node is stopping';
