// Scripted episodes that follow the faults in some `slots` runs, because random faults rarely
// produce them: a partition just before or after a migration decision, and a shard restore.

import type { Rng } from '../../../src/store/base/rng.js';
import { restoreBackup } from '../../../src/store/offline/restore.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  OK,
  partitionHosts,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { configOf, DATA_DIRECTORY, PASSWORDS } from './node-config.js';
import type { Options } from './options.js';
import { type SlotGroup, slotOf } from './slot-groups.js';

/** Time within which a healthy source must lift a freeze and reply. */
const UNFREEZE_MS = 4500;
/** Longer than the timeout for requests between shards. */
const NO_ANSWER_MS = 5000;
/** TTL of a key that expires while the target is unreachable. */
const SHORT_TTL_MS = 3000;
/** The source initially owns the slots of `{e}` and `{f}`. */
const MIGRATING_SLOT = slotOf('e');
const RESTORE_DIRECTORY = '/restored';

export interface MigrationContext extends EpisodeContext {
  readonly options: Options;
  readonly rng: Rng;
  readonly source: SlotGroup;
  readonly target: SlotGroup;
}

/** Returns what went wrong; empty if nothing did. */
export function playEpisodes(context: MigrationContext): Promise<string> {
  return failureOf(async () => {
    await moveAwayAndBack(context);
    await restoreSource(context);
  });
}

async function moveAwayAndBack(context: MigrationContext): Promise<void> {
  const { source, target, rng } = context;
  const host = source.hosts[rng.below(source.hosts.length)]!;
  const connectTo = (where: SimHost): ScriptedClient => new ScriptedClient(context, where);
  const operator = connectTo(host);
  const watcher = connectTo(host);
  const cache = connectTo(host);
  const waiter = connectTo(host);
  const other = connectTo(target.hosts[0]!);
  const subscriber = connectTo(target.hosts[0]!);
  await operator.call('CONFIG SET notify-keyspace-events Ex');
  await subscriber.call('SUBSCRIBE __keyevent@0__:expired');
  await watcher.call('WATCH {e}absent');
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON', 'GET {e}absent']) await cache.call(line);
  await waiter.send('BLPOP {e}queue 0');
  await operator.call(`SET {e}brief x PX ${SHORT_TTL_MS}`);
  await cutWhileFrozen(context, host);
  await context.runFor(SHORT_TTL_MS, () => false);
  expect(
    !subscriber.hasReceived('{e}brief'),
    'the target publishes the expiry of a key that it does not own',
  );
  expect(
    waiter.received.length === 0,
    `a blocked client is unblocked too early: ${waiter.received}`,
  );
  context.net.heal();
  await settle(context, target);
  await until(context, 'a blocked client is not redirected', () => waiter.hasReceived('-MOVED'));
  await context.runFor(UNFREEZE_MS, () => cache.hasReceived('invalidate'));
  const wasInvalidated = cache.hasReceived('invalidate');
  await other.send(`GROUPS MOVE ${MIGRATING_SLOT} ${source.address}`);
  await cutAfterDecision(context, target, source);
  await settle(context, source);
  await watcher.call('MULTI');
  await watcher.call('SET {e}absent x');
  expect((await watcher.call('EXEC')) === '*-1\r\n', 'WATCH outlasts a change of owner');
  expect(wasInvalidated, 'a tracking client gets no invalidation after the migration');
}

/** Writes to the frozen slot wait, other writes succeed, and the source lifts the freeze itself. */
async function cutWhileFrozen(context: MigrationContext, host: SimHost): Promise<void> {
  const { source, target, net } = context;
  const held = new ScriptedClient(context, host);
  const free = new ScriptedClient(context, host);
  for (const caller of [held, free]) await caller.call('PING');
  await new ScriptedClient(context, host).send(`GROUPS MOVE ${MIGRATING_SLOT} ${target.address}`);
  await until(context, 'no freeze', () =>
    source.mostCurrent!.machine.slots.isFrozen(MIGRATING_SLOT),
  );
  partitionHosts(net, source.hosts, target.hosts);
  const { slots } = host.active!.components!.machine;
  await until(context, 'a member misses the freeze', () => slots.isFrozen(MIGRATING_SLOT));
  await held.send('SET {e}held x');
  expect((await free.call('SET {f}free x')) === OK, 'a write to another slot fails');
  await free.send("EVAL redis.call('INCR',KEYS[1]);redis.call('INCR','{e}undeclared') 1 {f}count");
  await until(context, 'no reply to a script', () => free.received.length > 0);
  expect(
    /^:|migrating slot/.test(free.received[0]!),
    `a script that has written gets ${free.received}`,
  );
  await context.runFor(UNFREEZE_MS, () => held.received.length > 0);
  expect(held.hasReceived(OK), `a write during the freeze gets ${held.received[0] ?? 'no reply'}`);
}

/** The new owner waits for the decision however long it takes, and hears it from any member. */
async function cutAfterDecision(
  context: MigrationContext,
  from: SlotGroup,
  to: SlotGroup,
): Promise<void> {
  const { net } = context;
  await until(context, 'no decision', () => !from.mostCurrent!.machine.slots.owns(MIGRATING_SLOT));
  partitionHosts(net, from.hosts, to.hosts);
  await context.runFor(NO_ANSWER_MS, () => false);
  net.heal();
  if (from.hosts.length > 1) partitionHosts(net, [from.leader ?? from.hosts[0]!], to.hosts);
  await until(context, 'a decision does not arrive', () =>
    to.mostCurrent!.machine.slots.owns(MIGRATING_SLOT),
  );
  net.heal();
}

function settle(context: MigrationContext, owner: SlotGroup): Promise<void> {
  const { source, target } = context;
  return until(context, 'a migration without faults does not finish', () => {
    return (
      owner.mostCurrent!.machine.slots.owns(MIGRATING_SLOT) && source.isSettled && target.isSettled
    );
  });
}

/** Permanently loses the source shard and restores it from a backup that predates a migration. */
async function restoreSource(context: MigrationContext): Promise<void> {
  const { source, target, options } = context;
  const host = source.hosts[0]!;
  const process = host.process!;
  const silent = { warn: () => {}, error: () => {} };
  let outcome: unknown = null;
  // A snapshot would replace the files that are read.
  await context.runFor(options.snapshotMinMs + UNFREEZE_MS, () => false);
  context.events.schedule(1, process, () => {
    void restoreBackup({
      from: DATA_DIRECTORY,
      dataDir: RESTORE_DIRECTORY,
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
  await until(context, 'a restore does not end', () => outcome !== null);
  expect(!(outcome instanceof Error), `a restore fails: ${outcome}`);
  await new ScriptedClient(context, host).call(`GROUPS MOVE ${MIGRATING_SLOT} ${target.address}`);
  await settle(context, target);
  for (const each of source.hosts) each.crash(false);
  host.reconfigure(configOf(host, [], options, RESTORE_DIRECTORY));
  host.start();
  await until(context, 'a restored group does not start', () => host.process?.ready === true);
  const owns = (slot: number): boolean => host.active!.components!.machine.slots.owns(slot);
  expect(!owns(MIGRATING_SLOT), `slot ${MIGRATING_SLOT} has two owners after a restore`);
  const operator = new ScriptedClient(context, host);
  const claimed = await operator.call(`GROUPS CLAIM AUTH ${PASSWORDS[0]}`);
  expect(owns(slotOf('f')) && !owns(MIGRATING_SLOT), `a claim takes other slots: ${claimed}`);
  expect((await operator.call('GET {f}free')) === '$1\r\nx\r\n', 'a restored key is lost');
}
