// What a connection and a transaction have been charged to the rate limits, kept for refunds.

import { assert } from '../../base/assert.js';
import type { Receipt } from '../limits/limits.js';

/** Bounds the memory of a client that repeats RCPT. */
const RECEIPTS_MAX = 2_000;

export class ConnectionCharge {
  #receipt: Promise<Receipt> | null = null;
  #isReleased = false;
  #hasLogin = false;

  /** True once the connection has closed. */
  get isReleased(): boolean {
    return this.#isReleased;
  }

  hold(receipt: Promise<Receipt>): void {
    this.#receipt = receipt;
    // A program's own onConnect may delegate to ours after the client has left.
    if (this.#isReleased) this.release();
  }

  /** Removes the open connection from all the limits that have counted it. */
  async refund(): Promise<void> {
    await (await this.#receipt)?.refund();
  }

  /** A connection that has logged in does not count toward the default connection limit. */
  noteLogin(): void {
    if (this.#hasLogin) return;
    this.#hasLogin = true;
    void this.#receipt?.then(({ waiveDefault }) => waiveDefault());
  }

  /** Frees the connection's place in the limits of open connections. */
  release(): void {
    const receipt = this.#receipt;
    this.#receipt = null;
    this.#isReleased = true;
    void receipt?.then(({ giveBack }) => giveBack());
  }
}

export class TransactionCharges {
  readonly #receipts: Receipt[] = [];
  /** The charge for MAIL, until the queue has room for one of the recipients. */
  #provisional: Receipt | null = null;
  #isMessageRefunded = false;

  /** True if the message has to be charged again before a recipient is accepted. */
  get isMessageRefunded(): boolean {
    return this.#isMessageRefunded;
  }

  /** Records the charge for MAIL. */
  begin(receipt: Receipt): void {
    assert(this.#provisional === null, 'MAIL is charged once per transaction');
    this.#provisional = receipt;
    this.#receipts.push(receipt);
  }

  add(receipt: Receipt): void {
    const receipts = this.#receipts;
    if (receipt.refusal === null && receipts.length < RECEIPTS_MAX) receipts.push(receipt);
  }

  /** The queue has room for a recipient, so a full destination no longer refunds the message. */
  confirmMessage(): void {
    this.#provisional = null;
    this.#isMessageRefunded = false;
  }

  /** Retries for a backlogged destination must not use up the sender's quota for other mail. */
  async refundMessage(): Promise<void> {
    const receipt = this.#provisional;
    if (receipt === null) return;
    this.#provisional = null;
    this.#isMessageRefunded = true;
    await receipt.refund();
  }

  /** The client will retry a message that the store could not take, and must not pay twice. */
  refundAll(): void {
    for (const { refund } of this.#receipts.splice(0)) void refund(0);
    this.#provisional = null;
    this.#isMessageRefunded = true;
  }
}
