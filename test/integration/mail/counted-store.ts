// A real store that counts what a test reads from it and writes to it.

import { onTestFinished } from 'vitest';
import type { JobStore } from '../../../src/client/jobs/store.js';
import { SERVERS } from '../client/jobs/test-store.js';

export interface Traffic {
  /** The names of the commands. */
  readonly commands: string[];
  /** The size of all arguments and replies. */
  bytes: number;
}

export async function countedStore() {
  const server = await SERVERS[0]![1]();
  onTestFinished(() => server.close());
  let traffic: Traffic = { commands: [], bytes: 0 };
  const count = async (name: string, args: readonly unknown[], call: Promise<unknown>) => {
    const reply = await call;
    traffic.commands.push(name);
    traffic.bytes += JSON.stringify([args, reply]).length;
    return reply;
  };
  const real = server.store;
  const store: JobStore = {
    command: (name, ...args) => count(name, args, real.command(name, ...args)),
    script: (script, keys, args) => count(script.name, args, real.script(script, keys, args)),
    bytes: (key) => real.bytes(key),
    openWaiter: () => real.openWaiter(),
  };
  return {
    store,
    setTime: (ms: number) => real.setTime(ms),
    async trafficOf(work: () => Promise<unknown>): Promise<Traffic> {
      const own = { commands: [], bytes: 0 };
      traffic = own;
      await work();
      traffic = { commands: [], bytes: 0 };
      return own;
    },
  };
}
