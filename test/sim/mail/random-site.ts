// Draws the configuration of a random run. Each choice is an example of the manual, and a seed
// combines them freely, as users do.

import type { Chance } from './chance.js';
import { LateReports } from './late-reports.js';
import { LISTS, REPORTER_ADDRESS, type SettingSections, SMARTHOST, WEBHOOK } from './settings.js';
import type { MailWorld, WorldOptions } from './world.js';

export interface Site {
  readonly options: WorldOptions;
  /** The domain of the envelope senders. */
  readonly domain: string;
  /** `next_hop.host` delivers by MX records, or has the mailboxes of the senders. */
  readonly nextHop: 'none' | 'smarthost' | 'mailbox server';
}

export const DOMAINS = ['p1.test', 'p2.test', 'p3.test', 'p4.test'];
export const TEAM_ALIAS = 'team@p3.test';
/** Only routes lead here. By its MX records, it would be a second destination with its own limit. */
const MAILBOXES = 'mailboxes.test';
const RETRY_SCHEDULES = ['3s,6s,10s,...', '3s,6s,10s,...', '4s,...', '1s,15s,...', '4s,8s,15s,20s'];

/** `queue` has the settings that the story needs. */
export function randomSite(chance: Chance, queue: SettingSections[string]): Site {
  const some = <T>(probability: number, ...items: T[]): T[] =>
    items.filter(() => chance.of(probability));
  const domain = chance.pick(['app.test', 'bounces.app.test']);
  const nextHop = chance.pick([
    'none',
    'none',
    'none',
    'smarthost',
    'smarthost',
    'mailbox server',
  ] as const);
  const returnDomains = some(0.45, chance.pick([domain, domain.replace('bounces', '')]));
  const hasWebhook = chance.of(returnDomains.length > 0 ? 0.7 : 0.25);
  const relayDomains = some(0.6, chance.pick(['app.test', domain]));
  const concurrency = chance.pick([2, 20]);
  const settings = {
    ...(chance.of(0.25) && LISTS),
    ...(hasWebhook && WEBHOOK),
    smtp: { allow: [REPORTER_ADDRESS], relay_domains: relayDomains },
    recipients: {
      // Verification has connections of its own, which a receiver cannot tell from deliveries.
      verify: concurrency === 2 ? 'never' : undefined,
      list: relayDomains.length > 0 ? some(0.25, `news@${domain}`) : [],
    },
    bounces: {
      return_domains: returnDomains,
      webhook_senders: hasWebhook ? some(0.7, `shop@${domain}`) : [],
    },
    next_hop: {
      limits: some(0.5, { mx: '.test', recipients_per_message: 2 }),
      routes: some(
        0.3,
        `app.test:mx1.${MAILBOXES}`,
        `.app.test:mx1.${MAILBOXES}`,
        'p4.test:mx1.p4.test',
      ),
    },
    queue: {
      destination_concurrency: concurrency,
      retry_schedule: chance.pick(RETRY_SCHEDULES),
      ...queue,
    },
  };
  const aliases = some<[string, string[]]>(
    0.25,
    [TEAM_ALIAS, ['user1@p2.test', 'full7@p3.test', 'user7@p4.test']],
    [`news@${domain}`, ['editor@p3.test']],
  );
  const options = {
    settings,
    aliases: new Map(aliases),
    hasSmarthost: nextHop !== 'none',
    isBehindNat: chance.of(0.3),
  };
  return { options, domain, nextHop };
}

/** Creates the servers around the site. The result is null without a return domain. */
export function buildSite(
  world: MailWorld,
  { options, domain, nextHop }: Site,
): LateReports | null {
  const { chance, loop } = world;
  loop.note(
    'site',
    JSON.stringify({ nextHop, aliases: [...options.aliases!], ...options.settings }),
  );
  for (const name of DOMAINS) world.provider(name, chance.pick([[10], [10, 10], [10, 20]]));
  world.provider(MAILBOXES);
  const exchanger = world.provider(domain);
  if (world.node(1).files.config.returnDomains.length === 0) return null;
  const reports = new LateReports(world);
  // The MX host of the return domain is a gateway in front of the nodes.
  reports.routeBack(exchanger);
  if (nextHop === 'smarthost') reports.routeBack(world.provider(SMARTHOST));
  return reports;
}
