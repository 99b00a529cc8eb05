// Names the entry on which a node aborts, is killed or hangs, where no exception can report it.
//
// After an unclean exit, the node notes each entry before it applies it, until it has replayed its
// log. If it dies again, the next start finds the note. A watchdog thread logs an entry that runs
// for long. Either entry is only a suspect, and may have been acknowledged.

import type { Logger } from '../../../observe/logger.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import type { Machine } from '../../machine/machine.js';
import type { Platform } from '../../platform/platform.js';
import type { CrashNote } from '../../platform/watchdog/crash-note.js';
import type { EntryWatchdog } from '../../platform/watchdog/entry-watchdog.js';
import { nextCommand } from '../../resp/request.js';
import type { Config } from '../../settings/load.js';
import { crcOf } from '../../storage/record.js';

const NOTE_FILE = 'applying-entry';
const PREVIEW_LENGTH_MAX = 60;
const LISTED_COMMANDS_MAX = 20;
const SKIP_ADVICE = 'Only if no member has applied the entry, start all members with -skip-entry';
const REBUILD_ADVICE = 'If the other members are healthy, restart this one with empty directories.';

export interface SuspectOptions {
  readonly config: Pick<Config, 'raftDataDir' | 'logFile' | 'logFormat' | 'logLevel'>;
  readonly platform: Pick<Platform, 'clock' | 'crashNote' | 'watchdog'>;
  readonly logger: Pick<Logger, 'warn'>;
}

export class SuspectEntries {
  readonly #options: SuspectOptions;
  readonly #note: CrashNote | undefined;
  readonly #watchdog: EntryWatchdog | undefined;
  readonly #replayEnd: number;
  /** The entry in the previous run's note, until it is logged. */
  #suspect: string;
  #hasNote = false;

  /**
   * `replayEnd` is the last index of the log after an unclean exit, and otherwise 0. `tail` has the
   * entries that are applied only once there is a quorum, which may never come.
   */
  constructor(
    options: SuspectOptions,
    machine: Machine,
    replayEnd: number,
    tail: readonly LoggedRecord[],
  ) {
    const { config, platform } = options;
    this.#options = options;
    this.#replayEnd = replayEnd;
    this.#note = platform.crashNote?.(`${config.raftDataDir}/${NOTE_FILE}`);
    this.#suspect = this.#note?.read() ?? '';
    this.#note?.remove();
    for (const logged of tail) this.#logIfSuspect(logged);
    const showsWarnings = config.logLevel !== 'error' && config.logLevel !== 'silent';
    this.#watchdog = showsWarnings ? platform.watchdog : undefined;
    machine.on('slowCommand', (args) => {
      this.#startWatchdog();
      this.#watchdog?.entry.setCommand(args[0]!, args[1] ?? '');
    });
  }

  beforeApply(logged: LoggedRecord): void {
    const { index } = logged.record;
    this.#watchdog?.entry.begin(index, crcOf(logged.bytes));
    if (index > this.#replayEnd || this.#note === undefined) {
      this.#removeNote();
      return;
    }
    this.#logIfSuspect(logged);
    // The note goes before the node waits for anything, so that a kill then blames no entry.
    if (!this.#hasNote) this.#options.platform.clock.endOfTurn(() => this.#removeNote());
    this.#hasNote = true;
    this.#note.write(markOf(logged));
  }

  afterApply(): void {
    this.#watchdog?.entry.end();
  }

  #removeNote(): void {
    if (this.#hasNote) this.#note!.remove();
    this.#hasNote = false;
  }

  #logIfSuspect(logged: LoggedRecord): void {
    const entry = this.#suspect;
    if (entry === '' || entry !== markOf(logged)) return;
    this.#suspect = '';
    this.#options.logger.warn('The previous run ended while it applied a log entry', {
      entry,
      commands: summarizeCommands(logged),
      next: `If this repeats, give the node more memory. ${REBUILD_ADVICE} ${SKIP_ADVICE}=${entry}, which discards its writes.`,
    });
  }

  #startWatchdog(): void {
    if (this.#watchdog === undefined || this.#watchdog.isStarted) return;
    const { config, logger } = this.#options;
    const advice = `Let it finish, because a restart applies it again. If it never does, add memory. ${SKIP_ADVICE}.`;
    this.#watchdog.start({ file: config.logFile, format: config.logFormat, advice }, (error) =>
      logger.warn('The watchdog thread failed; slow log entries are not reported', { error }),
    );
  }
}

function markOf({ record, bytes }: LoggedRecord): string {
  return `${record.index}:${crcOf(bytes)}`;
}

/** The first call of each command, and how many calls of it the entry has. */
function summarizeCommands({ record }: LoggedRecord): string {
  if (record.kind !== 'batch') return record.kind;
  const payload = Buffer.from(
    record.payload.buffer,
    record.payload.byteOffset,
    record.payload.length,
  );
  const byName = new Map<string, { readonly preview: string; calls: number }>();
  for (let at = 0; at < payload.length;) {
    const { args, end } = nextCommand(payload, at);
    const name = args[0]!.toLowerCase();
    const command = byName.get(name) ?? { preview: commandPreview(args), calls: 0 };
    command.calls++;
    byName.set(name, command);
    at = end;
  }
  // A rare command is more likely to be the cause than the usual traffic.
  return [...byName.values()]
    .sort((a, b) => a.calls - b.calls)
    .slice(0, LISTED_COMMANDS_MAX)
    .map(({ preview, calls }) => (calls === 1 ? preview : `${preview} (first of ${calls})`))
    .join(', ');
}

/** The name and the first argument, which is the key of most commands. */
export function commandPreview([name = '', first = '']: readonly string[]): string {
  const text = `${name} ${first}`.trim().replace(/[^\x20-\x7e]/g, '?');
  return text.length > PREVIEW_LENGTH_MAX ? `${text.slice(0, PREVIEW_LENGTH_MAX)}...` : text;
}
