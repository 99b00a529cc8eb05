// The frame of helios-cli: global options, help, the session and the exit status. It knows no
// subcommand; programs/cli.ts passes them in. helios-cli uses only the Redis protocol, so it works
// with any node without extra configuration. Commands that change members or keys are never
// retried, because they could run twice.

import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { classifyReply, isErrorReply } from '../../base/protocol/error-replies.js';
import { RefusedChangeError } from '../../base/refused-change.js';
import { didYouMean } from '../../base/text/suggest.js';
import { asciiText } from '../../base/text/text-encoding.js';
import { resolveSrvHosts } from '../../client/connection/store-hosts.js';
import { parseStoreUrl, type StoreAddress } from '../../client/connection/store-url.js';
import { jsonOf } from '../../client/jobs/json-text.js';
import { REDACTED } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { readSecret } from '../../config/secret-file.js';
import { commandLine, hideInProcessList, packageVersion } from '../../platform/process.js';
import { runAudited } from './audit.js';
import { completionSubcommand } from './completion.js';
import { CliError, UnreachableError, withCliError } from './errors.js';
import { type ClientProfile, readProfile } from './profile.js';
import { CliSession } from './session.js';
import { type Flags, type HelpSection, STATUS, type Subcommand } from './subcommand.js';
import type { Terminal } from './terminal.js';

interface GlobalFlags {
  readonly host?: string;
  readonly port?: number;
  readonly url?: string;
  readonly profile?: string;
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

const DEFAULT_PORT = 6379;

const GLOBAL_OPTIONS: readonly (readonly [flags: string, help: string])[] = [
  ['-u, --url <url>', 'connection URL (or VALKEY_URL): valkey://:password@host:port,host:port'],
  ['--profile <file>', 'YAML file with url, cacert, cert and key (or HELIOS_PROFILE)'],
  ['--user <name>', 'ACL user (default: default)'],
  ['-a, --password <password>', 'password (or HELIOS_PASSWORD, or HELIOS_PASSWORD_FILE)'],
  ['--tls', 'connect with TLS'],
  ['--cacert <file>', 'CA certificate for verifying the nodes (PEM)'],
  ['--cert <file>', 'client certificate for mTLS (PEM)'],
  ['--key <file>', 'private key of the client certificate (PEM)'],
  ['--insecure', 'skip certificate verification'],
  ['--json', 'print JSON'],
];

const HELP_FOOTER = `
Without --host, --port or --url, helios-cli connects to the profile's URL,
VALKEY_URL or 127.0.0.1.
With --host or --port, the profile still supplies the login and TLS.
One node is enough: the other nodes are discovered automatically.

Exit status:
  0  success
  1  the command failed, a node is unreachable, or doctor found a problem
  2  usage error
  3  the outcome is unknown: check the cluster before you retry
  4  deploy rolled a node back`;

/** Executes a command line and resolves with the exit status. */
export async function runProgram(
  sections: readonly HelpSection[],
  args: readonly string[],
  terminal: Terminal,
): Promise<number> {
  let status: number = STATUS.done;
  const program = new Command('helios-cli')
    .description('Manages a Helios cluster, its mail queue and its job queues.')
    .option('--host <hosts>', 'node to connect to, or several: host[:port],...')
    .addOption(new Option('-p, --port <port>', 'client port (default: 6379)').argParser(parsePort))
    .version(`helios-cli ${packageVersion()}`, '-v, --version', 'print the version')
    .exitOverride()
    .configureHelp({ minWidthToWrap: 20 })
    .addHelpText('after', HELP_FOOTER)
    .configureOutput({
      writeOut: (text) => text.trimEnd().split('\n').forEach(terminal.out),
      writeErr: (text) => text.trimEnd().split('\n').forEach(terminal.error),
      // The parser quotes an invalid argument, which may be the private key of the backups.
      outputError: (text, write) => write(text.replace(/AGE-SECRET-KEY-1\w+/gi, REDACTED)),
    });
  for (const [flags, help] of GLOBAL_OPTIONS) program.option(flags, help);
  const completion = completionSubcommand(
    sections.flatMap(({ subcommands }) => subcommands),
    program.options,
  );
  for (const section of [...sections, { heading: 'Shell:', subcommands: [completion] }]) {
    for (const subcommand of section.subcommands) {
      declare(program, subcommand, section, async (words, given) => {
        status = await execute(subcommand, words, given, program.opts<GlobalFlags>(), terminal);
      });
    }
  }
  try {
    // Accept -version and -help, as the other Helios programs do.
    const words = args[0] === '-version' || args[0] === '-help' ? [`-${args[0]}`] : args;
    await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? STATUS.done : STATUS.usage;
  }
  return status;
}

type Action = (words: readonly string[], given: Flags) => Promise<void>;

function declare(
  program: Command,
  subcommand: Subcommand,
  section: HelpSection,
  action: Action,
): void {
  const path = subcommand.name.split(' ');
  const last = path.pop();
  const parent = path.reduce((above, name) => parentCommand(above, name, section), program);
  const isDefault = subcommand.isDefault ?? last === 'list';
  const command = parent.command(`${last} ${subcommand.args ?? ''}`.trim(), { isDefault });
  if (isDefault && subcommand.args === undefined) refuseOtherCommands(parent, command);
  if (parent === program) command.helpGroup(section.heading);
  command.description(subcommand.help).action(async () => action(command.args, command.opts()));
  for (const { flags, help, read, isNeeded = false, isRepeatable } of subcommand.options ?? []) {
    const option = new Option(flags, help).makeOptionMandatory(isNeeded);
    command.addOption(
      read === undefined ? option : option.argParser(read as (text: string) => unknown),
    );
    if (option.required && !option.variadic && !isRepeatable) refuseRepetition(command, option);
  }
}

/** The parser would take a misspelled command for an argument of the default command. */
function refuseOtherCommands(parent: Command, defaultCommand: Command): void {
  parent.hook('preSubcommand', ({ args: [word], commands }, chosen) => {
    if (chosen !== defaultCommand || word === undefined) return;
    if (word === chosen.name() || word.startsWith('-')) return;
    const names = commands.map((command) => command.name());
    parent.error(`error: unknown command '${word}'${didYouMean(word, names)}`);
  });
}

/** The parser would keep only the last value, and drop a filter without a word. */
function refuseRepetition(command: Command, option: Option): void {
  let count = 0;
  command.on(`option:${option.name()}`, () => {
    if (++count > 1) command.error(`error: ${option.long} is given twice`);
  });
}

function parentCommand(above: Command, name: string, section: HelpSection): Command {
  const known = above.commands.find((command) => command.name() === name);
  if (known !== undefined) return known;
  const command = above.command(name).description(section.parents?.[name] ?? '');
  return above.parent === null ? command.helpGroup(section.heading) : command;
}

async function execute(
  subcommand: Subcommand,
  words: readonly string[],
  given: Flags,
  options: GlobalFlags,
  terminal: Terminal,
): Promise<number> {
  let session: CliSession | null = null;
  try {
    const file = options.profile ?? terminal.env.HELIOS_PROFILE;
    const profile = file && subcommand.isOffline !== true ? await readProfile(file) : null;
    const at = await resolveAddress(options, profile?.url ?? terminal.env.VALKEY_URL);
    const flags = { ...profile?.files, ...options };
    session = openSession(flags, terminal, withProfileLogin(at, profile, options));
    session.listsSecretFile = profile?.files.lists_secret_file;
    session.namedCluster = options;
    const run = subcommand.run.bind(null, { session, args: words, given });
    const action = subcommand.audit?.(words, given);
    const answer = await (action === undefined ? run() : runAudited(session, action, run));
    if (answer === undefined) return STATUS.done;
    if (session.isJson) terminal.out(jsonOf(answer.data));
    else for (const line of answer.lines) terminal.out(line);
    return answer.status ?? STATUS.done;
  } catch (error) {
    return reportError(error, terminal);
  } finally {
    session?.close();
  }
}

function reportError(error: unknown, terminal: Terminal): number {
  const text = error instanceof Error ? error.message : String(error);
  const isKnown =
    error instanceof CliError ||
    error instanceof RefusedChangeError ||
    error instanceof OperationalError ||
    isErrorReply(error);
  if (!isKnown && !(error instanceof UnreachableError)) throw error;
  for (const line of text.split('\n')) terminal.error(`helios-cli: ${line.replace(/^ERR /, '')}`);
  const isUnknown =
    error instanceof UnreachableError ? error.sent : classifyReply(error) === 'unknown';
  return isUnknown ? STATUS.unknown : STATUS.failed;
}

function openSession(options: GlobalFlags, terminal: Terminal, at: StoreAddress): CliSession {
  const { env } = terminal;
  const password = options.password ?? (at.password || passwordFromEnvironment(env));
  const urls = commandLine().filter((word) => /:\/\/.*@/.test(word));
  const secrets = [password, ...urls].filter((secret) => secret !== '');
  hideInProcessList(secrets, REDACTED);
  const username = options.user ?? at.username;
  const tls = at.tls || options.tls === true;
  const address = { ...at, username, password, tls };
  return new CliSession(terminal, options.json === true, address, () => tlsOptions(options));
}

function passwordFromEnvironment(env: Terminal['env']): string {
  const { HELIOS_PASSWORD: password = '', HELIOS_PASSWORD_FILE: file = '' } = env;
  if (password !== '' || file === '') return password;
  const secret = readSecret(file);
  if (secret instanceof InvalidValue) throw new CliError(`HELIOS_PASSWORD_FILE: ${secret.what}`);
  return secret;
}

/** The profile's password is not used with --url, or for another user. */
function withProfileLogin(
  at: StoreAddress,
  profile: ClientProfile | null,
  { url, user }: GlobalFlags,
): StoreAddress {
  if (profile === null || url !== undefined) return at;
  const { tls, username, password } = profile.address;
  const isSameUser = user === undefined || user === (username || 'default');
  return { ...at, tls, username, password: isSameUser ? password : '' };
}

/** Precedence: --host, --url, --port, the profile, VALKEY_URL. */
async function resolveAddress(
  { host, port, url }: GlobalFlags,
  fromEnvironment: string | undefined,
): Promise<StoreAddress> {
  const usual = `valkey://127.0.0.1:${port ?? DEFAULT_PORT}`;
  const others = url ?? (port === undefined && fromEnvironment ? fromEnvironment : usual);
  const text =
    host === undefined ? others : `valkey://${withDefaultPort(host, port ?? DEFAULT_PORT)}`;
  const found = parseStoreUrl(text);
  if (typeof found !== 'string') {
    const { service } = found;
    if (service === undefined) return found;
    const named = await resolveSrvHosts(service, []).catch((error: unknown) => {
      throw new CliError(`no nodes found for ${service}: ${reasonOf(error)}`);
    });
    return { ...found, hosts: named };
  }
  const name = host !== undefined ? '--host' : url !== undefined ? '--url' : 'VALKEY_URL';
  throw new CliError(`${name}: ${found}`);
}

function withDefaultPort(text: string, port: number): string {
  const each = text.split(',').map((word) => {
    const host = isIPv6(word) ? `[${word}]` : word;
    return /(?:^[^:]*|\])$/.test(host) ? `${host}:${port}` : host;
  });
  return each.join(',');
}

function tlsOptions({ cacert, cert, key, insecure }: GlobalFlags): ConnectionOptions {
  const files = Object.entries({ ca: cacert, cert, key }).filter(([, file]) => file !== undefined);
  const read = files.map(([name, file]) => [
    name,
    withCliError(() => asciiText(readFileSync(file!))),
  ]);
  return { ...Object.fromEntries(read), rejectUnauthorized: insecure !== true };
}

function parsePort(text: string): number {
  const port = Number(text);
  if (Number.isInteger(port) && port >= 1 && port <= 65_535) return port;
  throw new InvalidArgumentError('expected a number from 1 to 65535');
}
