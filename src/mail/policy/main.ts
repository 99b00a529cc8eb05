// The entry point of helios-policy.

import { createLogger } from '../../observe/logger.js';
import { systemProcess } from '../../platform/process.js';
import { systemClock } from '../../platform/time/clock.js';
import { type MainInput, runDaemon } from '../../service/daemon.js';
import { allowlistWarnings } from '../address/access-list.js';
import { GreylistExemptions } from '../limits/greylist-exemptions.js';
import { mailCertificates } from '../settings/certificate-files.js';
import { readStoreFiles } from '../settings/key-files.js';
import { loadPolicyConfig } from './config.js';
import { PolicyServer } from './policy-server.js';
import { POLICY } from './settings.js';

/** Returns the exit code, or null if the daemon is running. */
export function main(input: MainInput): Promise<number | null> {
  const load = () => loadPolicyConfig(input, systemProcess.hostname);
  return runDaemon(input, {
    program: POLICY,
    load,
    readFiles: readStoreFiles,
    warnings: (config) => [
      ...allowlistWarnings(config.allow),
      ...new GreylistExemptions(config).warnings,
    ],
    certificates: mailCertificates,
    openLog: ({ logLevel: level, logFormat: format }) => createLogger({ level, format, file: '' }),
    create: (config, storeTls, log, configStatus) =>
      new PolicyServer({ config, storeTls, clock: systemClock, log }, configStatus),
  });
}
