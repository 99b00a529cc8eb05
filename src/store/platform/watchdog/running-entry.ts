// Shared memory in which the main thread shows the watchdog thread the log entry that it applies.

const INDEX = 0;
const COMMAND_LENGTH = 1;
const NUMBER_BYTES = 16;
const CRC_DIGITS = 8;
const COMMAND_BYTES_MAX = 64;
const SPACE = 32;

/** The writes need no atomics: the watchdog reads only after the entry has run for seconds. */
export class RunningEntry {
  readonly memory: SharedArrayBuffer;
  readonly #numbers: Float64Array;
  readonly #crc: Buffer;
  readonly #command: Buffer;

  constructor(memory = new SharedArrayBuffer(NUMBER_BYTES + CRC_DIGITS + COMMAND_BYTES_MAX)) {
    this.memory = memory;
    this.#numbers = new Float64Array(memory, 0, 2);
    this.#crc = Buffer.from(memory, NUMBER_BYTES, CRC_DIGITS);
    this.#command = Buffer.from(memory, NUMBER_BYTES + CRC_DIGITS);
  }

  /** 0 between entries. */
  get index(): number {
    return this.#numbers[INDEX]!;
  }

  /** The entry as -skip-entry names it. */
  get mark(): string {
    return `${this.index}:${this.#crc.toString('latin1')}`;
  }

  get command(): string {
    return this.#command
      .toString('latin1', 0, this.#numbers[COMMAND_LENGTH])
      .replace(/[^ -~]/g, '?');
  }

  begin(index: number, crc: string): void {
    for (let i = 0; i < CRC_DIGITS; i++) this.#crc[i] = crc.charCodeAt(i);
    this.#numbers[COMMAND_LENGTH] = 0;
    this.#numbers[INDEX] = index;
  }

  setCommand(name: string, argument: string): void {
    const end = this.#put(name, 0);
    this.#command[end] = SPACE;
    this.#numbers[COMMAND_LENGTH] = this.#put(argument, end + 1);
  }

  end(): void {
    this.#numbers[INDEX] = 0;
  }

  #put(text: string, start: number): number {
    const bytes = this.#command;
    const end = Math.min(start + text.length, COMMAND_BYTES_MAX);
    for (let at = start; at < end; at++) bytes[at] = text.charCodeAt(at - start);
    return end;
  }
}
