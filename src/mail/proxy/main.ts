// The process `helios-proxy`. Exit codes as those of helios-smtp (mail/node/main.ts).

import { createSecureContext, type SecureContext } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { REDACTED } from '../../config/kinds.js';
import { ConfigError } from '../../config/problem.js';
import { answerText } from '../../config/show.js';
import { secretWords } from '../../config/sources.js';
import { createLogger } from '../../observe/logger.js';
import { systemClock } from '../../platform/clock.js';
import { hideInProcessList, packageVersion } from '../../platform/process.js';
import { tellStarted } from '../../platform/service-manager.js';
import { readKeyFiles } from '../key-files.js';
import type { MainInput } from '../node/main.js';
import { obeySignals } from '../signals.js';
import type { Chooser } from './balance.js';
import { loadProxyConfig } from './config.js';
import { SmtpProxy } from './proxy.js';
import { PROXY, proxySettings } from './settings.js';

interface ProxyInput extends MainInput {
  /** `import` of the caller: V8 refuses it in the stored code of this program. */
  readonly load: (url: string) => Promise<{ readonly default?: unknown }>;
}

/** The exit code, or null if the proxy is running and will end the process itself. */
export async function main(input: ProxyInput): Promise<number | null> {
  try {
    const command = loadProxyConfig(input);
    if (command.do === 'check') readKeyFiles(command.config.values);
    if (command.do !== 'run') {
      input.out(answerText(PROXY, command));
      const notes = command.do === 'check' ? command.config.notes : [];
      for (const note of notes) input.err(`helios-proxy: ${note}\n`);
      return 0;
    }
    const config = command.config.values;
    hideInProcessList(secretWords(proxySettings, command.config.origins), REDACTED);
    const { tls, storeTls } = readKeyFiles(config);
    const log = createLogger({ level: config.logLevel, format: config.logFormat, file: '' });
    log.info('Starting', { version: packageVersion() });
    for (const note of command.config.notes) log.warn(note);
    const chooser = await loadChooser(config.chooser, input);
    const parts = {
      config,
      tls: tls && contextOf(tls),
      storeTls,
      chooser,
      clock: systemClock,
      log,
    };
    const proxy = new SmtpProxy(parts);
    obeySignals(proxy, log, () => {
      const again = readKeyFiles(config).tls;
      proxy.useCertificate(again && contextOf(again));
      log.info('Certificate read again; settings change with a restart');
    });
    await proxy.start();
    await tellStarted(log);
    return null;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    for (const line of error.message.split('\n')) input.err(`helios-proxy: ${line}\n`);
    return error instanceof ConfigError ? 2 : 1;
  }
}

function contextOf(tls: { readonly cert: string; readonly key: string }): SecureContext {
  return createSecureContext({ ...tls, minVersion: 'TLSv1.2' });
}

/** Throws ConfigError. */
async function loadChooser(path: string | null, { load }: ProxyInput): Promise<Chooser | null> {
  if (path === null) return null;
  const setting = proxySettings.chooser.path;
  try {
    const { default: chooser } = await load(pathToFileURL(path).href);
    if (typeof chooser === 'function') return chooser as Chooser;
  } catch (error) {
    throw new ConfigError([`${setting}: cannot load it: ${reasonOf(error)}`]);
  }
  throw new ConfigError([`${setting}: ${path} has no default export that is a function`]);
}
