// The process `helios-smtp`: command line, files, signals and exit codes. Exit codes: 0 stopped by
// a signal, 1 could not start, 2 invalid command line or configuration.

import { OperationalError } from '../../base/errors.js';
import { REDACTED } from '../../config/kinds.js';
import { ConfigError } from '../../config/problem.js';
import { answerText } from '../../config/show.js';
import { type Invocation, secretWords } from '../../config/sources.js';
import { systemClock } from '../../platform/clock.js';
import { systemEntropy } from '../../platform/entropy.js';
import { hideInProcessList, packageVersion, systemProcess } from '../../platform/process.js';
import { tellStarted } from '../../platform/service-manager.js';
import { askSecret } from '../../platform/terminal.js';
import { allowWarnings } from '../address/access-list.js';
import { loadMailConfig } from '../config.js';
import { readFiles } from '../key-files.js';
import { hashPassword } from '../receive/password-hash.js';
import { MAIL, type MailConfig, mailSettings } from '../settings.js';
import { obeySignals } from '../signals.js';
import { openMailLog } from '../status/mail-log-lines.js';
import { SmtpNode } from './node.js';

export interface MainInput extends Invocation {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
}

const HASH_PASSWORD = /^--?hash-password$/;

/** The exit code, or null if the node is running and will end the process itself. */
export async function main(input: MainInput): Promise<number | null> {
  try {
    if (input.argv.some((word) => HASH_PASSWORD.test(word))) return await printHash(input);
    const command = loadMailConfig(input, systemProcess.hostname);
    if (command.do !== 'run') {
      const notes =
        command.do === 'check'
          ? [...command.config.notes, ...checkFiles(command.config.values)]
          : [];
      input.out(answerText(MAIL, command));
      for (const note of notes) input.err(`helios-smtp: ${note}\n`);
      return 0;
    }
    const config = command.config.values;
    hideInProcessList(secretWords(mailSettings, command.config.origins), REDACTED);
    const files = readFiles(config);
    const log = openMailLog(config);
    log.info('Starting', { version: packageVersion() });
    for (const note of command.config.notes) log.warn(note);
    const random = (): number => systemEntropy.seed48() / 2 ** 48;
    const node = new SmtpNode({ config, ...files, clock: systemClock, log, random });
    obeySignals(node, log, () => {
      const again = loadMailConfig(input, systemProcess.hostname);
      if (again.do !== 'run') return;
      const { values: next, notes } = again.config;
      node.reload({ config: next, ...readFiles(next) });
      log.setLevel(next.logLevel);
      for (const note of notes) log.warn(note);
    });
    await node.start();
    await tellStarted(log);
    return null;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    for (const line of error.message.split('\n')) input.err(`helios-smtp: ${line}\n`);
    return error instanceof ConfigError ? 2 : 1;
  }
}

/** Returns the warnings that a node would log at start. Throws ConfigError. */
function checkFiles(config: MailConfig): readonly string[] {
  const { recipientFile, greylistExemptions } = readFiles(config);
  return [
    ...allowWarnings(config.allow),
    ...greylistExemptions.warnings,
    ...(recipientFile?.warnings ?? []),
  ];
}

async function printHash({ out, err }: MainInput): Promise<number> {
  const password = await askSecret('Password: ');
  if (password === '') {
    err('helios-smtp: no password; expected one as a line of the standard input\n');
    return 2;
  }
  out(`${await hashPassword(password)}\n`);
  return 0;
}
