// `smtp forget-recipients`: clears the cache of recipient verification for all mail nodes.

import { Cluster } from 'ioredis';
import { escapeGlob } from '../../../base/text/glob.js';
import { pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { CliSession } from '../../../cli/frame/session.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { atEachShard } from '../../../cli/shards/each-shard.js';
import { domainOf, parseDomainEntry } from '../../address/domains.js';
import { mailKeys } from '../../keys.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';

export const FORGET_RECIPIENTS_SUBCOMMAND: Subcommand = {
  name: 'smtp forget-recipients',
  args: '[who]',
  help: 'clear the recipient verification cache: all of it, a domain or an address',
  options: [NAMESPACE],
  audit: ([who = 'all']) => `forget recipients ${who}`,
  run: forgetRecipients,
};

const SCAN_COUNT = 1_000;

async function forgetRecipients({ session, args: [who], given }: CliCall): Promise<Answer> {
  const isSelected = who === undefined ? () => true : addressMatcherFor(who);
  const prefix = mailKeys(mailKeyPrefix(given)).recipient('');
  return atEachShard(session, (shard) => clearShardCache(shard, prefix, isSelected), {
    needsAll: true,
  });
}

async function clearShardCache(
  session: CliSession,
  prefix: string,
  isSelected: (address: string) => boolean,
): Promise<Answer> {
  const store = await session.storeConnection();
  const pattern = `${escapeGlob(prefix)}*`;
  // In a Redis Cluster, each primary is scanned.
  const shards = await store.run('scan', async (client) =>
    client instanceof Cluster ? client.nodes('master') : [client],
  );
  let cleared = 0;
  for (const shard of shards) {
    let cursor = '0';
    do {
      const [next, keys] = await store.run('scan', () =>
        shard.scan(cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT),
      );
      const selected = keys.filter((key) => isSelected(key.slice(prefix.length)));
      const counts = await Promise.all(selected.map((key) => store.command('DEL', key)));
      cleared += counts.filter((count) => count === 1).length;
      cursor = next;
    } while (cursor !== '0');
  }
  return { lines: [`Cleared ${pluralize(cleared, 'cached result')}.`], data: { cleared } };
}

function addressMatcherFor(who: string): (address: string) => boolean {
  const at = who.lastIndexOf('@');
  const domain = parseDomainEntry(who.slice(at + 1));
  if (domain === null) throw new CliError(`"${who}" is neither an address nor a domain`);
  const start = at > 0 ? who.slice(0, at + 1).toLowerCase() : '';
  return (address) => address.startsWith(start) && domainOf(address) === domain;
}
