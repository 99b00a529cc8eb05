// Several logins share a cluster and a return domain, and one of them misbehaves. The others write
// to the same live mailboxes, and their mail must fare as if that login did not exist.

import { complaintText } from '../../harness/feedback-report.js';
import { LateReports } from './late-reports.js';
import { REPORT_SENDER, REPORT_TAG } from './ledger.js';
import type { Letter } from './sender.js';
import { FATE, USERS, WEBHOOK_SENDER } from './settings.js';
import { type MailWorld, ViolationError, type WorldOptions } from './world.js';

/** Undefined stands for mail without a login. */
type Login = string | undefined;
type Misdeed = (world: MailWorld, offender: Login) => Promise<void>;

export const LOGINS: readonly Login[] = [...USERS, undefined];
export const SHARED_SITE: WorldOptions = { settings: { ...FATE, queue: { max_size: '200kb' } } };

const PROVIDER = 'p1.test';
const MAILBOXES = ['ann', 'bob', 'cat'].map((name) => `${name}@${PROVIDER}`);
const STORY_SECONDS = 16;
/** Shorter than the first pause. */
const DELAY_MS_MAX = 5_000;

async function mailing(
  world: MailWorld,
  user: Login,
  count: number,
  letterOf: (at: number) => Partial<Letter>,
): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    world.submit({ ...letterOf(at), ...(user && { user }), tries: 1 });
    await world.loop.sleep(100);
  }
}

function throttledWith(reply: string): Misdeed {
  return (world, offender = '') => {
    const provider = world.provider(PROVIDER);
    const judge = provider.judgeContent.bind(provider);
    provider.judgeContent = (text) => {
      const sent = world.ledger.submissions.find(({ tag }) => text.includes(`ID: <${tag}@`));
      const isThrottled = sent?.user === offender && world.loop.now < world.healedAt;
      provider.reply = isThrottled ? reply : null;
      return isThrottled ? 'throttled' : judge(text);
    };
    return mailing(world, offender, 20, (at) => ({ to: [`reader${at}@${PROVIDER}`] }));
  };
}

export const MISDEEDS: Readonly<Record<string, Misdeed>> = {
  'is throttled for its domain': throttledWith('421 4.7.28 Your DKIM domain is rate limited'),
  'is throttled without a reason': throttledWith('421 4.7.0 Try again later'),
  'fills the queue': (world, offender) => {
    // With little mail at each destination, it fills the reserve for those too.
    const domainOf = (at: number): string => `down${at >> 1}.test`;
    for (let at = 0; at < 80; at += 2) world.provider(domainOf(at)).state = 'down';
    return mailing(world, offender, 80, (at) => ({ to: [`user@${domainOf(at)}`], bytes: 2_000 }));
  },
  'sends spam and uses an old list': (world, offender) =>
    mailing(world, offender, 12, (at) => ({
      to: [at % 2 === 0 ? `dead${at}@p2.test` : MAILBOXES[at % MAILBOXES.length]!],
      isSpam: true,
      // Its failures need no kept copy, which would take the room of its other mail.
      from: WEBHOOK_SENDER,
    })),
  'draws complaints': async (world, offender = '') => {
    const { ledger, loop } = world;
    await mailing(world, offender, MAILBOXES.length, (at) => ({ to: [MAILBOXES[at]!] }));
    await loop.sleep(2_000);
    const own = ledger.submissions.filter(({ user }) => user === offender).map(({ tag }) => tag);
    for (const { tag, from, to, text } of ledger.copies) {
      if (!own.includes(tag) || !MAILBOXES.includes(to)) continue;
      const report = complaintText(text, ['Feedback-Type: abuse']);
      ledger.objectors.add(to);
      ledger.count('complaint');
      const header = `Message-ID: <${REPORT_TAG}@${PROVIDER}>\r\n`;
      new LateReports(world).send(from, header + report, 0, REPORT_SENDER);
    }
  },
};

/** Needs a world with the options SHARED_SITE. */
export async function tellNeighbours(
  world: MailWorld,
  offender: Login,
  misdeeds: readonly string[],
): Promise<void> {
  const { chance, loop } = world;
  const others = LOGINS.filter((login) => login !== offender);
  world.provider(PROVIDER);
  world.provider('p2.test');
  loop.note('world', `${offender ?? 'mail without a login'} ${misdeeds.join(', ')}`);
  for (const name of misdeeds) world.spawn(MISDEEDS[name]!(world, offender));
  for (let second = 0; second < STORY_SECONDS; second += 1) {
    await world.advance('1s');
    world.spawn(mailing(world, chance.pick(others), 1, () => ({ to: [chance.pick(MAILBOXES)] })));
  }
  await world.advance(DELAY_MS_MAX);
  const violations = harmDoneBy(world, offender ?? '');
  if (violations.length > 0) throw new ViolationError(violations.join('\n'));
  world.heal();
  await world.settle();
  await world.advance('4s');
}

function harmDoneBy({ ledger }: MailWorld, offender: string): string[] {
  const others = ledger.submissions.filter(({ user }) => user !== offender);
  return others.flatMap(({ tag, user, result, reply, endedAt }) => {
    const what = `isolation: ${tag} of ${user || 'no login'}`;
    if (result !== 'accepted') return `${what} got ${reply}`;
    const isPrompt = ledger.copies.some(
      (one) => one.tag === tag && one.at < endedAt + DELAY_MS_MAX,
    );
    return isPrompt ? [] : `${what} was held up`;
  });
}
