// The invariants of a finished run. Each function returns its violations. outcome-checks.ts has
// those of single recipients.

import { checkFates } from './fate-checks.js';
import type { Submission } from './ledger.js';
import { checkLoginWebhooks } from './login-webhooks.js';
import { checkOutcomes, maySkip } from './outcome-checks.js';
import { USERS } from './settings.js';
import type { HistoryEvent } from './store-view.js';
import { checkSuppressions } from './suppression-checks.js';
import { checkOrders } from './waiting-checks.js';
import type { MailWorld } from './world.js';

/** While the store does not answer a node, its limits and its suppression list fail open. */
const WITHOUT_STORE = ['outage', 'partition', 'freeze'] as const;
/** A node may take this long to notice that the store is back, or that a list has changed. */
export const NOTICE_MS = 5_000;

const UNREPORTED = /undeliverable bounce|bounce has failed/;

/** The keys that belong to the service, and not to a message, a session or a node. */
const LASTING_KEYS = [
  /^\{cluster\}:/,
  /^\{lists\}:/,
  /^\{q\}:\{cluster\}:lists:states$/,
  /^queues$/,
  /^\{(?:q|bodies)\}:(?:counts|seq|settings|wake)$/,
  /^\{q\}:history(?::(?:counts|index|refusals|state|unmatched))?$/,
];

/** `findings` are those of `doctor` after the mail had settled. */
export async function checkRun(world: MailWorld, findings: readonly string[]): Promise<string[]> {
  const failed = await world.operator.list(['failed']);
  const hasUnreported = failed.some(({ kept }) => kept?.isUnreported);
  return [
    ...checkOutcomes(world, failed),
    ...checkFates(world),
    ...checkLoginWebhooks(world),
    ...checkDelayWarnings(world),
    ...checkAdmission(world),
    ...checkOrders(world),
    ...checkSuppressions(world, await world.operator.suppressed()),
    ...checkCounters(world),
    ...checkKeptBytes(world),
    ...checkFindings(world, findings, hasUnreported),
    ...world.unsentEvents().map((event) => `webhook: never got ${event}`),
  ];
}

function hadStore({ ledger }: MailWorld, { process, startedAt, endedAt }: Submission): boolean {
  return !ledger.wasDisturbed(process, WITHOUT_STORE, startedAt - NOTICE_MS, endedAt);
}

/** A warning that is delivered twice keeps its Message-ID. A resend is a new message. */
function checkDelayWarnings(world: MailWorld): string[] {
  const { ledger } = world;
  const warningsAbout = new Map<string, Set<string>>();
  const unwanted: string[] = [];
  for (const { from, tag, text } of ledger.copies) {
    const message = ledger.submissions.find((one) => text.includes(`<${one.tag}@app.test>`));
    if (from !== '' || message === undefined) continue;
    for (const [, to] of text.matchAll(/Final-Recipient: rfc822; (\S+)\r\nAction: delayed/g)) {
      // A login is warned of its alias, once for each queue entry of the targets.
      const isAlias = !world.mailboxesOf([to!]).includes(to!);
      const entry = isAlias ? ` in ${/Queue-Id: (\S+)\r\nArrival/.exec(text)![1]}` : '';
      const subject = `${message.tag} for ${to}${entry}`;
      if (message.keyIn === 'HTTP') unwanted.push(`delay warning about a request: ${subject}`);
      warningsAbout.set(subject, (warningsAbout.get(subject) ?? new Set<string>()).add(tag));
    }
  }
  const resends = ledger.actions.filter(({ what }) => what === 'resend').length;
  return [...warningsAbout]
    .filter(([, { size }]) => size > 1 + resends)
    .map(([subject, { size }]) => `${size} delay warnings: ${subject}`)
    .concat(unwanted);
}

/** A repeat gets the first result, whatever the lists and quotas say by then. */
function isNewlyAccepted({ result, mayRepeat }: Submission): boolean {
  return result === 'accepted' && !mayRepeat;
}

function checkAdmission(world: MailWorld): string[] {
  const { ledger } = world;
  const accepted = ledger.submissions.filter((one) => isNewlyAccepted(one) && hadStore(world, one));
  return ledger.actions.flatMap(({ what, target, from, confirmedAt }) => {
    if (ledger.wasDisturbed(null, ['flush'], from)) return [];
    // The sending API accepts a suppressed recipient, and sends nothing.
    const isAdmitted = ({ tag, to, keyIn }: Submission): boolean =>
      to.includes(target) && (keyIn !== 'HTTP' || ledger.copiesOf(tag, target).length > 0);
    const isBarred = (one: Submission): boolean =>
      (what === 'suppress' && isAdmitted(one) && one.startedAt > confirmedAt) ||
      (what === 'disable' && one.user === target && one.startedAt > confirmedAt + NOTICE_MS);
    return accepted.filter(isBarred).map(({ tag }) => `admission: ${tag} after ${what} ${target}`);
  });
}

/** The least and the most that a submission may have added to each counter. */
function chargesOf(world: MailWorld, one: Submission): Record<string, readonly [number, number]> {
  const { result, reply, process, startedAt, endedAt } = one;
  // A node corrects its charges after an outage, unless it exits first.
  const graceMs = hadStore(world, one) ? 2_000 : Infinity;
  const hasExited = world.ledger.wasDisturbed(
    process,
    ['exit'],
    startedAt,
    Math.min(endedAt + graceMs, world.checkedAt),
  );
  const isAccepted = result === 'accepted';
  const isRefunded = result === 'refused' && reply.startsWith('451') && !hasExited;
  const isKnown =
    !hasExited && hadStore(world, one) && result !== 'in doubt' && !/^4|closed/.test(reply);
  const range = (charged: number, most: number): readonly [number, number] => {
    if (isRefunded) return [0, 0];
    if (one.mayRepeat || (one.keyIn === 'HTTP' && !isAccepted)) return [0, most];
    if (isKnown || (isAccepted && !hasExited)) return [charged, charged];
    return [isAccepted && hadStore(world, one) ? charged : 0, most];
  };
  const [least, most] = range(one.to.length, one.offered);
  const skippable = one.to.filter((to) => maySkip(world, one, to)).length;
  return {
    messages: range(Number(one.hasSender), 1),
    recipients: [Math.max(0, least - skippable), most],
    // The API writes a header of its own.
    bytes:
      one.keyIn === 'HTTP' ? [0, one.bytes + 1_000] : range(isAccepted ? one.bytes : 0, one.bytes),
  };
}

function checkCounters(world: MailWorld): string[] {
  const { ledger, view } = world;
  if (ledger.wasDisturbed(null, ['flush', 'full store'])) return [];
  const accepted = ledger.submissions.filter(isNewlyAccepted);
  const charges = ledger.submissions.map((one) => chargesOf(world, one));
  const violations = ['messages', 'recipients', 'bytes'].flatMap((limit) => {
    const min = charges.reduce((sum, one) => sum + one[limit]![0], 0);
    const max = charges.reduce((sum, one) => sum + one[limit]![1], 0);
    const count = view.counter(limit);
    return count >= min && count <= max
      ? []
      : `counter: ${limit} is ${count}, not ${min} to ${max}`;
  });
  for (const user of USERS) {
    const sent = accepted.filter((one) => one.user === user);
    if (sent.length > world.userQuota && sent.every((one) => hadStore(world, one))) {
      violations.push(`rate limit: ${user} has sent ${sent.length} messages`);
    }
  }
  // A node that exits without the store leaves its connections counted until their leases expire.
  const hasExitedAlone = ledger.counts.has('restart') && ledger.wasDisturbed(null, WITHOUT_STORE);
  if (view.members('open') > 0 && !ledger.counts.has('crash') && !hasExitedAlone) {
    violations.push(`counter: ${view.members('open')} connections are still counted`);
  }
  return violations;
}

function checkKeptBytes({ view }: MailWorld): string[] {
  const { counted, stored } = view.keptBytes();
  return counted === stored ? [] : [`kept mail: ${counted} bytes are counted, not ${stored}`];
}

function isFailure({ type }: HistoryEvent): boolean {
  return type === 'bounced' || type === 'expired';
}

function checkFindings(
  world: MailWorld,
  findings: readonly string[],
  hasUnreported: boolean,
): string[] {
  const { ledger, machines } = world;
  const hadTrouble = (...faults: readonly string[]): boolean =>
    [...ledger.counts.keys()].some((fault) => faults.some((start) => fault.startsWith(start)));
  const isTrue = (finding: string): boolean => {
    const machine = machines.find(({ name }) => finding.includes(`SMTP node ${name}`));
    if (UNREPORTED.test(finding)) return hasUnreported;
    // The records that hold the webhooks have the names of logins in the files.
    if (/files take precedence/.test(finding)) return world.internet.loginWebhooks.size > 0;
    if (/% complaints/.test(finding))
      return world.view.history().some(({ type }) => type === 'complained');
    if (/dropped before|webhook/.test(finding)) return hadTrouble('full store', 'flush', 'webhook');
    if (/has failed/.test(finding)) return machine!.runs.at(-1)!.endedAt < world.loop.now - 8_000;
    if (/flush|vanished|erased|lost/i.test(finding)) return hadTrouble('flush');
    if (/% bounces/.test(finding)) return world.view.history().filter(isFailure).length >= 20;
    if (/not suppressed/.test(finding)) return hadTrouble('full store');
    if (/new mail gets 452/.test(finding))
      return ledger.wasDisturbed(null, ['full store'], world.checkedAt - NOTICE_MS);
    if (machine?.wasSick) return true;
    const isBlocked = hadTrouble('listed', 'no reverse DNS');
    if (isBlocked && / blocks |is paused for| rejected at least|delivery fails for/.test(finding))
      return true;
    // A provider's fault that hits only one node cannot be told from a fault of that node.
    const troubles = ['connection', 'hang-up', 'throttled', 'quota'];
    return /deliver/.test(finding) && hadTrouble(...troubles);
  };
  const violations = findings.filter((one) => !isTrue(one)).map((one) => `doctor: false ${one}`);
  if (hasUnreported && !findings.some((finding) => UNREPORTED.test(finding))) {
    violations.push('doctor: silent about an undeliverable bounce');
  }
  return violations;
}

/** For a store in which every retention time has passed. */
export function leftoverKeys({ view }: MailWorld): string[] {
  return view
    .keys()
    .filter(({ name, expires }) => !expires && !LASTING_KEYS.some((key) => key.test(name)))
    .map(({ name }) => `leftover key: ${name}`);
}
