// Generates the tables, messages and next-hop replies of one differential run from a seed. It
// avoids the deliberate differences in docs/migrate/postfix.md.

import { Rng } from '../../../src/store/base/rng.js';
import type { MessageOptions } from '../../e2e/smtp/client.js';
import type { Script } from '../../e2e/smtp/provider.js';

export interface RelayScenario {
  /** The texts of a `sender_canonical` and a `virtual` table. */
  readonly senders: string;
  readonly aliases: string;
  readonly catchAll: string | null;
  readonly redirect: string | null;
  readonly messages: readonly Required<MessageOptions>[];
  /** Each relay gets its own next hop, with the same replies. */
  readonly nextHop: () => Script;
}

export const DEFAULT_DOMAIN = 'corp.test';
export const PRIVATE_DOMAINS = [DEFAULT_DOMAIN, 'host.test', 'pod.test'];
export const BODY_MARK = 'the-text-of-the-message';
const MESSAGES = 60;
const RECIPIENTS_MAX = 50;
const MAILBOXES = ['ann', 'bob', 'gone', 'full', 'grey'].flatMap((name) => [
  `${name}@a.test`,
  `${name}@b.test`,
]);
const PUBLIC_SENDERS = ['ops', 'shop', 'quota', 'gone'].map((name) => `${name}@public.test`);
const PRIVATE_SENDERS = ['root', 'www', 'cron@host.test', 'app@host.test', 'app@pod.test'];
/** An alias lists only later ones, so that there is no loop. */
const ALIASES = ['ops@public.test', 'all@corp.test', 'root', 'team@a.test', 'dev@b.test'];

export function relayScenario(seed: number): RelayScenario {
  const rng = new Rng(seed);
  const pick = <T>(items: readonly T[]): T => items[rng.below(items.length)]!;
  const several = (items: readonly string[]): string[] => [
    ...new Set(Array.from({ length: 1 + rng.below(3) }, () => pick(items))),
  ];
  const most = (lines: readonly string[]): string =>
    lines.filter(() => rng.below(4) > 0).join('\n');
  const varied = (address: string): string =>
    address && pick([address, address, address.toUpperCase(), address.replace(/@|$/, '+tag$&')]);
  const senders = most([
    ...PRIVATE_SENDERS.slice(0, 3).map((sender) => `${sender} ${pick(PUBLIC_SENDERS)}`),
    `@host.test ${pick(['@public.test', ...PUBLIC_SENDERS])}`,
  ]);
  const aliases = most([
    ...ALIASES.map((alias, at) => {
      const targets = several([...ALIASES.slice(at), ...several(MAILBOXES)]);
      return `${alias} ${targets.join(pick([', ', ',\n  ']))}`;
    }),
    `@old.test ${pick(['@a.test', 'bob@b.test', 'inbox@old.test'])}`,
  ]);
  const messages = Array.from({ length: MESSAGES }, (_, number) => {
    const from = varied(pick(['', ...PUBLIC_SENDERS, ...PRIVATE_SENDERS]));
    const crowd = Array.from({ length: rng.below(15) === 0 ? 70 : 0 }, (_, n) => `r${n}@a.test`);
    const to = several([...MAILBOXES, ...ALIASES, 'team@old.test', 'ann@old.test']).map(varied);
    const fields = from === '' ? [] : several(['From', 'Sender', 'Reply-To']);
    const header = fields.map((name) => `${name}: Some One <${from}>\r\n`).join('');
    const text = `${BODY_MARK}\r\n`.repeat(pick([1, 1, 1_000, 3_000]));
    return {
      from,
      to: [...to, ...crowd],
      body: `${header}Subject: message-${number}\r\n\r\n${text}`,
    };
  });
  const quotaVerb = pick(['MAIL', 'RCPT', 'DATA', '.']);
  return {
    senders: `${senders}\n@public.test @public.test\n`,
    aliases: `${aliases}\n`,
    catchAll: seed % 3 === 0 ? 'relay@public.test' : null,
    redirect: seed % 5 === 0 ? 'qa@a.test' : null,
    messages,
    nextHop: () => nextHopScript(quotaVerb),
  };
}

function nextHopScript(quotaVerb: string): Script {
  const greylisted = new Map<string, number>();
  return (verb, { commands }, line) => {
    const [mail = '', ...rest] = commands.slice(
      commands.findLastIndex((each) => each.startsWith('MAIL')),
    );
    if (verb === quotaVerb && /<quota/i.test(mail)) return '550 5.4.5 Daily sending quota exceeded';
    const recipients = rest.filter((each) => each.startsWith('RCPT')).length;
    if (verb === '.' && recipients > RECIPIENTS_MAX) return '554 5.5.3 Too many recipients';
    if (verb !== 'RCPT') return undefined;
    if (/<gone/i.test(line)) return '550 5.1.1 No such user';
    if (/<full/i.test(line)) return '550 5.2.2 Mailbox is full';
    if (!/<grey/i.test(line)) return undefined;
    const tries = greylisted.get(line) ?? 0;
    greylisted.set(line, tries + 1);
    return tries < 2 ? '450 4.2.0 Greylisted' : undefined;
  };
}
