// `npm run tool -- compat-tcl --suite DIR`: runs the Tcl tests of Redis or Valkey 7.2 (a source
// tree that is not part of this repository) against Helios, each unit on a new node or cluster.
// tcl-skip.txt lists the skipped tests with the reason. Exit code 1 if a test failed or a unit did
// not finish, 2 for wrong arguments. Needs tclsh 8.5 or newer. Options:
//   --suite DIR          the source tree; a copy of its runtest and tests/ is run
//   --units a,b          only these units, such as unit/type/string
//   --nodes N            a cluster of N nodes, all tests at its leader (1)
//   --at-follower        all tests at a follower
//   --bin FILE           a server other than bin/helios-atlasd (build first)
//   --address HOST:PORT  a running server, which loses its data
//   --real               the real server of HELIOS_REDIS_SERVER, without skips
//   --save FILE          writes the names of the tests that passed
//   --reference FILE     such a file of a real server: prints how many of those passed, and the
//                        others. A test that is skipped or not reached has not passed
//   --all                also runs the skipped tests
//   --marked             also runs some units that are marked as unfit for an external server
//   --log DIR            keeps the output of each unit
//   --jobs N             units run at the same time (1)

import { spawn } from 'node:child_process';
import { cpSync, createWriteStream, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Cluster } from '../harness/cluster.js';
import { ATLASD } from '../harness/daemon.js';
import { RedisServer } from '../harness/redis-server.js';
import { REPOSITORY } from '../harness/repository.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import { missingTests, readPassed, writePassed } from './tcl-reference.js';

const { values } = parseArgs({
  options: {
    suite: { type: 'string' },
    units: { type: 'string' },
    nodes: { type: 'string', default: '1' },
    'at-follower': { type: 'boolean', default: false },
    bin: { type: 'string', default: ATLASD },
    address: { type: 'string' },
    real: { type: 'boolean', default: false },
    save: { type: 'string' },
    reference: { type: 'string' },
    all: { type: 'boolean', default: false },
    marked: { type: 'boolean', default: false },
    log: { type: 'string' },
    jobs: { type: 'string', default: '1' },
  },
});

const TYPES = ['string', 'incr', 'hash', 'list', 'list-2', 'list-3', 'set', 'zset', 'stream'];
const UNITS = [
  ...[...TYPES, 'stream-cgroups'].map((type) => `unit/type/${type}`),
  ...[
    'pubsub',
    'pubsubshard',
    'tracking',
    'keyspace',
    'expire',
    'scan',
    'sort',
    'bitops',
    'bitfield',
    'multi',
    'info',
    'auth',
    'info-command',
    'protocol',
    'querybuf',
    'dump',
    'other',
    'introspection',
    'quit',
    'pause',
    'introspection-2',
    'maxmemory',
    'slowlog',
    'latency-monitor',
    'limits',
    'lazyfree',
    'obuf-limits',
    'violations',
    'replybufsize',
    'scripting',
    'geo',
    'hyperloglog',
    'functions',
    'acl',
    'acl-v2',
  ].map((unit) => `unit/${unit}`),
  'integration/replication-buffer',
];

/** Units tagged as unsuitable for an external server, although most of their tests work. */
const EXTERNAL_SKIP_UNITS = ['limits', 'info', 'obuf-limits', 'pubsubshard', 'auth'];
/** Seconds without progress after which runtest gives up on a unit; tests wait for each write. */
const STUCK_S = Number(values.nodes) > 1 ? 900 : 120;
const LINE = /^\[([a-z]+)\]: (.*)$/;
const DURATION = / \(\d+ ms\)$/;
const REAL_OPTIONS = ['--enable-protected-configs', 'yes', '--enable-module-command', 'yes'];
const SKIPS = join(REPOSITORY, 'test/compat/tcl-skip.txt');
const COLOURS = new RegExp(`${String.fromCharCode(27)}\\[[0-9;]*m`, 'g');

type Kind = 'ok' | 'err' | 'skip' | 'ignore';

interface Result {
  readonly unit: string;
  readonly counts: Record<Kind, number>;
  readonly failures: string[];
  readonly passed: string[];
  ended: boolean;
  /** The next line belongs to the previous failure. */
  explains: boolean;
}

/** Copies the suite, since it writes to its own directory. */
function copySuite(source: string): string {
  const copy = temporaryDirectory();
  for (const part of ['runtest', 'tests']) {
    cpSync(join(resolve(source), part), join(copy, part), { recursive: true });
  }
  mkdirSync(join(copy, 'tests/tmp'), { recursive: true });
  for (const unit of values.marked ? EXTERNAL_SKIP_UNITS : []) {
    const file = join(copy, 'tests/unit', `${unit}.tcl`);
    writeFileSync(file, readFileSync(file, 'latin1').replace(/external:skip/g, ''), 'latin1');
  }
  return copy;
}

/** Lines are `unit || test name, or /regular expression || why`; `*` stands for every unit. */
function readSkips(): Array<{ unit: string; test: string }> {
  const rows = readFileSync(SKIPS, 'utf8').split('\n');
  return rows
    .filter((row) => row !== '' && !row.startsWith('#'))
    .map((row) => {
      const [unit = '', test = '', reason] = row.split(' || ');
      if (!reason) throw new Error(`tcl-skip.txt: unit || test || reason expected: ${row}`);
      return { unit, test };
    });
}

/** Runs one unit against host:port. Returns the counts by outcome, and the failures. */
function runUnit(
  suite: string,
  unit: string,
  host: string,
  port: number,
  directory: string,
): Promise<Result> {
  const skipFile = join(directory, 'skip');
  const skips =
    values.all || values.real ? [] : readSkips().filter((s) => s.unit === '*' || s.unit === unit);
  writeFileSync(skipFile, skips.map((skip) => `${skip.test}\n`).join(''));
  const args = ['--host', host, '--port', String(port), '--single', unit, '--skipfile', skipFile];
  args.push('--durable', '--timeout', String(STUCK_S));
  args.push('--baseport', String(port + 1000 > 60_000 ? port - 9000 : port + 1000));
  args.push('--dont-clean', '--dont-pre-clean');
  const child = spawn('./runtest', args, { cwd: suite });
  const log = values.log
    ? createWriteStream(join(values.log, `${unit.replaceAll('/', '-')}.log`))
    : null;
  const counts = { ok: 0, err: 0, skip: 0, ignore: 0 };
  const result: Result = { unit, counts, failures: [], passed: [], ended: false, explains: false };
  let rest = '';
  const onOutput = (chunk: Buffer): void => {
    log?.write(chunk);
    const lines = (rest + chunk.latin1Slice()).replace(COLOURS, '').split('\n');
    rest = lines.pop()!;
    for (const line of lines) recordLine(result, line);
  };
  child.stdout.on('data', onOutput);
  child.stderr.on('data', onOutput);
  return new Promise((done, failed) => {
    child.once('error', failed);
    child.once('close', () => {
      log?.end();
      done(result);
    });
  });
}

function recordLine(result: Result, line: string): void {
  if (/^\[\d+\/\d+ done\]/.test(line)) result.ended = true;
  const [, kind, text = ''] = LINE.exec(line) ?? [];
  if (kind === 'exception' || line.startsWith('[TIMEOUT]')) result.failures.push(line);
  if (kind === undefined) {
    if (result.explains) result.failures.push(`    ${line}`);
    result.explains = false;
    return;
  }
  result.explains = kind === 'err';
  if (kind === 'err') result.failures.push(text);
  if (kind === 'ok') result.passed.push(text.replace(DURATION, ''));
  if (kind in result.counts) result.counts[kind as Kind]++;
}

async function runUnitOnServer(suite: string, unit: string): Promise<Result> {
  const directory = temporaryDirectory();
  let cluster: Cluster | null = null;
  try {
    if (values.address) {
      const [host, port] = values.address.split(':');
      return await runUnit(suite, unit, host!, Number(port), directory);
    }
    if (values.real) {
      const server = await RedisServer.start(directory, ...REAL_OPTIONS);
      try {
        return await runUnit(suite, unit, '127.0.0.1', server.port, directory);
      } finally {
        await server.kill();
      }
    }
    const command = [values.bin];
    cluster = await Cluster.start(Number(values.nodes), ['-aof-fsync=none'], { command });
    await cluster.ready();
    const leader = await cluster.leader();
    const daemon = values['at-follower'] ? cluster.others(leader)[0]! : leader;
    return await runUnit(suite, unit, '127.0.0.1', daemon.port, directory);
  } finally {
    await cluster?.stop(/./);
    rmSync(directory, { recursive: true, force: true });
  }
}

function report({ unit, counts: { ok, err, skip, ignore }, ended, failures }: Result): void {
  const counts = `${ok} passed, ${err} failed, ${skip} skipped, ${ignore} not for this server`;
  console.log(`${unit}: ${counts}${ended ? '' : '; DID NOT END'}`);
  for (const failure of failures) console.log(`    ${failure.slice(0, 400)}`);
}

/** Prints how many of the real server's passing tests also passed in the units that were run. */
function compare(file: string, results: readonly Result[]): void {
  const passedHere = new Map(results.map(({ unit, passed }) => [unit, passed]));
  let all = 0;
  let missing = 0;
  console.log(`Passed by the server of ${file} and not here:`);
  for (const [unit, names] of readPassed(file)) {
    if (values.units && !passedHere.has(unit)) continue;
    const absent = missingTests(names, passedHere.get(unit) ?? []);
    all += names.length;
    missing += absent.length;
    for (const name of absent) console.log(`    ${unit}: ${name}`);
  }
  const share = ((100 * (all - missing)) / all).toFixed(1);
  console.log(`${all - missing} of the ${all} tests that it passes: ${share} %`);
}

async function main(): Promise<number> {
  if (!values.suite) {
    console.error(
      'usage: npm run tool -- compat-tcl --suite DIR (source tree of Redis or Valkey 7.2)',
    );
    return 2;
  }
  if (values['at-follower'] && Number(values.nodes) < 2) {
    console.error('--at-follower needs --nodes 2 or more');
    return 2;
  }
  if (values.log) mkdirSync(values.log, { recursive: true });
  const suite = copySuite(values.suite);
  const units = values.units ? values.units.split(',') : [...UNITS];
  const results: Result[] = [];
  const worker = async (): Promise<void> => {
    for (let unit = units.shift(); unit !== undefined; unit = units.shift()) {
      const result = await runUnitOnServer(suite, unit);
      report(result);
      results.push(result);
    }
  };
  try {
    await Promise.all(Array.from({ length: Number(values.jobs) }, worker));
  } finally {
    rmSync(suite, { recursive: true, force: true });
  }
  const sum = (kind: Kind): number =>
    results.reduce((total, { counts }) => total + counts[kind], 0);
  console.log(
    `${results.length} units: ${sum('ok')} passed, ${sum('err')} failed, ${sum('skip')} skipped`,
  );
  if (values.save) {
    writePassed(values.save, new Map(results.map(({ unit, passed }) => [unit, passed])));
  }
  if (values.reference) compare(values.reference, results);
  return results.every((result) => result.ended && result.counts.err === 0) ? 0 : 1;
}

process.exitCode = await main();
