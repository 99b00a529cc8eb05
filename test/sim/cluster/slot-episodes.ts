// Scripted episodes that follow the faults in some `slots` runs, because random faults rarely
// produce them: a partition just before or after a migration decision, and a shard restore.

import type { Rng } from '../../../src/base/rng.js';
import { restoreBackup } from '../../../src/store/replica/boot/restore.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import { Caller, cut, expect, failureOf, OK, type Setting, until } from './episode.js';
import type { SimHost } from './host.js';
import { configOf, DATA_DIRECTORY, PASSWORDS } from './node-config.js';
import type { Options } from './options.js';
import { type SlotGroup, slotOf } from './slot-groups.js';

/** Time within which a healthy source must lift a freeze and reply. */
const THAW_MS = 4500;
/** Longer than the timeout for requests between shards. */
const NO_ANSWER_MS = 5000;
/** TTL of a key that expires while the target is unreachable. */
const BRIEF_MS = 3000;
/** The source initially owns the slots of `{e}` and `{f}`. */
const MOVING = slotOf('e');
const RESTORED = '/restored';

export interface Scene extends Setting {
  readonly options: Options;
  readonly rng: Rng;
  readonly source: SlotGroup;
  readonly target: SlotGroup;
}

/** Returns what went wrong; empty if nothing did. */
export function playEpisodes(scene: Scene): Promise<string> {
  return failureOf(async () => {
    await moveAwayAndBack(scene);
    await restoreSource(scene);
  });
}

async function moveAwayAndBack(scene: Scene): Promise<void> {
  const { source, target, rng } = scene;
  const host = source.hosts[rng.below(source.hosts.length)]!;
  const at = (where: SimHost): Caller => new Caller(scene, where);
  const operator = at(host);
  const watcher = at(host);
  const cache = at(host);
  const waiter = at(host);
  const other = at(target.hosts[0]!);
  const subscriber = at(target.hosts[0]!);
  await operator.call('CONFIG SET notify-keyspace-events Ex');
  await subscriber.call('SUBSCRIBE __keyevent@0__:expired');
  await watcher.call('WATCH {e}absent');
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON', 'GET {e}absent']) await cache.call(line);
  await waiter.send('BLPOP {e}queue 0');
  await operator.call(`SET {e}brief x PX ${BRIEF_MS}`);
  await cutWhileFrozen(scene, host);
  await scene.runFor(BRIEF_MS, () => false);
  expect(!subscriber.hasHeard('{e}brief'), 'the target publishes the expiry of a key that it does not own');
  expect(waiter.heard.length === 0, `a blocked client is unblocked too early: ${waiter.heard}`);
  scene.net.heal();
  await settle(scene, target);
  await until(scene, 'a blocked client is not redirected', () => waiter.hasHeard('-MOVED'));
  await scene.runFor(THAW_MS, () => cache.hasHeard('invalidate'));
  const isTold = cache.hasHeard('invalidate');
  await other.send(`GROUPS MOVE ${MOVING} ${source.address}`);
  await cutAfterDecision(scene, target, source);
  await settle(scene, source);
  await watcher.call('MULTI');
  await watcher.call('SET {e}absent x');
  expect((await watcher.call('EXEC')) === '*-1\r\n', 'WATCH outlasts a change of owner');
  expect(isTold, 'a tracking client gets no invalidation after the migration');
}

/** Writes to the frozen slot wait, other writes succeed, and the source lifts the freeze itself. */
async function cutWhileFrozen(scene: Scene, host: SimHost): Promise<void> {
  const { source, target, net } = scene;
  const held = new Caller(scene, host);
  const free = new Caller(scene, host);
  for (const caller of [held, free]) await caller.call('PING');
  await new Caller(scene, host).send(`GROUPS MOVE ${MOVING} ${target.address}`);
  await until(scene, 'no freeze', () => source.best!.machine.slots.isFrozen(MOVING));
  cut(net, source.hosts, target.hosts);
  const { slots } = host.active!.parts!.machine;
  await until(scene, 'a member misses the freeze', () => slots.isFrozen(MOVING));
  await held.send('SET {e}held x');
  expect((await free.call('SET {f}free x')) === OK, 'a write to another slot fails');
  await free.send("EVAL redis.call('INCR',KEYS[1]);redis.call('INCR','{e}undeclared') 1 {f}count");
  await until(scene, 'no reply to a script', () => free.heard.length > 0);
  expect(/^:|migrating slot/.test(free.heard[0]!), `a script that has written gets ${free.heard}`);
  await scene.runFor(THAW_MS, () => held.heard.length > 0);
  expect(held.hasHeard(OK), `a write during the freeze gets ${held.heard[0] ?? 'no reply'}`);
}

/** The new owner waits for the decision however long it takes, and hears it from any member. */
async function cutAfterDecision(scene: Scene, from: SlotGroup, to: SlotGroup): Promise<void> {
  const { net } = scene;
  await until(scene, 'no decision', () => !from.best!.machine.slots.owns(MOVING));
  cut(net, from.hosts, to.hosts);
  await scene.runFor(NO_ANSWER_MS, () => false);
  net.heal();
  if (from.hosts.length > 1) cut(net, [from.leader ?? from.hosts[0]!], to.hosts);
  await until(scene, 'a decision does not arrive', () => to.best!.machine.slots.owns(MOVING));
  net.heal();
}

function settle(scene: Scene, owner: SlotGroup): Promise<void> {
  const { source, target } = scene;
  return until(scene, 'a migration without faults does not finish', () => {
    return owner.best!.machine.slots.owns(MOVING) && source.isSettled && target.isSettled;
  });
}

/** Permanently loses the source shard and restores it from a backup that predates a migration. */
async function restoreSource(scene: Scene): Promise<void> {
  const { source, target, options } = scene;
  const host = source.hosts[0]!;
  const process = host.process!;
  const silent = { warn: () => {}, error: () => {} };
  let outcome: unknown = null;
  // A snapshot would replace the files that are read.
  await scene.runFor(options.snapshotMinMs + THAW_MS, () => false);
  scene.events.schedule(1, process, () => {
    void restoreBackup({
      from: DATA_DIRECTORY,
      dataDir: RESTORED,
      nodeId: host.id,
      env: () => undefined,
      moment: null,
      platform: host.platformOf(process),
      commands: allCommands,
      skipEntry: [],
      logger: silent,
    })
      .catch((error: unknown) => error)
      .then((result) => {
        outcome = result;
      });
  });
  await until(scene, 'a restore does not end', () => outcome !== null);
  expect(!(outcome instanceof Error), `a restore fails: ${outcome}`);
  await new Caller(scene, host).call(`GROUPS MOVE ${MOVING} ${target.address}`);
  await settle(scene, target);
  for (const each of source.hosts) each.crash(false);
  host.reconfigure(configOf(host, [], options, RESTORED));
  host.start();
  await until(scene, 'a restored group does not start', () => host.process?.ready === true);
  const owns = (slot: number): boolean => host.active!.parts!.machine.slots.owns(slot);
  expect(!owns(MOVING), `slot ${MOVING} has two owners after a restore`);
  const operator = new Caller(scene, host);
  const claimed = await operator.call(`GROUPS CLAIM AUTH ${PASSWORDS[0]}`);
  expect(owns(slotOf('f')) && !owns(MOVING), `a claim takes other slots: ${claimed}`);
  expect((await operator.call('GET {f}free')) === '$1\r\nx\r\n', 'a restored key is lost');
}
