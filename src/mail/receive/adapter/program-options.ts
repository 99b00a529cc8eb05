// Validates the options that a program gives to createServer(), and combines them with ours.
// program-checks.ts combines the callbacks.

import type { SMTPServerOptions } from 'smtp-server';
import { OperationalError } from '../../../base/errors.js';
import { closestName, didYouMean } from '../../../base/suggest.js';
import type { MailConfig } from '../../settings/settings.js';
import { RULES } from './custom-servers.js';
import { missingCertificate } from './sample-key.js';

/**
 * The options of smtp-server. Each callback runs before the node's own checks: `done()` continues
 * with them, and `done(error)` refuses the command.
 */
export interface CustomServerOptions extends SMTPServerOptions {
  /** Callbacks that run once the node's own checks have passed. */
  after?: Pick<SMTPServerOptions, 'onConnect' | 'onMailFrom' | 'onRcptTo'> | undefined;
}

const AFTER_CALLBACKS = ['onConnect', 'onMailFrom', 'onRcptTo'];
const CALLBACKS = [...AFTER_CALLBACKS, 'onAuth', 'onData', 'onSecure', 'onClose'];
/** If one of these is misspelt, the server is less strict than its author thinks. */
const STRICT_OPTIONS = [
  'after',
  'authMethods',
  'authOptional',
  'disabledCommands',
  'maxClients',
  'maxRecipients',
  'requestCert',
  'rejectUnauthorized',
  'sniOptions',
];

/** Throws E_CONFIG if an option would be ignored or is unsafe. */
export function customServerOptions(
  program: CustomServerOptions,
  ours: SMTPServerOptions,
  config: MailConfig,
): SMTPServerOptions {
  checkOptions(program);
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
    hideREQUIRETLS: true,
  };
  const problem = missingCertificate(config, options);
  if (problem !== null) throw configError(problem);
  return options;
}

function checkOptions(program: CustomServerOptions): void {
  if (RULES in program) throw configError('createServer() adds serverOptions by itself; omit them');
  checkCallbacks(
    Object.entries(program).filter(([name]) => /^on[A-Z]/.test(name)),
    CALLBACKS,
    '',
  );
  checkCallbacks(Object.entries(program.after ?? {}), AFTER_CALLBACKS, 'after.');
  for (const name of Object.keys(program)) {
    const meant = closestName(name, STRICT_OPTIONS) ?? name;
    if (meant !== name)
      throw configError(`createServer() has no option ${name} (did you mean "${meant}"?)`);
  }
  if (Boolean(program.key) !== Boolean(program.cert))
    throw configError('createServer() needs both key and cert, or neither');
}

function configError(text: string): OperationalError {
  return new OperationalError('E_CONFIG', text);
}

/** A misspelt callback would leave out a check without a word. */
function checkCallbacks(given: [string, unknown][], known: string[], prefix: string): void {
  for (const [name, callback] of given) {
    if (!known.includes(name)) {
      const hint = didYouMean(name, known) || `; expected ${known.join(', ')}`;
      throw configError(`createServer() has no callback ${prefix}${name}${hint}`);
    }
    if (callback !== undefined && typeof callback !== 'function')
      throw configError(`${prefix}${name} of createServer() must be a function`);
  }
}
