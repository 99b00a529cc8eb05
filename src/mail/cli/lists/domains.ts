// `smtp domains`: manages the DKIM keys that all mail nodes share, and checks the DNS records.

import { readFileSync } from 'node:fs';
import { concurrencyLimit } from '../../../base/async/concurrency-limit.js';
import { actionText } from '../../../base/reports/audit-text.js';
import { asciiText } from '../../../base/text/text-encoding.js';
import { CliError, withCliError } from '../../../cli/frame/errors.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  STATUS,
  type Subcommand,
  type SubcommandOption,
} from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { checkedBy, oneOf } from '../../../cli/frame/values.js';
import {
  addDomain,
  parseSendingDomain,
  recordCheck,
  removeDomain,
  rotateKey,
} from '../../admin/domains.js';
import type { SealedAccess } from '../../admin/list-access.js';
import type { DnsCheck, DnsReport, SendingDomain } from '../../list-types.js';
import { createResolver, DMARC_POLICIES } from '../../lists/dns-records.js';
import { DomainChecker, type UnsignedDomain } from '../../lists/domain-checker.js';
import { summarizeDomain } from '../../lists/domain-record.js';
import { secretIdsOf } from '../../lists/followers.js';
import { sendingNodes } from '../../lists/sending-nodes.js';
import { ListSummaries } from '../../lists/summaries.js';
import { mailSettings } from '../../settings/settings.js';
import { NAMESPACE } from '../namespace.js';
import { NO_SECRET, type OpenedLists, openLists, openSealed, timeText } from './list-access.js';

const CONCURRENT_CHECKS = 8;
const UNAUTHENTICATED =
  'helios-cli: without lists.secret, any store user can forge these keys and addresses; ' +
  "compare them with the nodes' own before you publish them";

const DNS_OPTION: SubcommandOption = {
  flags: '--dns <servers>',
  help: 'DNS servers to ask: address[:port],...',
  read: checkedBy(mailSettings.nextHopDns.kind.parse),
};

export const DOMAIN_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp domains list',
    help: 'list the stored domains and their keys',
    options: [NAMESPACE],
    run: listDomains,
  },
  change('add', 'create or import a DKIM key, and print the DNS records', add, [
    { flags: '--key-file <path>', help: 'import this private key (PEM)' },
    { flags: '--selector <name>', help: 'the selector of the imported key' },
    {
      flags: '--dmarc <policy>',
      help: 'print a record with this policy, without a DMARC lookup',
      read: oneOf(DMARC_POLICIES),
    },
    DNS_OPTION,
  ]),
  change('rotate', 'create a key that takes over once DNS shows it', rotate),
  change('remove', 'delete a domain and its keys', remove),
  {
    name: 'smtp domains check',
    args: '[domain...]',
    help: 'check DKIM, DMARC, SPF, reverse DNS and the MX of return domains',
    options: [DNS_OPTION, NAMESPACE],
    run: checkDomains,
  },
];

function change(
  verb: string,
  help: string,
  run: (access: SealedAccess, domain: string, given: Flags) => Promise<Answer>,
  options: readonly SubcommandOption[] = [],
): Subcommand {
  return {
    name: `smtp domains ${verb}`,
    args: '<domain>',
    help,
    options: [...options, NAMESPACE],
    audit: ([name], given) => actionText(`${verb} mail domain ${name}`, given),
    run: async ({ session, args: [name = ''], given }) =>
      run(await openSealed(session, given), name, given),
  };
}

async function readDomains({ store, namespace, sealed }: OpenedLists) {
  const domains: SendingDomain[] = [];
  const unreadable: string[] = [];
  if (sealed === null) {
    domains.push(...(await new ListSummaries(store, namespace).domains({})).items);
    return { domains, unreadable };
  }
  for (const [name, record] of await sealed.read('domain', (await sealed.allFields()).sort())) {
    if (record === 'unreadable') unreadable.push(name);
    else domains.push(summarizeDomain(record));
  }
  return { domains, unreadable };
}

async function listDomains({ session, given }: CliCall): Promise<Answer> {
  const access = await openLists(session, given);
  const { domains: stored, unreadable } = await readDomains(access);
  const summaries = new ListSummaries(access.store, access.namespace);
  const reports = await summaries.reports(stored.map(({ name }) => name));
  const domains = stored.map((domain, at) => ({ ...domain, dns: reports[at] ?? null }));
  const rows = [
    ...domains.flatMap(({ name, keys, dns }) =>
      keys.map((key) => [name, key.selector, key.state, timeText(key.since), reportText(dns)]),
    ),
    ...unreadable.map((name) => [name, '-', 'unreadable']),
  ];
  const heading = ['DOMAIN', 'SELECTOR', 'STATE', 'SINCE', 'LAST DNS CHECK'];
  const lines = rows.length === 0 ? ['There are no stored domains.'] : table(heading, rows);
  return { lines, data: { domains, unreadable } };
}

function reportText(report: DnsReport | null): string {
  if (report === null) return '-';
  const failed = report.checks.filter(({ status }) => status !== 'ok');
  const texts = new Set(failed.map(({ record, status }) => `${record} ${status}`));
  return `${timeText(report.at)} ${[...texts].join(', ') || 'ok'}`;
}

function readKey(file: string): string {
  return withCliError(() => asciiText(readFileSync(file)), 'cannot read the key: ');
}

async function add(access: SealedAccess, name: string, given: Flags): Promise<Answer> {
  const { keyFile, selector, dmarc } = given as Readonly<Record<string, string | undefined>>;
  const options = { key: keyFile === undefined ? undefined : readKey(keyFile), selector, dmarc };
  const resolver = createResolver((given.dns ?? []) as string[]);
  const { instructions, ...data } = await addDomain(access, name, options, resolver);
  const next = `Then run: helios-cli smtp domains check ${data.name}`;
  return { lines: [...instructions, '', next], data };
}

async function rotate(access: SealedAccess, name: string): Promise<Answer> {
  const { instructions, ...data } = await rotateKey(access, name);
  return { lines: instructions, data };
}

async function remove(access: SealedAccess, name: string): Promise<Answer> {
  return { lines: (await removeDomain(access, name)).instructions, data: 'OK' };
}

async function checkDomains({ session, args, given }: CliCall): Promise<Answer> {
  const wanted = args.map(parseSendingDomain);
  const access = await openLists(session, given);
  const { domains: stored, unreadable } = await readDomains(access);
  // A forged summary or heartbeat would make the operator publish somebody else's key.
  const usesSecret = stored.length > 0 || access.nodes.some((node) => secretIdsOf(node).length > 0);
  if (access.sealed === null && usesSecret) throw new CliError(NO_SECRET);
  const broken = unreadable.filter((name) => wanted.length === 0 || wanted.includes(name));
  const resolver = createResolver((given.dns ?? []) as string[]);
  const checker = new DomainChecker(resolver, await sendingNodes(access, Date.now()), stored);
  const names = (wanted.length > 0 ? wanted : checker.domains).filter(
    (one) => !broken.includes(one),
  );
  const summaries = new ListSummaries(access.store, access.namespace);
  const unsigned = (
    wanted.length > 0 ? [] : checker.unsignedDomains((await summaries.logins({})).items)
  ).filter(({ name }) => !unreadable.includes(name));
  const hasFailed = broken.length > 0 || unsigned.some(({ isDirect }) => isDirect);
  if (names.length === 0 && !hasFailed)
    throw new CliError('no domain has a DKIM key; name a domain, or run "smtp domains add"');
  const limit = concurrencyLimit(CONCURRENT_CHECKS);
  const checkOne = async (name: string) => {
    const checks = await checker.check(name);
    const domain = stored.find((each) => each.name === name);
    const notes = domain === undefined ? [] : await recordCheck(access, domain, checks);
    return { name, checks, notes };
  };
  const domains = await Promise.all(names.map((name) => limit(() => checkOne(name))));
  const hasAdvice = domains.some(({ checks }) => checks.some(({ publish }) => publish !== ''));
  if (access.sealed === null && hasAdvice) session.terminal.error(UNAUTHENTICATED);
  return {
    lines: [
      ...domains.flatMap(({ name, checks, notes }) => [name, ...checkLines(checks), ...notes]),
      ...broken.map((name) => `${name}: lists.secret cannot decrypt its keys`),
      ...unsigned.map(unsignedLine),
    ],
    data: { domains, unreadable: broken, unsigned },
    status: hasFailed ? STATUS.failed : statusOf(domains.flatMap(({ checks }) => checks)),
  };
}

function unsignedLine({ name, logins, isDirect }: UnsignedDomain): string {
  const who = logins.length === 0 ? "a login of a node's file" : `the login ${logins.join(', ')}`;
  const unless = isDirect ? '' : 'unless the smarthost signs it, ';
  return `${name}: no key signs the mail of ${who}; ${unless}run "smtp domains add ${name}"`;
}

function checkLines(checks: readonly DnsCheck[]): string[] {
  const rows = checks.map(({ record, status, subject, detail }) => [
    record,
    status,
    subject,
    detail,
  ]);
  const lines = table(['RECORD', 'STATUS', 'FOR', ''], rows);
  if (!checks.some(({ record }) => record === 'SPF'))
    lines.push('A smarthost delivers this mail, so SPF and reverse DNS were not checked.');
  const records = [...new Set(checks.flatMap(({ publish }) => publish.split('\n')))].filter(
    Boolean,
  );
  return [
    ...lines.map((line) => `  ${line}`),
    ...(records.length > 0 ? ['Publish:'] : []),
    ...records,
  ];
}

function statusOf(checks: readonly DnsCheck[]): number {
  if (checks.some(({ status }) => status === 'missing' || status === 'wrong')) return STATUS.failed;
  return checks.every(({ status }) => status === 'ok') ? STATUS.done : STATUS.unknown;
}
