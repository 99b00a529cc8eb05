// Injects each fault at every store call of a few tasks. The calls are recorded from a clean run,
// so a new call is covered without a change here. Further scenarios check that no job is added
// without its body.

import assert from 'node:assert/strict';
import { sampleOf } from '../../../harness/scale.js';
import { CALL_FAULTS, type CallFault } from '../../runtime/store-link.js';
import type { Letter } from '../sender.js';
import type { MailWorld, WorldOptions } from '../world.js';
import { historyOf, type Scenario } from './scenario.js';

interface Task {
  readonly name: string;
  /** The local parts of the recipients. The provider greylists `later`. */
  readonly to: readonly string[];
  readonly letter?: Partial<Letter>;
  readonly hasFilter?: boolean;
  readonly restarts?: boolean;
}

const TASKS: readonly Task[] = [
  { name: 'a login with limits', to: ['ann', 'bob'], letter: { user: 'shop', mistypes: true } },
  { name: 'a large message', to: ['ann'], letter: { bytes: 70_000 }, hasFilter: true },
  { name: 'an unfiltered large message', to: ['ann'], letter: { bytes: 70_000 } },
  { name: 'a large partial deferral', to: ['ann', 'later'], letter: { bytes: 140_000 } },
  { name: 'a partial deferral', to: ['ann', 'later'], letter: { bytes: 3_000 } },
  { name: 'a bounce', to: ['ann', 'dead'] },
  { name: 'a restart', to: [], restarts: true },
];
const STORIES: Readonly<Record<string, readonly string[]>> = {
  later: ['accepted', 'deferred', 'delivered'],
  dead: ['accepted', 'bounced'],
};
/** Timing decides on a few calls, such as whether an ack and a lease share one. */
const ATTEMPTS_MAX = 10;
/** A late write can recreate these, but then they must expire. */
const KEYS_OF_A_MESSAGE = /session:|\{bodies\}:job|slots|tokens$|leased/;

/** Runs the task once. Returns its calls, each as `NAME KEY #OCCURRENCE`. */
async function runTask(
  world: MailWorld,
  task: Task,
  target = '',
  fault: CallFault = 'lost request',
): Promise<string[]> {
  const machine = world.node(1);
  const number = world.ledger.submissions.length;
  const calls: string[] = [];
  world.faultOf = (call) => {
    const name = call.replace(/(session|step|key|_settled|_counted|slots|job|kept):.*/, '$1');
    calls.push(`${name} #${calls.filter((one) => one.startsWith(`${name} #`)).length + 1}`);
    return calls.at(-1) === target ? fault : null;
  };
  const { link } = machine.run!;
  if (task.restarts) {
    await world.finish(machine.stop());
    machine.start();
    await world.until('the node is ready', () => machine.run!.node.state === 'active');
    await world.advance(300);
    await world.skip(5_200);
  } else {
    const to = task.to.map((name) => `${name}${number}@b.test`);
    if (to.length > 0) world.submit({ ...task.letter, to, pipelines: true, tries: 1 });
    await world.settle('1m');
    // Idle connections and their slots end.
    await world.skip(5_200);
  }
  world.faultOf = () => null;
  for (const each of [link, machine.run!.link]) each.deliverLate();
  for (const name of task.to) {
    const expected = STORIES[name] ?? ['accepted', 'delivered'];
    assert.deepEqual(
      historyOf(world, `${name}${number}@b.test`),
      expected,
      `${fault} at ${target}`,
    );
  }
  return calls;
}

async function sweep(world: MailWorld, task: Task): Promise<void> {
  const provider = world.provider('b.test');
  const judge = provider.judgeRecipient.bind(provider);
  provider.judgeRecipient = (caller, host, from, to) => {
    provider.greylistMs = to.startsWith('later') ? 150 : 0;
    return judge(caller, host, from, to);
  };
  world.node(1).run!.link.lateMs = () => Infinity;
  world.tuneLink = (link) => {
    link.lateMs = () => Infinity;
  };
  // The first run loads the scripts.
  await runTask(world, task);
  const polls = await runTask(world, { name: 'nothing', to: [] });
  // The polls of an idle node get their faults once, in the task without mail.
  const calls = (await runTask(world, task)).filter(
    (call) => task.restarts || !polls.includes(call),
  );
  const missed: string[] = [];
  for (const call of sampleOf(calls)) {
    for (const fault of CALL_FAULTS) {
      // A read that arrives late has no effect.
      if (fault === 'late request' && world.store.isRead(call.split(' ')[0]!)) continue;
      let wasHit = false;
      for (let attempt = 0; attempt < ATTEMPTS_MAX && !wasHit; attempt += 1) {
        wasHit = (await runTask(world, task, call, fault)).includes(call);
      }
      if (!wasHit) missed.push(call);
    }
  }
  assert(missed.length === 0, `not hit: ${missed.join(', ')}`);
  await world.finish(world.node(1).stop());
  const left = world.view
    .keys()
    .filter(({ name, expires }) => !expires && KEYS_OF_A_MESSAGE.test(name));
  assert.deepEqual(left, []);
  assert.equal(
    world.view.members('logins'),
    task.letter?.mistypes ? world.ledger.submissions.length : 0,
  );
  for (const { text } of world.ledger.copies) {
    assert.equal(text.includes('\r\nSubject: filtered\r\n'), task.hasFilter ?? false);
  }
}

function optionsOf({ hasFilter }: Task): WorldOptions {
  const queue = {
    concurrency: 2,
    // A node reports its successes only until the destination's window has grown to this limit.
    destination_concurrency: 10_000,
    lease: '1h',
    retry_schedule: '200ms,...',
  };
  const filter = hasFilter && { filter: { url: 'http://rspamd.test/' } };
  return { nodes: 1, settings: { queue, ...filter } };
}

const ENQUEUE_CALL = /^jobs_(enqueue|hand_?over).*\{q\}/;

/** The job is pipelined behind its body, so it reaches the store even if the body does not. */
async function refusedBody(world: MailWorld, refusedCall: RegExp): Promise<void> {
  world.submit({ bytes: 150_000 });
  await world.settle('1m');
  let jobsSent = 0;
  world.faultOf = (call) => {
    world.limitMemory(refusedCall.test(call) ? 1 : null);
    if (ENQUEUE_CALL.test(call)) jobsSent += 1;
    return null;
  };
  world.submit({ bytes: 150_000, tries: 1 });
  await world.settle('1m');
  assert(jobsSent > 0, 'the job has waited for its body');
  assert.match(world.ledger.submissions[1]!.reply, /^452 /);
  assert.deepEqual(bodyKeysOf(world), []);
}

/** As in a failover of Valkey, whose replica may lack confirmed writes. */
async function lostBody(world: MailWorld): Promise<void> {
  // The first message loads the scripts.
  world.submit({ bytes: 150_000 });
  await world.settle('1m');
  world.faultOf = (call) => {
    if (!ENQUEUE_CALL.test(call)) return null;
    const names = world.store.call('keys', '*{bodies}:*') as string[];
    for (const name of names) world.store.call('del', name);
    return null;
  };
  world.submit({ bytes: 150_000, tries: 1 });
  await world.settle('1m');
  assert.match(world.ledger.submissions[1]!.reply, /^451 /);
}

function bodyKeysOf({ view }: MailWorld): string[] {
  return view.keys().flatMap(({ name }) => (name.startsWith('{bodies}:job:') ? name : []));
}

const MISSING_BODY_SCENARIOS: readonly Scenario[] = [
  {
    name: 'no job is added if a full store refuses one part of its body',
    options: { nodes: 1 },
    story: (world) => refusedBody(world, /^set .*\{bodies\}:job:.*:1$/),
  },
  {
    name: 'no job is added if a full store refuses to keep its body',
    options: { nodes: 1 },
    story: (world) => refusedBody(world, /^jobs_enqueue.*\{bodies\}/),
  },
  {
    name: 'no job is added if a failover loses its confirmed body',
    options: { nodes: 1 },
    story: lostBody,
  },
];

const SWEEPS: readonly Scenario[] = TASKS.map((task) => ({
  name: `${task.name} survives a fault at each store call`,
  options: optionsOf(task),
  story: (world) => sweep(world, task),
}));

export const STORE_CALL_SCENARIOS: readonly Scenario[] = [...SWEEPS, ...MISSING_BODY_SCENARIOS];
