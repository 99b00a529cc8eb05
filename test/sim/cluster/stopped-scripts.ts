// The run of the profile `stops`. Under the faults of `slots`, scripts run random writes of every
// type and are stopped after a drawn number of them. Each member's state must be the same after
// such a script as before it. The clients of `slots` check that their data knows of no such script,
// and a digest mismatch at any snapshot fails the run. An operator also changes the key rules of
// the scripts' keys, at any shard, and all members must end up with the same rules.

import { hexadecimal } from '../../../src/store/base/sha1.js';
import { keyspaceDigest } from '../../../src/store/commands/digest.js';
import { work } from '../../../src/store/keyspace/work.js';
import type { Machine } from '../../../src/store/machine/machine.js';
import { randomCall } from '../../harness/every-write.js';
import { randomDeclaration } from './declarations.js';
import { SETTLE_MS } from './episode.js';
import { type SimHost, SimProcess } from './host.js';
import { MovingSlotsRun } from './moving-slots.js';
import { KEYED_WRITES, SPARE_DATABASE } from './slot-clients.js';
import { TAGS } from './slot-groups.js';

/**
 * Runs the commands in ARGV, each after its length. The pattern then stops the script at once,
 * where exhausting a budget would take real seconds.
 */
const STOPPED_SCRIPT = `
local at = 1
while at <= #ARGV do
  redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + 1 + ARGV[at]
end
return ('a'):rep(600):find(('a?'):rep(600))`;

const CALLS_MAX = 12;
const KEYLESS_CALLS = [['FLUSHALL'], ['FLUSHDB'], ['PUBLISH', 'news', 'never sent']];

export class StoppedScriptsRun extends MovingSlotsRun {
  readonly #watched = new WeakSet<Machine>();

  constructor(seed: number, durationMs: number) {
    super(seed, durationMs, 'stops');
    const { afterEvent } = this.events;
    this.events.afterEvent = (actor) => {
      afterEvent(actor);
      if (actor instanceof SimProcess && actor.components !== null)
        this.#watch(actor.components.machine);
    };
  }

  protected override startOperators(): void {
    super.startOperators();
    this.repeat(150, () => this.#sendScript());
    const names = TAGS.flatMap((tag) => [`{${tag}}`, `{${tag}}stopped`]);
    this.repeat(1000, () =>
      this.ask(this.pick(...this.groups), randomDeclaration(this.rng, names)),
    );
  }

  protected override async conclude(clocksJump: boolean): Promise<void> {
    const hosts = this.groups.flatMap((group) => group.hosts);
    const rulesOf = ({ active }: SimHost): string =>
      JSON.stringify(active?.components?.machine.settings.keyRules.rules);
    const areEqual = (): boolean => new Set(hosts.map(rulesOf)).size === 1;
    await this.runFor(SETTLE_MS, areEqual);
    if (areEqual()) await super.conclude(clocksJump);
    else this.fail('the members have different key rules');
  }

  #sendScript(): void {
    const at = this.rng.below(TAGS.length);
    const owner = this.groups.find(({ owned }) => owned[at]);
    if (owner === undefined) return;
    const tag = TAGS[at]!;
    const draw = (): readonly string[] =>
      this.rng.below(20) === 0
        ? this.pick(...KEYLESS_CALLS)
        : randomCall(this.pick(...KEYED_WRITES), tag, this.rng);
    const db = this.pick(0, SPARE_DATABASE);
    const calls = Array.from({ length: 1 + this.rng.below(CALLS_MAX) }, draw);
    const args = calls.flatMap((call) => [String(call.length), ...call]);
    this.write(owner, ['EVAL', STOPPED_SCRIPT, '1', `{${tag}}stopped`, ...args], db);
  }

  #watch(machine: Machine): void {
    if (this.#watched.has(machine)) return;
    this.#watched.add(machine);
    let before: string | null = null;
    machine.on('slowCommand', (args) => {
      before = args[1] === STOPPED_SCRIPT ? stateOf(machine) : null;
    });
    machine.on('publish', (_channel, message) => {
      if (message === 'never sent') this.fail('a stopped script has published a message');
      return 0;
    });
    const { savepoint } = machine.keyspace;
    for (const end of ['commit', 'rollBack'] as const) {
      const original = savepoint[end].bind(savepoint);
      savepoint[end] = () => {
        original();
        if (before === null) return;
        this.count('fault stopped script');
        if (stateOf(machine) !== before) this.fail('a stopped script has changed the state');
        before = null;
      };
    }
  }
}

function stateOf({ keyspace, slots, feeds, appliedIndex }: Machine): string {
  const { units } = work;
  const digest = hexadecimal(keyspaceDigest(keyspace));
  work.units = units;
  const layouts = keyspace.databases.map(({ table }) => [
    Array.from(table.walk(), (slot) => [table.keyAt(slot), table.expireAt(slot)]),
    [...table.freeSlots],
  ]);
  const components = [keyspace.touches.dump(appliedIndex), slots.dump(), feeds.dump()];
  return JSON.stringify([digest, keyspace.totalBytes, layouts, components]);
}
