// `smtp domains`: manages the DKIM keys that all mail nodes share, and checks the DNS records.

import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { InvalidArgumentError } from 'commander';
import pLimit from 'p-limit';
import { actionText } from '../../../base/audit-text.js';
import { reasonOf } from '../../../base/errors.js';
import { asciiText } from '../../../base/text-encoding.js';
import { InvalidValue } from '../../../config/problem.js';
import { parseDomainEntry } from '../../../mail/address/domains.js';
import { registeredDomain } from '../../../mail/address/registered-domain.js';
import type { DnsCheck, DnsReport, SendingDomain } from '../../../mail/list-types.js';
import { spfValue } from '../../../mail/lists/address-checks.js';
import {
  checkDkim,
  createResolver,
  DMARC_POLICIES,
  dkimRecord,
  dmarcRecord,
  lookUpDmarc,
  txtLine,
} from '../../../mail/lists/dns-records.js';
import {
  DomainChecker,
  publicAddresses,
  sendingNodes,
} from '../../../mail/lists/domain-checker.js';
import {
  type DomainKey,
  generateDkimKey,
  keyInState,
  pendingKey,
  summarizeDomain,
} from '../../../mail/lists/domain-record.js';
import { secretIdsOf } from '../../../mail/lists/followers.js';
import { activateKey } from '../../../mail/lists/key-activation.js';
import { ListSummaries } from '../../../mail/lists/summaries.js';
import { EXPECTED_DKIM_KEY, parseSigningKey } from '../../../mail/settings/key-files.js';
import { mailSettings } from '../../../mail/settings/settings.js';
import type { DnsResolver } from '../../../platform/dns.js';
import { CliError } from '../errors.js';
import { NAMESPACE } from '../mail-nodes.js';
import type { CliSession } from '../session.js';
import { type Answer, STATUS, type Subcommand, type SubcommandOption } from '../subcommand.js';
import { table } from '../table.js';
import {
  type ListAccess,
  type ListFlags,
  NO_SECRET,
  openForAdding,
  openForChange,
  openLists,
  removeRecord,
  timeText,
} from './list-access.js';

const CONCURRENT_CHECKS = 8;
/** Leaves room for the selector within the 253 characters of a DNS name. */
const DOMAIN_NAME = /^(?=.{1,225}$)(?:[^.]{1,63}\.)+[^.]{1,63}$/;
const SELECTOR = /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/;
const KEEP_RECORD = 'Keep the old DNS record until the mail that is already signed is delivered.';
const UNAUTHENTICATED =
  'helios-cli: without lists.secret, any store user can forge these keys and addresses; ' +
  "compare them with the nodes' own before you publish them";

const DNS_OPTION: SubcommandOption = {
  flags: '--dns <servers>',
  help: 'DNS servers to ask: address[:port],...',
  read: parseServers,
};

export const DOMAIN_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'smtp domains list',
    args: '',
    help: 'list the stored domains and their keys',
    options: [NAMESPACE],
    run: (session, _, given) => listDomains(session, given),
  },
  change('add', 'create or import a DKIM key, and print the DNS records', addDomain, [
    { flags: '--key-file <path>', help: 'import this private key (PEM)' },
    { flags: '--selector <name>', help: 'the selector of the imported key' },
    {
      flags: '--dmarc <policy>',
      help: 'print a record with this policy, without a DMARC lookup',
      read: parsePolicy,
    },
    DNS_OPTION,
  ]),
  change('rotate', 'create a key that takes over once DNS shows it', rotateKey),
  change('remove', 'delete a domain and its keys', removeDomain),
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
  run: (session: CliSession, domain: string, given: ListFlags) => Promise<Answer>,
  options: readonly SubcommandOption[] = [],
): Subcommand {
  return {
    name: `smtp domains ${verb}`,
    args: '<domain>',
    help,
    options: [...options, NAMESPACE],
    audit: ([name], given) => actionText(`${verb} mail domain ${name}`, given),
    run: async (session, [name = ''], given) => run(session, parseDomain(name), given),
  };
}

function parseDomain(text: string): string {
  const domain = parseDomainEntry(text.trim().replace(/^@|\.$/g, '')) ?? '';
  if (DOMAIN_NAME.test(domain) && isIP(domain) === 0) return domain;
  throw new CliError(`"${text}" is not a domain; expected a name such as example.org`);
}

function parseServers(text: string): readonly string[] {
  const servers = mailSettings.nextHopDns.kind.parse(text);
  if (servers instanceof InvalidValue) throw new InvalidArgumentError(servers.what);
  return servers;
}

function parsePolicy(text: string): string {
  if (DMARC_POLICIES.includes(text)) return text;
  throw new InvalidArgumentError(`expected ${DMARC_POLICIES.join(', ')}`);
}

function noSuchDomain(name: string): CliError {
  return new CliError(`there is no stored domain ${name}; "smtp domains" lists them`);
}

async function readDomains({ store, namespace, sealed }: ListAccess) {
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

async function listDomains(session: CliSession, given: ListFlags): Promise<Answer> {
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

function importKey({ keyFile, selector }: ListFlags): DomainKey {
  if (typeof keyFile !== 'string' || typeof selector !== 'string')
    throw new CliError('importing a key needs both --key-file and --selector');
  if (!SELECTOR.test(selector) || selector.includes('_domainkey'))
    throw new CliError(`"${selector}" is not a selector; expected the name before ._domainkey`);
  let pem: string;
  try {
    pem = asciiText(readFileSync(keyFile));
  } catch (error) {
    throw new CliError(`cannot read the key: ${reasonOf(error)}`);
  }
  const key = parseSigningKey(pem);
  if (key === null) throw new CliError(`${keyFile} is not a usable key; ${EXPECTED_DKIM_KEY}`);
  return pendingKey(selector, key, Date.now());
}

interface DmarcAdvice {
  /** Safe to publish; null if no record is known to be. */
  readonly record: ReturnType<typeof dmarcRecord> | null;
  /** Why the operator need not simply publish the record; empty if they should. */
  readonly note: string;
}

async function adviseDmarc(
  resolver: DnsResolver,
  domain: string,
  policy?: string,
): Promise<DmarcAdvice> {
  const record = dmarcRecord(domain, policy);
  if (policy !== undefined) return { record, note: '' };
  const { status, detail, inForce } = await lookUpDmarc(resolver, domain);
  if (status === 'missing' || (status === 'dns-error' && registeredDomain(domain) === domain))
    return { record, note: '' };
  const note = `DMARC ${status}: ${detail}`;
  // A record with p=none would override the stricter policy of a parent domain.
  if (status === 'dns-error') return { record: null, note };
  return { record: { ...record, value: inForce ?? record.value }, note };
}

async function addDomain(session: CliSession, name: string, given: ListFlags): Promise<Answer> {
  const access = await openForAdding(session, given);
  const addresses = publicAddresses(await sendingNodes(access, Date.now()), name);
  const isImport = 'keyFile' in given || 'selector' in given;
  const pending = isImport ? importKey(given) : await generateDkimKey(Date.now());
  const resolver = createResolver((given.dns ?? []) as string[]);
  const [dmarc, published] = await Promise.all([
    adviseDmarc(resolver, name, given.dmarc as string | undefined),
    isImport ? checkDkim(resolver, name, pending) : null,
  ]);
  const key: DomainKey = published?.status === 'ok' ? { ...pending, state: 'active' } : pending;
  await access.sealed.update(
    'domain',
    name,
    (existing) => {
      if (existing === null) return { name, keys: [key] };
      throw new CliError(`${name} already exists; "smtp domains check" prints missing records`);
    },
    access.secretId,
  );
  const dkim = dkimRecord(name, key);
  const dmarcs = dmarc.record === null ? [] : [dmarc.record];
  const spfs = addresses.length === 0 ? [] : [{ name, value: spfValue(addresses) }];
  const others = dmarc.note === '' ? [...dmarcs, ...spfs] : spfs;
  if (dmarc.record === null && session.isJson)
    session.terminal.error(`helios-cli: ${dmarc.note}. The DMARC record is omitted; see --dmarc`);
  return {
    lines: [
      `Added ${name}. The nodes sign its mail ${key === pending ? 'once' : 'now, as'} DNS shows this record:`,
      txtLine(dkim.name, dkim.value),
      '',
      ...(published?.status === 'wrong' ? [`DKIM wrong: ${published.detail}`] : []),
      ...(dmarc.note === '' ? [] : [dmarc.note]),
      ...(others.length === 0
        ? []
        : ['Also publish the following, unless the domain already has such a record:']),
      ...others.map((record) => txtLine(record.name, record.value)),
      '',
      `Then run: helios-cli smtp domains check ${name}`,
    ],
    data: {
      name,
      records: [dkim, ...dmarcs, ...spfs].map((record) => ({ type: 'TXT', ...record })),
    },
  };
}

async function rotateKey(session: CliSession, name: string, given: ListFlags): Promise<Answer> {
  const { sealed } = await openForChange(session, given);
  const fresh = await generateDkimKey(Date.now());
  let key = fresh;
  await sealed.update('domain', name, (domain) => {
    if (domain === null) throw noSuchDomain(name);
    // The record of a pending key may already be on its way into DNS.
    key = keyInState(domain, 'pending') ?? fresh;
    return key === fresh ? { ...domain, keys: [fresh, ...domain.keys] } : domain;
  });
  const record = dkimRecord(name, key);
  return {
    lines: [
      `The nodes switch to the ${key === fresh ? 'new' : 'pending'} key once DNS shows this record:`,
      txtLine(record.name, record.value),
      KEEP_RECORD,
    ],
    data: { name, records: [{ type: 'TXT', ...record }] },
  };
}

async function removeDomain(session: CliSession, name: string, given: ListFlags): Promise<Answer> {
  if (!(await removeRecord(session, given, 'domain', name))) throw noSuchDomain(name);
  return { lines: [`Removed ${name}.`, KEEP_RECORD], data: 'OK' };
}

async function checkDomains(
  session: CliSession,
  args: readonly string[],
  given: ListFlags,
): Promise<Answer> {
  const wanted = args.map(parseDomain);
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
  if (names.length + broken.length === 0)
    throw new CliError('no domain has a DKIM key; name a domain, or run "smtp domains add"');
  const limit = pLimit(CONCURRENT_CHECKS);
  const checkOne = async (name: string) => {
    const checks = await checker.check(name);
    const domain = stored.find((each) => each.name === name);
    const notes = domain === undefined ? [] : await recordResult(access, domain, checks);
    return { name, checks, notes };
  };
  const domains = await Promise.all(names.map((name) => limit(() => checkOne(name))));
  const hasAdvice = domains.some(({ checks }) => checks.some(({ publish }) => publish !== ''));
  if (access.sealed === null && hasAdvice) session.terminal.error(UNAUTHENTICATED);
  return {
    lines: [
      ...domains.flatMap(({ name, checks, notes }) => [name, ...checkLines(checks), ...notes]),
      ...broken.map((name) => `${name}: lists.secret cannot decrypt its keys`),
    ],
    data: { domains, unreadable: broken },
    status: broken.length > 0 ? STATUS.failed : statusOf(domains.flatMap(({ checks }) => checks)),
  };
}

/** Activates a pending key that DNS shows, and saves the result for the dashboard. */
async function recordResult(
  { store, namespace, sealed }: ListAccess,
  domain: SendingDomain,
  checks: readonly DnsCheck[],
): Promise<string[]> {
  const notes: string[] = [];
  const key = keyInState(domain, 'pending');
  const check = key && checks.find(({ subject }) => subject === dkimRecord(domain.name, key).name);
  if (key !== undefined && sealed !== null && check?.status === 'ok') {
    await activateKey({ store, sealed }, domain.name, key.selector, Date.now());
    notes.push(`The key ${key.selector} is now active.`);
  }
  await new ListSummaries(store, namespace)
    .saveReport(domain.name, { at: Date.now(), checks })
    .catch((error: unknown) => notes.push(`This result was not saved: ${reasonOf(error)}`));
  return notes;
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
