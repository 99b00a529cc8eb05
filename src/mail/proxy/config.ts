// Loads the configuration of helios-proxy from flags, environment variables and YAML.

import {
  type Invocation,
  type Loaded,
  type ParsedInvocation,
  readCommand,
} from '../../config/sources.js';
import { SHARED_RULES } from '../settings/config.js';
import { PROXY, type ProxySettings } from './settings.js';

/** Throws ConfigError with all problems. */
export function loadProxyConfig(invocation: Invocation): ParsedInvocation<Loaded<ProxySettings>> {
  return readCommand(PROXY, invocation, (sources, options) => {
    sources.takeOptions(options);
    return sources.finish(SHARED_RULES, {});
  });
}
