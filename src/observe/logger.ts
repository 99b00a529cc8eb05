// Structured logging, as text or as JSON from pino. Messages are constant strings so that they can
// be searched for, and variable data goes into fields.

import pino from 'pino';
import { OperationalError } from '../base/errors.js';
import { escapeControls } from '../base/text/visible-text.js';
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

type Severity = Exclude<LogLevel, 'silent'> | 'fatal';
type EventWriter = (severity: Severity, scope: string, event: string, fields?: LogFields) => void;

const RANKS = { debug: 0, info: 1, warn: 2, error: 3, fatal: 4, silent: 5 } as const;
const ROOT_SCOPE = 'helios';
const STANDARD_ERROR = 2;

/** Throws E_LOG_FILE if the file cannot be written. */
export function createLogger(options: LogOptions): ProcessLog {
  const sink = new LogSink(options.file);
  const writerTo = options.format === 'json' ? jsonWriter : textWriter;
  const write = writerTo((lines) => sink.write(lines), options.forms);
  const writeEverywhere = writerTo((lines) => {
    if (options.file !== '') sink.write(lines);
    sink.flush();
    new LogSink('', STANDARD_ERROR).write(lines);
  });
  let { level } = options;
  const root = scopedLogger(ROOT_SCOPE, (severity, scope, event, fields) => {
    if (RANKS[severity] >= RANKS[level]) write(severity, scope, event, fields);
  });
  return {
    ...root,
    get level() {
      return level;
    },
    setLevel(next) {
      level = next;
    },
    reopen() {
      try {
        sink.reopen();
      } catch (error) {
        root.error('Failed to reopen the log file; still writing to the old one', { error });
      }
    },
    flush: () => sink.flush(),
    fatal(error) {
      if (error instanceof OperationalError) {
        writeEverywhere('fatal', error.code, error.message);
      } else {
        const stack = error instanceof Error ? error.stack : undefined;
        writeEverywhere('fatal', 'bug', String(error), { stack });
      }
    },
  };
}

function scopedLogger(scope: string, write: EventWriter): Logger {
  return {
    child: (other) => scopedLogger(other, write),
    debug: (event, fields) => write('debug', scope, event, fields),
    info: (event, fields) => write('info', scope, event, fields),
    warn: (event, fields) => write('warn', scope, event, fields),
    error: (event, fields) => write('error', scope, event, fields),
  };
}

function jsonWriter(write: (lines: string) => void): EventWriter {
  const logger = pino(
    {
      level: 'debug',
      base: null,
      messageKey: 'event',
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write: (line) => write(`${escapeControls(line.trimEnd())}\n`) },
  );
  return (severity, scope, event, fields) => logger[severity]({ scope, ...fields }, event);
}

function textWriter(write: (lines: string) => void, forms: LogOptions['forms'] = {}): EventWriter {
  return (severity, scope, event, fields = {}) => {
    const time = new Date().toISOString();
    const texts = forms[scope]?.(event, fields).map(escapeControls) ?? [
      formatText(severity.toUpperCase(), scope, event, fields),
    ];
    write(texts.map((text) => `${time} ${text}\n`).join(''));
  };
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

export const silentLogger: Logger = {
  child: () => silentLogger,
  debug() {},
  info() {},
  warn() {},
  error() {},
};
