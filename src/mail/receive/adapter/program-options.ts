// Validates the options that a program gives to createServer(), and combines them with ours.
// program-checks.ts combines the callbacks.

import type { SMTPServerOptions } from 'smtp-server';
import { OperationalError } from '../../../base/errors.js';
import { requireOptions } from '../../../base/library/options.js';
import type { MailConfig } from '../../settings/settings.js';
import { missingCertificate } from './sample-key.js';
import { AFTER_KINDS, type AfterCallbacks, SERVER_KINDS } from './server-option-kinds.js';

/**
 * The options of smtp-server. Each callback runs before the node's own checks: `done()` continues
 * with them, and `done(error)` refuses the command.
 */
export interface CustomServerOptions extends SMTPServerOptions {
  /** Callbacks that run once the node's own checks have passed. */
  after?: AfterCallbacks | undefined;
}

/** Throws E_CONFIG if an option would be ignored or is unsafe. */
export function customServerOptions(
  program: CustomServerOptions,
  ours: SMTPServerOptions,
  config: MailConfig,
): SMTPServerOptions {
  checkProgram(program, config);
  const given = Object.entries(program).filter(
    ([name, value]) => value !== undefined && name !== 'after',
  );
  // One certificate must not be combined with the key of the other.
  const { key, cert } = program.pfx || program.key ? program : ours;
  const options: SMTPServerOptions = {
    minVersion: 'TLSv1.2',
    ...ours,
    ...Object.fromEntries(given),
    key,
    cert,
    disabledCommands: [program.disabledCommands ?? []].flat(),
    size: Math.min(program.size || config.maxMessageBytes, config.maxMessageBytes),
  };
  const problem = missingCertificate(config, options);
  if (problem !== null) throw configError(problem);
  return options;
}

function checkProgram(program: CustomServerOptions, config: MailConfig): void {
  requireOptions('E_CONFIG', 'createServer(options)', program, SERVER_KINDS);
  requireOptions('E_CONFIG', 'createServer({ after })', program.after ?? {}, AFTER_KINDS);
  if (program.allowInsecureAuth && !config.authInsecure)
    throw configError('allowInsecureAuth needs the setting smtp.auth.allow_without_tls: true');
  if (Boolean(program.key) !== Boolean(program.cert))
    throw configError('createServer() needs both key and cert, or neither');
}

function configError(text: string): OperationalError {
  return new OperationalError('E_CONFIG', text);
}
