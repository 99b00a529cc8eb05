// The log: format, levels, rotation, and that a full pipe never blocks.

import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { AssertionError } from '../../../src/base/assert.js';
import { OperationalError } from '../../../src/base/errors.js';
import { createLogger, formatText, type LogOutput } from '../../../src/observe/logger.js';
import { HAS_DEV_FULL } from '../../harness/system-features.js';

let directory: string;
let file: string;
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z /gm;
/** Without the times of text lines. */
const readLog = (name = file): string => readFileSync(name, 'utf8').replace(TIME, '');

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'helios-log-'));
  file = join(directory, 'out.log');
});

afterEach(() => rmSync(directory, { recursive: true }));

async function waitForLines(logger: LogOutput, lines: number, name = file): Promise<string[]> {
  await vi.waitFor(() => {
    logger.flush();
    expect(readLog(name).split('\n').length - 1).toBe(lines);
  });
  return readLog(name).split('\n').slice(0, -1);
}

describe('text format', () => {
  it('writes lines in the expected format', async () => {
    const logger = createLogger({ level: 'info', format: 'text', file });
    const raft = logger.child('raft');
    raft.info('Starting election', { term: 2 });
    raft.info('Won election', { votes: 2, term: 2 });
    raft.info('Entering leader state', { term: 2 });
    raft.info('Log replication successful', { peer: 'node-2', matchIndex: 42 });
    expect(await waitForLines(logger, 4)).toEqual([
      '[INFO] raft: Starting election [term 2]',
      '[INFO] raft: Won election [votes 2 term 2]',
      '[INFO] raft: Entering leader state [term 2]',
      '[INFO] raft: Log replication successful [peer node-2 matchIndex 42]',
    ]);
  });

  it('starts lines with the time', async () => {
    const logger = createLogger({ level: 'info', format: 'text', file });
    logger.warn('First', { a: 1 });
    logger.child('peer').error('Second');
    await waitForLines(logger, 2);
    const [first, second] = readFileSync(file, 'utf8').split('\n');
    expect(first).toMatch(
      /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z \[WARN\] helios: First \[a 1\]$/,
    );
    expect(second).toMatch(/Z \[ERROR\] peer: Second$/);
  });

  it('quotes values that could break a line or imitate another one', () => {
    const line = formatText('INFO', 'server', 'Refused', {
      name: 'x]\n[INFO] raft: Won election',
      empty: '',
      plain: '10.0.0.1:80',
      gone: undefined,
      error: new Error('disk full'),
    });
    expect(line).toBe(
      '[INFO] server: Refused [name "x]\\n[INFO] raft: Won election" ' +
        'empty "" plain 10.0.0.1:80 error "disk full"]',
    );
  });
});

describe('output', () => {
  it('keeps a message that quotes another node on one line', () => {
    const line = formatText('WARN', 'peer', 'refused x\n[FATAL] raft: y\u001b[31m', {
      name: '\u009b\u202e',
    });
    expect(line).toBe(
      '[WARN] peer: refused x\\x0a[FATAL] raft: y\\x1b[31m [name "\\u009b\\u202e"]',
    );
  });

  it('writes JSON lines with level, time, scope and event', async () => {
    const logger = createLogger({ level: 'debug', format: 'json', file });
    logger.child('raft').debug('Tick', { term: 3 });
    const [line] = await waitForLines(logger, 1);
    const parsed: unknown = JSON.parse(line!);
    expect(parsed).toMatchObject({ level: 'debug', scope: 'raft', event: 'Tick', term: 3 });
    expect(parsed).toHaveProperty('time');
  });

  it('changes its level at runtime, also for child loggers', async () => {
    const logger = createLogger({ level: 'info', format: 'text', file });
    const child = logger.child('x');
    child.debug('hidden');
    logger.setLevel('debug');
    child.debug('shown');
    logger.setLevel('error');
    child.warn('hidden again');
    expect(logger.level).toBe('error');
    expect(await waitForLines(logger, 1)).toEqual(['[DEBUG] x: shown']);
  });

  it('keeps the old file if the new one cannot be opened after rotation', async () => {
    const logger = createLogger({ level: 'info', format: 'text', file });
    const rotated = join(directory, 'out.log.1');
    renameSync(file, rotated);
    mkdirSync(file);
    logger.reopen();
    logger.info('after');
    const [error, after] = await waitForLines(logger, 2, rotated);
    expect(error).toMatch(/^\[ERROR\] helios: Failed to reopen the log file.*EISDIR/);
    expect(after).toBe('[INFO] helios: after');
  });

  it('logs the reason for a fatal error at any log level', () => {
    const logger = createLogger({ level: 'silent', format: 'text', file });
    logger.fatal(new OperationalError('E_LOCKED', 'data directory in use by 42'));
    logger.fatal(new AssertionError('match <= last'));
    expect(readLog()).toMatch(
      /^\[FATAL\] E_LOCKED: data directory in use by 42\n\[FATAL\] bug: AssertionError: match <= last \[stack ".*"\]\n$/,
    );
  });

  it.skipIf(!HAS_DEV_FULL)('drops lines instead of blocking when the disk is full', () => {
    const logger = createLogger({ level: 'info', format: 'text', file: '/dev/full' });
    logger.info('lost');
    logger.flush();
    logger.info('lost too');
    logger.flush();
  });

  it('writes to a new file after rotation and reopen', async () => {
    const logger = createLogger({ level: 'info', format: 'text', file });
    logger.info('before');
    await waitForLines(logger, 1);
    const rotated = join(directory, 'out.log.1');
    renameSync(file, rotated);
    logger.reopen();
    await vi.waitFor(() => expect(readLog()).toBe(''));
    logger.info('after');
    expect(await waitForLines(logger, 1)).toEqual(['[INFO] helios: after']);
    expect(readLog(rotated)).toBe('[INFO] helios: before\n');
  });
});
