// Structured logging on top of pino. Messages are constant strings so that they can be searched
// for, and variable data goes into fields.

import pino from 'pino';
import { OperationalError } from '../base/errors.js';
import { escapeControls } from '../base/visible-text.js';
import { LogSink } from './log-sink.js';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'silent';

export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  /** A logger for one part of the system: `raft`, `peer`, `server`. */
  child(scope: string): Logger;
  debug(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  error(event: string, fields?: LogFields): void;
}

export interface LogOptions {
  readonly level: LogLevel;
  /** One JSON object per line, or text such as `<time> [INFO] raft: Won election [term 2]`. */
  readonly format: 'text' | 'json';
  /** A file to append to; empty for standard output. */
  readonly file: string;
  /** Whether text lines start with the time. Default true. */
  readonly timestamps?: boolean;
  /** Custom text formatters, by scope. */
  readonly forms?: Readonly<Record<string, TextForm>>;
}

/** Returns the lines for an event, without time and newline. */
export type TextForm = (event: string, fields: LogFields) => readonly string[];

/** The root logger, which also controls the output. */
export interface LogOutput extends Logger {
  readonly level: LogLevel;
  setLevel(level: LogLevel): void;
  /** Opens the file again after log rotation (SIGHUP). */
  reopen(): void;
  /** Writes buffered lines synchronously, before the process ends. */
  flush(): void;
}

/** The root logger of a process, which can also report a fatal error. */
export interface ProcessLog extends LogOutput {
  /** Logs to standard error and the log file, regardless of the log level. */
  fatal(error: unknown): void;
}

const ROOT_SCOPE = 'helios';
const STANDARD_ERROR = 2;

/** Throws E_LOG_FILE if the file cannot be written. */
export function createLogger(options: LogOptions): ProcessLog {
  const sink = new LogSink(options.file);
  const everywhere: LineWriter = {
    write(line) {
      if (options.file !== '') sink.write(line);
      sink.flush();
      new LogSink('', STANDARD_ERROR).write(line);
    },
  };
  const fatalLogger = createPino(everywhere, options, 'fatal');
  return new PinoOutput(createPino(sink, options, options.level), fatalLogger, sink);
}

interface LineWriter {
  write(line: string): void;
}

function createPino(
  lines: LineWriter,
  { format, timestamps = true, forms = {} }: LogOptions,
  level: LogLevel | 'fatal',
): pino.Logger {
  return pino(
    {
      level,
      base: null,
      messageKey: 'event',
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: {
        level: (label) => ({ level: label }),
        // TextStream ignores the JSON, so pino need not serialize the fields.
        log: (fields) => (format === 'json' ? fields : {}),
      },
    },
    format === 'json'
      ? { write: (line) => lines.write(`${escapeControls(line.trimEnd())}\n`) }
      : new TextStream(lines, timestamps, forms),
  );
}

/** A stream with this symbol gets `lastLevel`, `lastMsg` and so on from pino before each write. */
const PINO_METADATA: unique symbol = Symbol.for('pino.metadata');

/** Formats the last line as text from the properties that pino sets, instead of its JSON. */
class TextStream {
  readonly [PINO_METADATA] = true;
  lastLevel = 0;
  lastMsg = '';
  lastObj: object = {};
  lastTime = '';
  readonly #writer: LineWriter;
  readonly #showsTimestamps: boolean;
  readonly #formatters: Readonly<Record<string, TextForm>>;

  constructor(lines: LineWriter, timestamps: boolean, forms: Readonly<Record<string, TextForm>>) {
    this.#writer = lines;
    this.#showsTimestamps = timestamps;
    this.#formatters = forms;
  }

  write(_json: string): void {
    const { scope = ROOT_SCOPE, ...fields } = this.lastObj as { scope?: string };
    const label = LEVEL_LABELS[this.lastLevel] ?? 'INFO';
    const time = this.#showsTimestamps ? `${extractTimestamp(this.lastTime)} ` : '';
    const texts = this.#formatters[scope]?.(this.lastMsg, fields).map(escapeControls) ?? [
      formatText(label, scope, this.lastMsg, fields),
    ];
    this.#writer.write(texts.map((text) => `${time}${text}\n`).join(''));
  }
}

const LEVEL_LABELS: Readonly<Record<number, string>> = {
  20: 'DEBUG',
  30: 'INFO',
  40: 'WARN',
  50: 'ERROR',
  60: 'FATAL',
};

/** pino provides the time as the JSON fragment `,"time":"..."`. */
function extractTimestamp(fragment: string): string {
  return /"([0-9T:.Z-]+)"/.exec(fragment)?.[1] ?? fragment;
}

/** One line of the text format, without time and newline. */
export function formatText(label: string, scope: string, event: string, fields: LogFields): string {
  const parts = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name} ${fieldText(value)}`);
  const tail = parts.length === 0 ? '' : ` [${parts.join(' ')}]`;
  return escapeControls(`[${label}] ${scope}: ${event}${tail}`);
}

/** Quotes values that could break the line or imitate another one. */
function fieldText(value: unknown): string {
  if (value instanceof Error) return JSON.stringify(value.message);
  if (typeof value === 'string') {
    return /^[!-Z^-~]+$/.test(value) && !value.includes('"') ? value : JSON.stringify(value);
  }
  if (typeof value === 'object' && value !== null) return JSON.stringify(value);
  return String(value);
}

class PinoLogger implements Logger {
  readonly #pino: pino.Logger;
  readonly #scope: string;

  constructor(root: pino.Logger, scope: string) {
    this.#pino = root;
    this.#scope = scope;
  }

  child(scope: string): Logger {
    return new PinoLogger(this.#pino, scope);
  }

  debug(event: string, fields?: LogFields): void {
    this.#pino.debug({ scope: this.#scope, ...fields }, event);
  }

  info(event: string, fields?: LogFields): void {
    this.#pino.info({ scope: this.#scope, ...fields }, event);
  }

  warn(event: string, fields?: LogFields): void {
    this.#pino.warn({ scope: this.#scope, ...fields }, event);
  }

  error(event: string, fields?: LogFields): void {
    this.#pino.error({ scope: this.#scope, ...fields }, event);
  }
}

class PinoOutput extends PinoLogger implements ProcessLog {
  readonly #root: pino.Logger;
  readonly #fatalLogger: pino.Logger;
  readonly #sink: LogSink;

  constructor(root: pino.Logger, fatalLogger: pino.Logger, sink: LogSink) {
    super(root, ROOT_SCOPE);
    this.#root = root;
    this.#fatalLogger = fatalLogger;
    this.#sink = sink;
  }

  get level(): LogLevel {
    return this.#root.level as LogLevel;
  }

  setLevel(level: LogLevel): void {
    this.#root.level = level;
  }

  reopen(): void {
    try {
      this.#sink.reopen();
    } catch (error) {
      this.error('Failed to reopen the log file; still writing to the old one', { error });
    }
  }

  flush(): void {
    this.#sink.flush();
  }

  fatal(error: unknown): void {
    if (error instanceof OperationalError) {
      this.#fatalLogger.fatal({ scope: error.code }, error.message);
    } else {
      const stack = error instanceof Error ? error.stack : undefined;
      this.#fatalLogger.fatal({ scope: 'bug', stack }, String(error));
    }
  }
}

export const silentLogger: Logger = {
  child: () => silentLogger,
  debug() {},
  info() {},
  warn() {},
  error() {},
};
