// Why a message could not be sent.

import type { Signal } from './feedback.js';
import type { TransactionStage } from './reply-causes.js';

/** The message failed for all its recipients of one destination. */
export class SendError extends Error {
  override readonly name = 'SendError';
  /** The reply code, or its equivalent; 0 if there was no reply. From 500 it is permanent. */
  readonly code: number;
  /** The server that failed; empty if none was reached. */
  readonly server: string;
  readonly signal: Signal;
  readonly stage: TransactionStage | undefined;

  constructor(
    code: number,
    reason: string,
    server = '',
    signal: Signal = 'none',
    stage?: TransactionStage,
  ) {
    super(reason);
    this.code = code;
    this.server = server;
    this.signal = signal;
    this.stage = stage;
  }
}

/** DNS has failed, or denies that a name exists. A broken resolver can cause either. */
export class LookupError extends SendError {}

export const STOPPING_REASON = 'this node is stopping';
