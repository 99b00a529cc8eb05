// Lists a node's Redis interface: commands, CONFIG parameters and INFO fields.

import type { Redis } from 'ioredis';
import { type ApiEntry, apiEntry } from './api-entry.js';

export async function redisEntries(client: Redis): Promise<ApiEntry[]> {
  return [
    ...((await client.call('COMMAND')) as unknown[][]).flatMap((row) => commandEntries(row)),
    ...(await configEntries(client)),
    ...infoEntries(await client.info('everything')),
  ];
}

/** A command and its subcommands. */
function commandEntries(row: readonly unknown[]): ApiEntry[] {
  const [name, arity, flags] = row as [string, number, string[]];
  const subcommands = (row[9] ?? []) as unknown[][];
  // These flags determine whether a command can be forwarded, cached or retried.
  const trackedFlags = ['readonly', 'write', 'blocking', 'pubsub'];
  const own = apiEntry(`command ${name.replace('|', ' ')}`, {
    // A negative arity is a minimum; a positive arity is exact.
    words: arity < 0 ? `${-arity}..` : String(arity),
    flags: flags.map(String).filter((flag) => trackedFlags.includes(flag)),
  });
  return [own, ...subcommands.flatMap(commandEntries)];
}

/** Parameters whose values depend on the test run, such as addresses and paths. */
const RUN_SPECIFIC = ['port', 'bind', 'dir', 'requirepass', 'maxmemory', 'logfile'];

async function configEntries(client: Redis): Promise<ApiEntry[]> {
  const pairs = (await client.call('CONFIG', 'GET', '*')) as string[];
  const names = pairs.filter((_, at) => at % 2 === 0);
  return Promise.all(
    names.map(async (name) => {
      const value = pairs[pairs.indexOf(name) + 1]!;
      const refusal = await client.call('CONFIG', 'SET', name, value).catch(String);
      const isSettable = !/immutable|protected/.test(String(refusal));
      return apiEntry(`config ${name}`, {
        value: RUN_SPECIFIC.includes(name) ? '' : value || "''",
        set: isSettable ? 'yes' : '',
      });
    }),
  );
}

function infoEntries(text: string): ApiEntry[] {
  const entries: ApiEntry[] = [];
  for (const section of text.split(/^# /m).slice(1)) {
    const [name = '', ...lines] = section.trim().split('\r\n');
    const fields = lines.map((line) => line.slice(0, line.indexOf(':')));
    // Normalize the per-command, per-error, per-database and per-member fields.
    const normalized = fields.map((field) =>
      field.replace(/^(cmdstat_|errorstat_|latency_percentiles_usec_|db).*/, '$1*'),
    );
    entries.push(...[...new Set(normalized)].map((field) => apiEntry(`info ${name} ${field}`, {})));
  }
  return entries;
}
