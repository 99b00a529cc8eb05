// helios-cli: the command line. It connects to any node, and asks only with Redis commands, so that
// nothing needs to be configured for it. Commands that change members or keys are never repeated,
// since they could be executed twice.

import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { asciiText } from '../../base/text-encoding.js';
import { hostsOf } from '../../client/connection/store-hosts.js';
import { parseStoreUrl, type StoreAddress } from '../../client/connection/store-url.js';
import { jsonOf } from '../../client/jobs/json-text.js';
import { REDACTED } from '../../config/kinds.js';
import { commandLine, hideInProcessList, packageVersion } from '../../platform/process.js';
import { BACKUP_VERBS, LOG_VERB } from './backup.js';
import { completionVerb } from './completion.js';
import { DATA_VERBS } from './data.js';
import { DOCTOR_VERB } from './doctor.js';
import { Refusal, Unreachable } from './errors.js';
import { EVENTS_VERB } from './events.js';
import { IMPORT_VERB } from './import.js';
import { JOB_CHANGE_VERBS } from './job-changes.js';
import { JOB_SCHEDULE_VERBS } from './job-schedules.js';
import { JOB_VERBS } from './jobs.js';
import { MAIL_LIMITS_VERB } from './mail-limits.js';
import { MAIL_NODE_VERBS } from './mail-nodes.js';
import { MAIL_OVERRIDE_VERBS } from './mail-overrides.js';
import { FORGET_RECIPIENTS_VERB } from './mail-recipients.js';
import { MEMBER_VERBS } from './members.js';
import { QUEUE_VERBS } from './queue.js';
import { RESTORE_VERB } from './restore.js';
import { CliSession } from './session.js';
import { SHARDING_VERBS } from './sharding.js';
import { GROUP_ALIASES, SHARD_VERBS } from './shards/shards.js';
import { STATUS_VERB } from './status.js';
import { STATUS, type Subcommand } from './subcommand.js';
import type { Terminal } from './terminal.js';
import { TOP_VERB } from './top.js';

export { terminalOn } from './terminal.js';

const GROUPS: readonly (readonly [heading: string, verbs: readonly Subcommand[]])[] = [
  ['Cluster:', [STATUS_VERB, DOCTOR_VERB, TOP_VERB, EVENTS_VERB]],
  ['Members:', MEMBER_VERBS],
  ['Sharding:', SHARD_VERBS],
  ['Backups:', [...BACKUP_VERBS, RESTORE_VERB, LOG_VERB]],
  ['Keys:', [...DATA_VERBS, IMPORT_VERB]],
  ['Mail queue:', QUEUE_VERBS],
  [
    'SMTP nodes:',
    [...MAIL_NODE_VERBS, MAIL_LIMITS_VERB, ...MAIL_OVERRIDE_VERBS, FORGET_RECIPIENTS_VERB],
  ],
  ['Job queues:', [...JOB_VERBS, ...JOB_CHANGE_VERBS, ...JOB_SCHEDULE_VERBS]],
  ['Legacy commands:', [...GROUP_ALIASES, ...SHARDING_VERBS]],
];

interface Options {
  readonly host?: string;
  readonly port?: number;
  readonly url?: string;
  readonly user?: string;
  readonly password?: string;
  readonly json?: boolean;
  readonly tls?: boolean;
  /** Names of PEM files. */
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecure?: boolean;
}

const PORT = 6379;

const GLOBAL: readonly (readonly [flags: string, help: string])[] = [
  [
    '-u, --url <url>',
    'the same as a URL, as in VALKEY_URL: valkey://:password@host:port,host:port',
  ],
  ['--user <name>', 'ACL user (default: default)'],
  ['-a, --password <password>', 'its password (or HELIOS_PASSWORD)'],
  ['--tls', 'connect with TLS'],
  ['--cacert <file>', 'authority of the certificates of the nodes, PEM'],
  ['--cert <file>', 'own certificate, PEM'],
  ['--key <file>', 'its private key, PEM'],
  ['--insecure', 'accept any certificate of the nodes'],
  ['--json', 'print JSON'],
];

const NOTES = `
Without --host, --port and --url it asks the nodes in VALKEY_URL, or 127.0.0.1. One node is enough:
it names the others.

Exit status:
  0  done
  1  refused, not reachable, or doctor found a problem
  2  the command line is wrong
  3  the outcome is unknown: look before you repeat it`;

/** Executes a command line and resolves with the exit status. */
export async function runCli(args: readonly string[], terminal: Terminal): Promise<number> {
  let status: number = STATUS.done;
  const program = new Command('helios-cli')
    .description('Shows and changes a Helios cluster, its mail queue and its job queues.')
    .option('--host <hosts>', 'node to connect to, or several: host[:port],...')
    .addOption(
      new Option('-p, --port <port>', 'port for clients (default: 6379)').argParser(portOf),
    )
    .version(`helios-cli ${packageVersion()}`, '-v, --version', 'print the version')
    .exitOverride()
    .showSuggestionAfterError()
    .addHelpText('after', NOTES)
    .configureOutput({
      writeOut: (text) => text.trimEnd().split('\n').forEach(terminal.out),
      writeErr: (text) => text.trimEnd().split('\n').forEach(terminal.error),
    });
  for (const [flags, help] of GLOBAL) program.option(flags, help);
  const verbs = GROUPS.flatMap(([, some]) => some);
  const groups = [...GROUPS, ['Shell:', [completionVerb(verbs, program.options)]] as const];
  for (const [heading, some] of groups) {
    for (const verb of some) {
      declare(program, verb, heading, async (words, given) => {
        status = await run(verb, words, given, program.opts<Options>(), terminal);
      });
    }
  }
  try {
    // The other programs take one dash too.
    const words = args[0] === '-version' ? ['--version'] : args;
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? STATUS.done : STATUS.usage;
  }
  return status;
}

type Action = (words: readonly string[], given: Readonly<Record<string, unknown>>) => Promise<void>;

function declare(program: Command, verb: Subcommand, heading: string, action: Action): void {
  const [first = '', second] = verb.name.split(' ');
  const parent = second === undefined ? program : groupOf(program, first, heading);
  const kind = { hidden: verb.isHidden === true, isDefault: verb.isDefault ?? second === 'list' };
  const command = parent.command(`${second ?? first} ${verb.args}`.trim(), kind);
  if (second === undefined) command.helpGroup(heading);
  command.description(verb.help).action(async () => action(command.args, command.opts()));
  for (const { flags, help, read, isNeeded = false } of verb.options ?? []) {
    const option = new Option(flags, help).makeOptionMandatory(isNeeded);
    command.addOption(read === undefined ? option : option.argParser(read));
  }
}

const GROUP_HELP: Readonly<Record<string, string>> = {
  shards: 'list, add, rebalance, drain and remove shards',
  groups: 'alias of "shards"',
  backup: 'make, list and verify backups',
  queue: 'list and change queued mail',
  jobs: 'list and change queued jobs',
  smtp: 'list SMTP nodes and what limits refused, take nodes out of service',
};

function groupOf(program: Command, name: string, heading: string): Command {
  const known = program.commands.find((command) => command.name() === name);
  return (
    known ??
    program
      .command(name)
      .description(GROUP_HELP[name] ?? '')
      .helpGroup(heading)
  );
}

async function run(
  verb: Subcommand,
  words: readonly string[],
  given: Readonly<Record<string, unknown>>,
  options: Options,
  terminal: Terminal,
): Promise<number> {
  let session: CliSession | null = null;
  try {
    const at = await addressOf(options, terminal.env.VALKEY_URL);
    session = openSession(options, terminal, at);
    const answer = await verb.run(session, words, given);
    if (answer === undefined) return STATUS.done;
    if (session.isJson) terminal.out(jsonOf(answer.data));
    else for (const line of answer.lines) terminal.out(line);
    return answer.status ?? STATUS.done;
  } catch (error) {
    return report(error, terminal);
  } finally {
    session?.close();
  }
}

function report(error: unknown, terminal: Terminal): number {
  const text = error instanceof Error ? error.message : String(error);
  const isReply = error instanceof Error && error.name === 'ReplyError';
  const isKnown = error instanceof Refusal || error instanceof OperationalError || isReply;
  if (!isKnown && !(error instanceof Unreachable)) throw error;
  for (const line of text.split('\n')) terminal.error(`helios-cli: ${line.replace(/^ERR /, '')}`);
  const isUnknown = error instanceof Unreachable ? error.sent : text.startsWith('UNKNOWN');
  return isUnknown ? STATUS.unknown : STATUS.failed;
}

/** Throws Refusal. */
function openSession(options: Options, terminal: Terminal, at: StoreAddress): CliSession {
  const { env } = terminal;
  const password = options.password ?? (at.password || (env.HELIOS_PASSWORD ?? ''));
  const urls = commandLine().filter((word) => /:\/\/.*@/.test(word));
  const secrets = [password, ...urls].filter((secret) => secret !== '');
  hideInProcessList(secrets, REDACTED);
  const username = options.user ?? at.username;
  const tls = at.tls || options.tls === true;
  const address = { ...at, username, password, tls };
  return new CliSession(terminal, options.json === true, address, () => tlsOptions(options));
}

/** --host comes first, then --url, --port and VALKEY_URL. Rejects with Refusal. */
async function addressOf(
  { host, port, url }: Options,
  fromEnvironment: string | undefined,
): Promise<StoreAddress> {
  const usual = `valkey://127.0.0.1:${port ?? PORT}`;
  const others = url ?? (port === undefined && fromEnvironment ? fromEnvironment : usual);
  const text = host === undefined ? others : `valkey://${hosts(host, port ?? PORT)}`;
  const found = parseStoreUrl(text);
  if (typeof found !== 'string') {
    const { service } = found;
    if (service === undefined) return found;
    const named = await hostsOf(service, []).catch((error: unknown) => {
      throw new Refusal(`${service} names no nodes: ${reasonOf(error)}`);
    });
    return { ...found, hosts: named };
  }
  const name = host !== undefined ? '--host' : url !== undefined ? '--url' : 'VALKEY_URL';
  throw new Refusal(`${name}: ${found}`);
}

function hosts(text: string, port: number): string {
  const each = text.split(',').map((word) => {
    const host = isIPv6(word) ? `[${word}]` : word;
    return /(?:^[^:]*|\])$/.test(host) ? `${host}:${port}` : host;
  });
  return each.join(',');
}

function tlsOptions({ cacert, cert, key, insecure }: Options): ConnectionOptions {
  const files = Object.entries({ ca: cacert, cert, key }).filter(([, file]) => file !== undefined);
  try {
    const read = files.map(([name, file]) => [name, asciiText(readFileSync(file!))] as const);
    return { ...Object.fromEntries(read), rejectUnauthorized: insecure !== true };
  } catch (error) {
    throw new Refusal((error as Error).message);
  }
}

function portOf(text: string): number {
  const port = Number(text);
  if (Number.isInteger(port) && port >= 1 && port <= 65_535) return port;
  throw new InvalidArgumentError('expected a number from 1 to 65535');
}
