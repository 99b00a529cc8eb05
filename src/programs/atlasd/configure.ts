// Start-up of helios-atlasd: loads the settings, handles --help, --version and --check-config, and
// reports all configuration errors together.

import { locationProblem } from '../../base/addresses/backup-location.js';
import { ConfigError } from '../../config/problem.js';
import { infoText } from '../../config/show.js';
import type { Invocation } from '../../config/sources.js';
import { systemClock } from '../../platform/time/clock.js';
import { certificateProblems } from '../../service/reloader.js';
import { ATLASD } from '../../store/settings/atlas-settings.js';
import { type Config, loadConfig } from '../../store/settings/load.js';
import { storeCertificates } from '../../store/settings/reload.js';

export interface Printer {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
}

/**
 * A valid configuration, or the exit status: 0 after --help and similar, 2 for an invalid
 * configuration.
 */
export type ConfigOrExit =
  | { readonly config: Config; readonly exitCode: null }
  | { readonly config: null; readonly exitCode: 0 | 2 };

/** `validate` may throw a ConfigError too. */
export function configure(
  invocation: Invocation,
  output: Printer,
  validate: (config: Config) => void = () => {},
): ConfigOrExit {
  try {
    const command = loadConfig(invocation);
    if ('config' in command) validate(command.config);
    if (command.do === 'run') return { config: command.config, exitCode: null };
    output.out(infoText(ATLASD, command));
    const notes = command.do === 'check' ? warningsOf(command.config) : [];
    for (const note of notes) output.err(`helios-atlasd: ${note}\n`);
    return { config: null, exitCode: 0 };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    for (const problem of error.problems) output.err(`helios-atlasd: ${problem}\n`);
    return { config: null, exitCode: 2 };
  }
}

function warningsOf(config: Config): string[] {
  const problem = locationProblem(config.backupTo);
  return [
    ...config.notes,
    ...(problem === '' ? [] : [`${config.origins.backupTo.label}: backups will fail: ${problem}`]),
    ...certificateProblems(storeCertificates(config), systemClock.now()),
  ];
}
