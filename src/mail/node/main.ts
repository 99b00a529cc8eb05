// The entry point of helios-smtp.

import { packageVersion, systemProcess } from '../../platform/process.js';
import { askSecret } from '../../platform/terminal.js';
import { systemClock } from '../../platform/time/clock.js';
import { type MainInput, reportingErrors, runDaemon } from '../../service/daemon.js';
import { hashPassword } from '../access/password-hash.js';
import { DnsMonitor } from '../lists/dns-monitor.js';
import { systemMailPlatform } from '../platform/mail-platform.js';
import { mailCertificates } from '../settings/certificate-files.js';
import { loadMailConfig } from '../settings/config.js';
import { readFiles } from '../settings/key-files.js';
import { MAIL } from '../settings/settings.js';
import { configWarnings } from '../settings/warnings.js';
import { openMailLog } from '../telemetry/mail-log-lines.js';
import { SmtpNode } from './node.js';

const HASH_PASSWORD_FLAG = /^--?hash-password$/;

/**
 * Returns the exit code, or null if the daemon is running. A test cluster passes `prepare` to
 * change the node before it starts.
 */
export function main(input: MainInput, prepare?: (node: SmtpNode) => void): Promise<number | null> {
  if (input.argv.some((word) => HASH_PASSWORD_FLAG.test(word))) {
    return reportingErrors(MAIL.name, input, () => printHash(input));
  }
  const load = () => loadMailConfig(input, systemProcess.hostname);
  return runDaemon(input, {
    program: MAIL,
    load,
    readFiles,
    warnings: (config, { greylistExemptions, recipientFile }) => [
      ...configWarnings(config),
      ...greylistExemptions.warnings,
      ...(recipientFile?.warnings ?? []),
    ],
    certificates: mailCertificates,
    openLog: openMailLog,
    create(config, files, log, configStatus) {
      const node = new SmtpNode(
        { config, ...files, platform: systemMailPlatform, log },
        configStatus,
        packageVersion(),
      );
      prepare?.(node);
      return {
        async start() {
          await node.start();
          const { lists, store } = node.service;
          lists.monitor = new DnsMonitor(store, systemClock, log.child('lists'));
        },
        stop: () => node.stop(),
        reload: (next, nextFiles) => node.reload({ config: next, ...nextFiles }),
      };
    },
  });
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
