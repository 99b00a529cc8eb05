// Generated from the command table: a feed reports every write, and no write damages its stream.

import { expect, it } from 'vitest';
import { Rng } from '../../../../../src/store/base/rng.js';
import { keysOf } from '../../../../../src/store/commands/key-specifications.js';
import { eventsOfClasses } from '../../../../../src/store/keyspace/events.js';
import { fixtureFor, randomCall, WRITE_COMMANDS } from '../../../../harness/every-write.js';
import { entryFields, FeedReader, watchedKeys } from '../../../../harness/feed-reader.js';
import { sampleOf } from '../../../../harness/scale.js';
import { entriesOf, eventsOf, machineWith, run } from './feed-machine.js';

const CREATE = 'FEED CREATE events PREFIX { VALUES 16kb';
const NOTIFIED = eventsOfClasses('A');
const KEYED = WRITE_COMMANDS.filter(({ keys }) => keys.length > 0);
const KEYLESS = WRITE_COMMANDS.filter(({ keys }) => keys.length === 0);

it.each(sampleOf(KEYED))('a reader rebuilds the keys after $name', (command) => {
  const lone = machineWith(CREATE);
  const { keyspace } = lone.machine;
  const notifications: string[] = [];
  keyspace.addListener({
    keyChanged: (db, key, event) => {
      if (db === 0 && key !== 'events' && NOTIFIED.has(event))
        notifications.push(`${event} ${key}`);
    },
    databaseChanged: () => {},
  });
  const rng = new Rng(1);
  let changes = 0;
  for (let call = 0; call < 40; call++) {
    lone.pipeline(fixtureFor(command, `call-${call}`));
    const before = keyspace.dirty;
    lone.write(...randomCall(command, `call-${call}`, rng));
    changes += keyspace.dirty - before;
  }
  expect(changes, 'a generated call changes the data').toBeGreaterThan(0);

  const entries = entriesOf(lone, 'events');
  const reader = new FeedReader();
  reader.apply(entries);
  expect(reader.keys).toEqual(watchedKeys(keyspace.database(0), '{'));
  // PFDEBUG changes a string without a notification.
  if (command.name === 'pfdebug') return;
  expect(entries.map(entryFields).map(({ event, key }) => `${event} ${key}`)).toEqual(
    notifications,
  );
});

it.each(KEYLESS)('$name tells readers to reload', (command) => {
  const lone = machineWith(CREATE, 'SET {a} 1');
  const rng = new Rng(1);
  for (let call = 0; call < 20; call++) lone.write(...randomCall(command, 'a', rng));
  expect(eventsOf(lone).at(-1)).toMatch(/^\d+ (?:flushdb|swapdb)$/);
});

it.each(sampleOf(KEYED.filter(({ name }) => name !== 'xtrim')))(
  '$name leaves the stream intact',
  (command) => {
    const lone = machineWith();
    // Gives the first event the id that generated calls use.
    lone.time = lone.machine.time = 1;
    run(lone, 'FEED CREATE events PREFIX k');
    run(lone, 'SET k 1');
    run(lone, 'XGROUP CREATE events workers 0');
    run(lone, 'XREADGROUP GROUP workers 0 STREAMS events >');
    const rng = new Rng(1);
    for (let call = 0; call < 15; call++) {
      lone.pipeline(fixtureFor(command, `call-${call}`));
      const args = randomCall(command, `call-${call}`, rng);
      for (const { at } of keysOf(command.keys, args)) lone.write(...args.with(at, 'events'));
    }
    run(lone, 'DEL k');
    expect(eventsOf(lone)).toEqual(['1 set k string', '2 del k string']);
    expect(entriesOf(lone, 'events').map(([id]) => id)).toEqual(['1-0', '1-1']);
    expect(run(lone, 'TTL events')).toBe(-1);
  },
);
