// The entry point of helios-proxy.

import { createSecureContext, type SecureContext } from 'node:tls';
import { pathToFileURL } from 'node:url';
import { reasonOf } from '../../base/errors.js';
import { ConfigError } from '../../config/problem.js';
import { createLogger } from '../../observe/logger.js';
import { systemClock } from '../../platform/time/clock.js';
import { type MainInput, runDaemon } from '../../service/daemon.js';
import { mailCertificates } from '../settings/certificate-files.js';
import { readKeyFiles } from '../settings/key-files.js';
import type { Chooser } from './balance.js';
import { loadProxyConfig } from './config.js';
import { SmtpProxy } from './proxy.js';
import { PROXY, proxySettings } from './settings.js';

interface ProxyInput extends MainInput {
  /** The caller's `import()`. V8 does not allow dynamic imports in code from a code cache. */
  readonly load: (url: string) => Promise<{ readonly default?: unknown }>;
}

/** Returns the exit code, or null if the daemon is running. */
export function main(input: ProxyInput): Promise<number | null> {
  return runDaemon(input, {
    program: PROXY,
    load: () => loadProxyConfig(input),
    readFiles: readKeyFiles,
    certificates: mailCertificates,
    openLog: ({ logLevel: level, logFormat: format }) => createLogger({ level, format, file: '' }),
    async create(config, { tls, storeTls }, log, configStatus) {
      const proxy = new SmtpProxy(
        {
          config,
          tls: tls && tlsContextOf(tls),
          storeTls,
          chooser: await loadChooser(config.chooser, input),
          clock: systemClock,
          log,
        },
        configStatus,
      );
      return {
        start: () => proxy.start(),
        stop: () => proxy.stop(),
        reload: (next, files) =>
          proxy.reload({ ...files, config: next, tls: files.tls && tlsContextOf(files.tls) }),
      };
    },
  });
}

function tlsContextOf(tls: { readonly cert: string; readonly key: string }): SecureContext {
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
