// Daemon start-up. Every daemon runs startDaemon(). The mail daemons also share their command line,
// runDaemon(); helios-atlasd parses its own, because it accepts the options of redis-server too.

import { assert } from '../base/assert.js';
import { OperationalError } from '../base/errors.js';
import type { ConfigStatus } from '../base/reports/config-status.js';
import { REDACTED } from '../config/kinds.js';
import { ConfigError } from '../config/problem.js';
import type { Program, Rows, Setting, Values } from '../config/setting.js';
import { infoText } from '../config/show.js';
import {
  type Invocation,
  type Loaded,
  type ParsedInvocation,
  secretArguments,
} from '../config/sources.js';
import type { LogOutput } from '../observe/logger.js';
import type { CertificateFiles } from '../platform/network/credential-files.js';
import { hideInProcessList, packageVersion } from '../platform/process.js';
import { notifyReady } from '../platform/service-manager.js';
import { systemClock } from '../platform/time/clock.js';
import { type CredentialFiles, certificateProblems, Reloader, secretFilesOf } from './reloader.js';
import { handleSignals, type SignalTarget } from './signals.js';

export interface DaemonService extends SignalTarget {
  /** Resolves when the daemon accepts clients. */
  start(): Promise<void>;
}

interface Startup {
  readonly log: LogOutput;
  /** Command-line arguments to hide from `ps`. */
  readonly secrets: readonly string[];
  /** Warnings about the configuration. */
  readonly notes: readonly string[];
  create(): DaemonService | Promise<DaemonService>;
}

/** Creates and starts the service, handles its signals, and notifies systemd. */
export async function startDaemon({ log, secrets, notes, create }: Startup): Promise<void> {
  hideInProcessList(secrets, REDACTED);
  log.info('Starting', { version: packageVersion() });
  for (const note of notes) log.warn(note);
  const service = await create();
  handleSignals(service, log);
  await service.start();
  await notifyReady(log);
}

export interface MainInput extends Invocation {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
}

interface ReloadableService<Config, Files> {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Returns the names of the changed settings that need a restart. Throws ConfigError. */
  reload(config: Config, files: Files): readonly string[];
}

type DaemonRows = Rows & { readonly logLevel: Setting<LogOutput['level']> };

interface DaemonSpec<R extends Rows, Files> {
  readonly program: Program<R>;
  /** Parses flags, environment variables and the configuration file. Throws ConfigError. */
  load(): ParsedInvocation<Loaded<R>>;
  /** Reads the files that the settings name, such as certificates. Throws ConfigError. */
  readFiles(config: Values<R>): Files;
  certificates(config: Values<R>): readonly CertificateFiles[];
  /** For -check-config: the warnings that the service would log at start-up. */
  warnings?(config: Values<R>, files: Files): readonly string[];
  openLog(config: Values<R>): LogOutput;
  create(
    config: Values<R>,
    files: Files,
    log: LogOutput,
    configStatus: () => ConfigStatus,
  ): ReloadableService<Values<R>, Files> | Promise<ReloadableService<Values<R>, Files>>;
}

/**
 * Answers -help, -version or -check-config, or starts the daemon. Returns null if the daemon is
 * running, otherwise the exit code: 0 success, 1 start-up failed, 2 invalid configuration.
 */
export function runDaemon<R extends DaemonRows, Files>(
  input: MainInput,
  spec: DaemonSpec<R, Files>,
): Promise<number | null> {
  const { program } = spec;
  return reportingErrors(program.name, input, async () => {
    const command = spec.load();
    if (command.do === 'help' || command.do === 'version') {
      input.out(infoText(program, command));
      return 0;
    }
    const { values, origins, notes } = command.config;
    const files = spec.readFiles(values);
    if (command.do === 'check') {
      const warnings = [
        ...(spec.warnings?.(values, files) ?? []),
        ...certificateProblems(spec.certificates(values), systemClock.now()),
      ];
      input.out(infoText(program, command));
      for (const line of [...notes, ...warnings]) input.err(`${program.name}: ${line}\n`);
      return 0;
    }
    const log = spec.openLog(values);
    const secrets = secretArguments(program.rows, origins);
    const create = () => createService(spec, command.config, files, log);
    await startDaemon({ log, secrets, notes, create });
    return null;
  });
}

async function createService<R extends DaemonRows, Files>(
  spec: DaemonSpec<R, Files>,
  initial: Loaded<R>,
  files: Files,
  log: LogOutput,
): Promise<DaemonService> {
  let current = initial;
  const filesOf = ({ values, origins }: Loaded<R>): CredentialFiles => ({
    certificates: spec.certificates(values),
    secrets: secretFilesOf(origins),
  });
  const use = ({ values }: Loaded<R>): readonly string[] =>
    service.reload(values, spec.readFiles(values));
  const reloader = new Reloader<void>({
    clock: systemClock,
    log,
    files: () => filesOf(current),
    reloadCertificates: () => use(current),
    prepare() {
      const command = spec.load();
      assert(command.do === 'run', 'the command line has not changed');
      const { config } = command;
      const apply = () => {
        const needsRestart = use(config);
        current = config;
        log.setLevel(config.values.logLevel as LogOutput['level']);
        for (const note of config.notes) log.warn(note);
        return { report: undefined, needsRestart };
      };
      return { files: filesOf(config), apply };
    },
  });
  const service = await spec.create(initial.values, files, log, () => reloader.status);
  return {
    async start() {
      await service.start();
      reloader.start();
    },
    stop() {
      reloader.stop();
      return service.stop();
    },
    reload: () => reloader.reload(),
  };
}

/** Turns an OperationalError from `run` into a message on standard error and an exit code. */
export async function reportingErrors(
  name: string,
  input: MainInput,
  run: () => Promise<number | null>,
): Promise<number | null> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    for (const line of error.message.split('\n')) input.err(`${name}: ${line}\n`);
    return error instanceof ConfigError ? 2 : 1;
  }
}
