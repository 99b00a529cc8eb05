// The real server over a fake group, with or without a port.

import { tcp } from '../../../../src/platform/network/net.js';
import { systemProcess } from '../../../../src/platform/process.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { Catalogue } from '../../../../src/store/commands/catalogue.js';
import { dataRows } from '../../../../src/store/commands/registry.js';
import type { LuaInterpreter } from '../../../../src/store/lua/lua-vm.js';
import { followUsers } from '../../../../src/store/server/acl/user-connections.js';
import type { BlockedClients } from '../../../../src/store/server/blocking/blocked-clients.js';
import type { ServerCommand } from '../../../../src/store/server/command.js';
import { allCommands, serverRows } from '../../../../src/store/server/commands/registry.js';
import { followSharedSettings } from '../../../../src/store/server/configuration/shared-settings.js';
import { listen } from '../../../../src/store/server/connection/io/listener.js';
import type { UnsentPops } from '../../../../src/store/server/connection/pops/unsent-pops.js';
import { RespServer } from '../../../../src/store/server/connection/resp-server.js';
import { Instruments } from '../../../../src/store/server/monitoring/instruments.js';
import type { ActionListener } from '../../../../src/store/server/server.js';
import type { Settings } from '../../../../src/store/server/settings/settings.js';
import { settingsOf } from '../../../harness/settings.js';
import { FakeGroup } from '../../../unit/store/server/fake-group.js';

export interface TestServer {
  readonly group: FakeGroup;
  readonly server: RespServer;
  readonly blocked: BlockedClients;
  readonly unsentPops: UnsentPops;
  readonly settings: Settings;
  readonly port: number;
  readonly warnings: string[];
  readonly actionListeners: ActionListener[];
  close(): Promise<void>;
}

/** A server over a fake group, without a port. */
export function makeServer(
  extra: readonly ServerCommand[] = [],
  clock = systemClock,
  lua: LuaInterpreter | null = null,
  flags: readonly string[] = [],
): Omit<TestServer, 'port' | 'close'> {
  const group = new FakeGroup(true, lua);
  const settings = settingsOf(...flags);
  const warnings: string[] = [];
  const identity = {
    version: '0',
    runId: '0'.repeat(40),
    replicationId: '0'.repeat(40),
    configFile: '',
  };
  const actionListeners: ActionListener[] = [];
  const absence = { msSinceEnd: () => Infinity, msSinceUnnoticedEnds: () => Infinity };
  const server = new RespServer({
    clock,
    group,
    settings,
    instruments: new Instruments(settings, systemProcess, identity),
    commands:
      extra.length === 0 ? allCommands : new Catalogue([...dataRows, ...serverRows, ...extra]),
    seed: 1,
    shutdown: () => {},
    warn: (message) => warnings.push(message),
    features: { absence, awaitWrites: async () => {}, fairnessSeed: 1 },
    onAction: (...action) => {
      for (const listener of actionListeners) listener(...action);
    },
  });
  const { blocked, unsentPops } = server.features!;
  followUsers(server);
  group.onBatch = () => {
    blocked.serve();
    server.flushOutputs();
    unsentPops.endTurn();
  };
  followSharedSettings(server);
  return { group, server, blocked, unsentPops, settings, warnings, actionListeners };
}

/** A server over a fake group, on a free loopback port. */
export async function startServer(
  extra: readonly ServerCommand[] = [],
  lua: LuaInterpreter | null = null,
): Promise<TestServer> {
  const fixture = makeServer(extra, systemClock, lua);
  const { server } = fixture;
  const listener = await listen(tcp, server, { host: '127.0.0.1', port: 0 });
  const close = async (): Promise<void> => {
    for (const client of [...server.clients.values()]) client.close('now');
    server.close();
    await listener.close();
  };
  return { ...fixture, port: listener.port, close };
}
