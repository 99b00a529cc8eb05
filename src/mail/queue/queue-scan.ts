// The position and the remaining budget of one scan of the mail queue.

/** The HSCAN cursor at both the start and the end. */
const ORIGIN = '0';

export class QueueScan {
  readonly #isResumed: boolean;
  #cursor: string;
  #messagesLeft: number;

  /** By default, a scan reads the whole queue. */
  constructor(messagesMax = Number.POSITIVE_INFINITY, cursor = ORIGIN) {
    this.#isResumed = cursor !== ORIGIN;
    this.#cursor = cursor;
    this.#messagesLeft = messagesMax;
  }

  get cursor(): string {
    return this.#cursor;
  }

  /** Records a page that was read. Returns whether to read another. */
  advance(cursor: string, messages: number): boolean {
    this.#cursor = cursor;
    this.#messagesLeft -= messages;
    return cursor !== ORIGIN && this.#messagesLeft > 0;
  }

  /** After the scan: true if it has covered only part of the queue. */
  get isPartial(): boolean {
    return this.#isResumed || this.#cursor !== ORIGIN;
  }

  /** After the scan: the response field that continues it, unless it has reached the end. */
  get continuation(): { next?: string } {
    return this.#cursor === ORIGIN ? {} : { next: this.#cursor };
  }
}
