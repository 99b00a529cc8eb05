// What the profiles `pops` and `pop-rules` share: a shard of three members with `reliable_pops`,
// and a second shard to which its slots can migrate.

import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { ListValue } from '../../../src/store/keyspace/list.js';
import { Machine } from '../../../src/store/machine/machine.js';
import { loadDirectoryData } from '../../../src/store/offline/directory-data.js';
import { restoreBackup } from '../../../src/store/offline/restore.js';
import type { Platform } from '../../../src/store/platform/platform.js';
import { allCommands } from '../../../src/store/server/commands/registry.js';
import { findBackup } from '../../../src/store/storage/backup.js';
import { BaseRun } from './base-run.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  isServing,
  partitionHosts,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { configOf, DATA_DIRECTORY, nodeAddresses, PASSWORDS } from './node-config.js';
import { SlotGroup } from './slot-groups.js';
import { setMigrationListener } from './slot-handover.js';

const RESTORE_DIRECTORY = '/restored';

export abstract class PopClusterRun extends BaseRun {
  protected readonly main = this.#makeShard('10.0.0', 3);
  protected readonly second = this.#makeShard('10.2.0', 1);
  protected readonly context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };

  /** Runs once the setting is on and the shards have joined. */
  protected abstract playPops(): Promise<void>;

  protected async play(): Promise<void> {
    this.#watchMigrations();
    const failure = await failureOf(async () => {
      for (const host of [...this.main.hosts, ...this.second.hosts]) host.start();
      await this.recover();
      await this.call('CONFIG SET reliable-pops yes');
      await this.call(`GROUPS ADD ${this.second.address} AUTH ${PASSWORDS[0]}`);
      // Each member sends its first settlement.
      await this.sleep(1000);
      await this.playPops();
    });
    if (failure !== '') this.fail(failure);
  }

  #makeShard(network: string, size: number): SlotGroup {
    const hosts = nodeAddresses(network, size).map((place, _, places) => {
      const host = this.makeHost(place, `${place.id} of ${network}`);
      host.reconfigure(configOf(place, places, this.options));
      return host;
    });
    return new SlotGroup(hosts);
  }

  #watchMigrations(): void {
    setMigrationListener({
      onMessage: () => {},
      faultOf: () => null,
      beforeFreeze: () => {},
      beforeDecision: ({ slots, server }) => {
        const pops = server.group.machine.keptPops.all();
        const left = pops.find(({ source }) => slots.isFrozen(keySlot(source.key)));
        if (left !== undefined) this.fail(`a migration leaves a pop of ${left.source.key} behind`);
      },
      afterDecision: () => this.count('migration with reliable pops'),
      fail: (what) => this.fail(what),
    });
  }

  protected get leader(): SimHost {
    return this.main.leader!;
  }

  protected get follower(): SimHost {
    return this.pick(...this.main.hosts.filter((host) => host !== this.leader));
  }

  /** The most recent state of the main shard. */
  protected get machine(): Machine {
    return this.main.mostCurrent!.machine;
  }

  protected async connect(host: SimHost): Promise<ScriptedClient> {
    const client = new ScriptedClient(this.context, host);
    await client.call('PING');
    return client;
  }

  protected async call(line: string, host = this.leader): Promise<string> {
    const client = new ScriptedClient(this.context, host);
    const reply = await client.call(line);
    client.close();
    return reply;
  }

  protected isolate(victim: SimHost): void {
    const others = this.main.hosts.filter((host) => host !== victim);
    partitionHosts(this.net, [victim], others);
  }

  /** Heals the network, and waits until all members serve. */
  protected async recover(): Promise<void> {
    this.net.heal();
    const serves = ({ hosts, leader }: SlotGroup): boolean =>
      hosts.every((host) => isServing(host) && host.active!.components!.core.leader === leader?.id);
    await this.until('the members do not serve', () => serves(this.main) && serves(this.second));
  }

  /** Restores the leader's files, and returns the restored list. The shard must be idle. */
  protected async restore(key: string): Promise<readonly string[]> {
    const host = this.leader;
    const process = host.process!;
    let outcome = null as unknown;
    this.events.schedule(1, process, () => {
      void restoredMachine(host.platformOf(process))
        .catch((error: unknown) => error)
        .then((result) => {
          outcome = result;
        });
    });
    await this.until('a restore does not end', () => outcome !== null);
    expect(outcome instanceof Machine, `a restore fails: ${outcome}`);
    return elementsOf(outcome as Machine, key);
  }

  protected until(failureMessage: string, done: () => boolean): Promise<void> {
    return until(this.context, failureMessage, done);
  }

  protected async within(ms: number, failureMessage: string, done: () => boolean): Promise<void> {
    await this.runFor(ms, done);
    expect(done(), failureMessage);
  }

  protected sleep(ms: number): Promise<void> {
    return this.runFor(ms, () => false);
  }
}

export function elementsOf({ keyspace, time }: Machine, key: string): readonly string[] {
  const list = keyspace.database(0).peek(key, time);
  return list instanceof ListValue ? list.slice(0, list.length) : [];
}

async function restoredMachine(platform: Platform): Promise<Machine> {
  const options = { platform, skipEntry: [], logger: { warn: () => {}, error: () => {} } };
  await restoreBackup({
    ...options,
    from: DATA_DIRECTORY,
    dataDir: RESTORE_DIRECTORY,
    nodeId: 'restored',
    env: () => undefined,
    moment: null,
    commands: allCommands,
  });
  const machine = new Machine({ node: '', incarnation: 0 }, null, allCommands);
  const data = await findBackup(platform.disk, RESTORE_DIRECTORY);
  if ('directory' in data) await loadDirectoryData(options, data, machine);
  return machine;
}
