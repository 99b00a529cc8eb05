// The process `helios-policy`. Exit codes as those of helios-smtp (mail/node/main.ts).

import { OperationalError } from '../../base/errors.js';
import { REDACTED } from '../../config/kinds.js';
import { ConfigError } from '../../config/problem.js';
import { answerText } from '../../config/show.js';
import { secretWords } from '../../config/sources.js';
import { createLogger } from '../../observe/logger.js';
import { systemClock } from '../../platform/clock.js';
import { hideInProcessList, packageVersion, systemProcess } from '../../platform/process.js';
import { tellStarted } from '../../platform/service-manager.js';
import { allowWarnings } from '../address/access-list.js';
import { readStoreFiles } from '../key-files.js';
import { GreylistExemptions } from '../limits/greylist-exemptions.js';
import type { MainInput } from '../node/main.js';
import { obeySignals } from '../signals.js';
import { loadPolicyConfig } from './config.js';
import { PolicyServer } from './policy-server.js';
import { POLICY, type PolicyConfig, policySettings } from './settings.js';

/** The exit code, or null if the server is running and will end the process itself. */
export async function main(input: MainInput): Promise<number | null> {
  try {
    const command = loadPolicyConfig(input, systemProcess.hostname);
    if (command.do !== 'run') {
      const notes =
        command.do === 'check'
          ? [...command.config.notes, ...checkFiles(command.config.values)]
          : [];
      input.out(answerText(POLICY, command));
      for (const note of notes) input.err(`helios-policy: ${note}\n`);
      return 0;
    }
    const config = command.config.values;
    hideInProcessList(secretWords(policySettings, command.config.origins), REDACTED);
    const storeTls = readStoreFiles(config);
    const log = createLogger({ level: config.logLevel, format: config.logFormat, file: '' });
    log.info('Starting', { version: packageVersion() });
    for (const note of command.config.notes) log.warn(note);
    const server = new PolicyServer({ config, storeTls, clock: systemClock, log });
    obeySignals(server, log, () => {
      const again = loadPolicyConfig(input, systemProcess.hostname);
      if (again.do !== 'run') return;
      const { values: next, notes } = again.config;
      server.reload(next);
      log.setLevel(next.logLevel);
      for (const note of notes) log.warn(note);
    });
    await server.start();
    await tellStarted(log);
    return null;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    for (const line of error.message.split('\n')) input.err(`helios-policy: ${line}\n`);
    return error instanceof ConfigError ? 2 : 1;
  }
}

/** Returns the warnings that a server would log at start. Throws ConfigError. */
function checkFiles(config: PolicyConfig): readonly string[] {
  readStoreFiles(config);
  return [...allowWarnings(config.allow), ...new GreylistExemptions(config).warnings];
}
