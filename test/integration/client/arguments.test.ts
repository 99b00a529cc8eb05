// Calls every public method of the job, coordination and store libraries with misspelt, misplaced
// and fractional arguments. The calls are generated from the exported types, so a new method or
// option is covered as soon as it is declared.

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { isErrorReply } from '../../../src/base/protocol/error-replies.js';
import * as connection from '../../../src/client/connection/connect-store.js';
import * as coordination from '../../../src/client/coordination/exports.js';
import * as jobs from '../../../src/client/jobs/jobs.js';
import * as testing from '../../../src/testing/exports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { SERVERS, type TestServer } from './jobs/test-store.js';
import { fieldsOf, type MethodSignature, signaturesOf, type TypedName } from './signatures.js';

const LIBRARIES = { ...jobs, ...coordination, ...connection, ...testing };
/** Exports that take no options: errors, constants, and stores, which only the libraries call. */
const WITHOUT_OPTIONS = /Error$|^(?:LEFT|JsonText)$|(?:Job|Redis)Store$/;
/** unit/client/limits has the mistakes of these. */
const RATE_LIMITS = ['RateLimiter', 'rateLimit', 'clientAddress'];
/** Members and parameters that are typed for the libraries' own use, or that Node.js implements. */
const INTERNAL_METHODS =
  /^(?:presence|scan|areAwaited|outlines|beginnings|removeAllListeners|script|command|bytes|after|every|endOfTurn|soon)$/;
const INTERNAL_PARAMETERS = ['timing', 'lanes', 'kept'];
/** These hold objects of the libraries or any JSON value, rather than options. */
const OPAQUE =
  /^(?:JobStore|Pick<JobStore|JobQueue|Lease$|Job<|Buffer|Scope|unknown|Result$|Config$)/;

const clock = new testing.TestClock();
const store = new testing.MemoryJobStore(clock);
const storeErrors: unknown[] = [];
let server: TestServer;
let fixtureCount = 0;

/** A queue with a leased, a dead and a waiting job, and a cluster member with a lock. */
async function newFixture() {
  const prefix = `t${++fixtureCount}:`;
  const queue = new jobs.JobQueue(store, 'q', { prefix });
  await queue.enqueueAll(['leased', 'dead', 'waiting'].map((id) => ({ id, payload: 0 })));
  const [lease, dead] = await queue.lease({ max: 2 });
  await queue.nack(dead!, { reason: 'declined', dead: true });
  const cluster = new coordination.Cluster(store, 'node', { prefix });
  return { prefix, queue, lease: lease!, cluster, cleanUps: [(): unknown => queue.close()] };
}
type Fixture = Awaited<ReturnType<typeof newFixture>>;

const url = (): string => `valkey://127.0.0.1:${server.store.redis.options.port}`;

/** By type: its declarations, and an instance whose methods are called. */
const SUBJECTS: Record<string, readonly [file: string, instance?: (fixture: Fixture) => unknown]> =
  {
    JobQueue: ['client/jobs/jobs', ({ queue }) => queue],
    QueueAdmin: ['client/jobs/queue', ({ queue }) => queue.admin],
    JobParts: ['client/jobs/queue', ({ queue }) => queue.parts],
    JobEvents: ['client/jobs/jobs', ({ queue }) => queue.events],
    JobWorker: ['client/jobs/jobs', ({ queue }) => new jobs.JobWorker(queue, () => {})],
    JobSchedule: ['client/jobs/jobs'],
    Cluster: ['client/coordination/exports', ({ cluster }) => cluster],
    Locks: ['client/coordination/exports', ({ cluster }) => cluster.locks],
    Lock: ['client/coordination/exports', ({ cluster }) => cluster.locks.acquire('held', 1_000)],
    SharedState: ['client/coordination/exports', ({ cluster }) => cluster.shared],
    lookAtCluster: ['client/coordination/exports'],
    wantState: ['client/coordination/exports'],
    connectStore: ['client/connection/connect-store'],
    StoreConnection: ['client/connection/connect-store', () => connection.connectStore(url())],
    TestClock: ['testing/exports', () => new testing.TestClock()],
  };

const BY_TYPE: readonly (readonly [RegExp, (fixture: Fixture) => unknown])[] = [
  [/^(?:Pick<)?JobStore/, () => store],
  [/^JobQueue/, ({ queue }) => queue],
  [/^(?:Lease$|Job<)/, ({ lease }) => lease],
  [/^readonly NewJob/, () => [{ payload: 0, idempotencyKey: 'k' }]],
  [/^(?:NewJob|RepeatedJob)/, () => ({ payload: 0, keepResult: true })],
  [/^Failure/, () => ({ reason: 'busy' })],
  [/ScheduleOptions/, () => ({ everyMs: 200 })],
  [/^Partial<(?:Queue|Cluster)Options/, ({ prefix }) => ({ prefix })],
  [/^Scope/, () => 'queue'],
  [/^JobState/, () => 'dead'],
  [/^(?:Node|Wanted)State/, () => 'active'],
  [/^Buffer/, () => Buffer.from('part')],
  [/^readonly string\[\]/, () => ['dead']],
  [/^(?:\(|Handler|LeaderWork)/, () => () => [true]],
  [/^(?:string|unknown|Result$|Config$)/, () => '1'],
];
const NUMBERS: Record<string, number> = { priority: 1, parts: 0, heartbeatMs: 100, leaseMs: 300 };
const STRINGS: Record<string, () => string> = { id: () => 'waiting', url };

const isNumber = ({ type }: TypedName): boolean => /^number\b/.test(type);
const numberFor = ({ name }: TypedName): number => NUMBERS[name] ?? (/ms$/i.test(name) ? 2_000 : 2);

function validArgument(parameter: TypedName, fixture: Fixture): unknown {
  if (isNumber(parameter)) return numberFor(parameter);
  return (
    STRINGS[parameter.name]?.() ??
    BY_TYPE.find(([pattern]) => pattern.test(parameter.type))?.[1](fixture) ??
    {}
  );
}

interface Mistake {
  readonly kind: 'none' | 'misspelt' | 'misplaced' | 'fractional';
  readonly title: string;
  readonly at: number;
  readonly change: (valid: unknown) => unknown;
}

function mistakesIn(parameter: TypedName, at: number, file: string): Mistake[] {
  const { name, type } = parameter;
  const mistake = (kind: Mistake['kind'], what: string, change: Mistake['change']): Mistake => ({
    kind,
    title: `${kind} ${what}`,
    at,
    change,
  });
  if (type === 'Scope') return [mistake('misspelt', name, () => 'group')];
  if (OPAQUE.test(type)) return [];
  const withField = (field: string, value: unknown) => (valid: unknown) =>
    Array.isArray(valid)
      ? [{ ...valid[0], [field]: value }]
      : { ...(valid as object), [field]: value };
  const fields = fieldsOf(type, file);
  const misplace = (valid: unknown): unknown => {
    if (Array.isArray(valid)) return valid[0];
    return fields.length > 0 ? '604800000' : { [name]: valid };
  };
  return [
    mistake('misplaced', name, misplace),
    ...(isNumber(parameter) ? [mistake('fractional', name, (valid) => Number(valid) + 0.5)] : []),
    ...fields.map((field) =>
      mistake('misspelt', `${name}.${field.name}`, (valid) =>
        withField(`${field.name}2`, 1)(valid),
      ),
    ),
    ...fields
      .filter(isNumber)
      .map((field) =>
        mistake(
          'fractional',
          `${name}.${field.name}`,
          withField(field.name, numberFor(field) + 0.5),
        ),
      ),
  ];
}

/** Uses a new object, because most options take effect only then. */
async function exercise(value: unknown, { cleanUps }: Fixture): Promise<void> {
  if (value instanceof jobs.JobQueue) {
    await value.enqueue({ payload: 0, priority: 9, idempotencyKey: 'k', keepResult: true });
    await value.nack((await value.lease())[0]!, { reason: 'busy', delayMs: 0 });
    for (const job of await value.lease({ max: 2 })) await value.ack(job, 1);
  } else if (value instanceof coordination.Cluster) {
    cleanUps.push(() => value.leave());
    await value.join();
    expect(value.view.nodes).toHaveLength(1);
  } else if (typeof value === 'function') {
    cleanUps.push(() => value());
  } else if (typeof value === 'object' && value !== null && 'useCredentials' in value) {
    cleanUps.push(() => (value as connection.StoreConnection).close());
  }
}

async function tryCall(subject: string, method: MethodSignature, mistake: Mistake) {
  const fixture = await newFixture();
  const isExport = method.name === 'constructor' || method.name === subject;
  const target = isExport ? LIBRARIES : await SUBJECTS[subject]![1]!(fixture);
  if (subject === 'StoreConnection') await exercise(target, fixture);
  const args = method.parameters.map((each) => validArgument(each, fixture));
  if (mistake.kind !== 'none') args[mistake.at] = mistake.change(args[mistake.at]);
  const callee = Reflect.get(target as object, isExport ? subject : method.name);
  const warnings: string[] = [];
  storeErrors.length = 0;
  vi.spyOn(process, 'emitWarning').mockImplementation((text) => void warnings.push(String(text)));
  let error: (Error & { code?: string }) | undefined;
  const calling = (async () => {
    const isNew = method.name === 'constructor';
    await exercise(await (isNew ? new callee(...args) : callee.apply(target, args)), fixture);
  })().catch((thrown) => {
    if (!(thrown instanceof jobs.NoResultError)) error = thrown;
  });
  await clock.advance(250);
  const { dead } = await fixture.queue.admin.stats();
  if (subject === 'JobQueue' && method.name === 'result') fixture.queue.close();
  await calling;
  for (const cleanUp of [...fixture.cleanUps, () => fixture.cluster.leave()]) await cleanUp();
  return { error, warnings, dead };
}

beforeAll(async () => {
  server = await SERVERS[0]![1]();
  for (const name of ['script', 'command'] as const) {
    const send = store[name].bind(store) as (...args: unknown[]) => Promise<unknown>;
    store[name] = (...args: unknown[]) =>
      send(...args).catch((error) => {
        if (isErrorReply(error)) storeErrors.push(error);
        throw error;
      });
  }
});
afterAll(() => {
  vi.restoreAllMocks();
  return server.close();
});

it('every export is covered', () => {
  const names = Object.keys(LIBRARIES).filter((name) => !WITHOUT_OPTIONS.test(name));
  expect([...Object.keys(SUBJECTS), ...RATE_LIMITS]).toEqual(expect.arrayContaining(names));
});

describe.each(Object.entries(SUBJECTS))('%s', (subject, [path]) => {
  const methods = signaturesOf(subject, join(REPOSITORY, 'dist', `${path}.d.ts`))
    .filter(({ name }) =>
      name === 'constructor' ? subject in LIBRARIES : !INTERNAL_METHODS.test(name),
    )
    .map((method) => ({
      ...method,
      parameters: method.parameters.filter(({ name }) => !INTERNAL_PARAMETERS.includes(name)),
    }))
    .filter(({ parameters }) => parameters.length > 0);

  it.each(methods)('$name', async (method) => {
    const none: Mistake = { kind: 'none', title: 'valid call', at: 0, change: (valid) => valid };
    const mistakes = method.parameters.flatMap((each, at) => mistakesIn(each, at, method.file));
    const isDeletion = /^(?:delete|purge|remove)/.test(method.name) && /Queue/.test(subject);
    for (const mistake of [none, ...mistakes]) {
      const { error, warnings, dead } = await tryCall(subject, method, mistake);
      const check = (value: unknown) => expect.soft(value, mistake.title);
      if (mistake.kind === 'none' || mistake.kind === 'fractional') {
        const isRefused = mistake.kind === 'fractional' && /integer/.test(error?.message ?? '');
        check([isRefused ? undefined : error, warnings, storeErrors]).toEqual([undefined, [], []]);
        continue;
      }
      check([error instanceof Error, warnings, storeErrors]).toEqual([true, [], []]);
      const option = /^misspelt \w+\.(\w+)$/.exec(mistake.title)?.[1];
      if (option !== undefined) check(error?.message).toContain(`"${option}2"`);
      if (isDeletion) check([error?.code, dead]).toEqual(['E_JOB', 1]);
    }
  });
});
