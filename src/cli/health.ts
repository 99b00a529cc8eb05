// Health check of the container image: exit status 0 if the atlasd serves clients, whatever its
// password is. Usage: `node dist/cli/health.js [[rediss://]host:port | unix:path]`. In the image
// the default is the address that the node has published. Elsewhere it is HELIOS_LISTEN or port
// 6379, and if that has port 0, TLS at HELIOS_TLS_PORT.

import { existsSync, readFileSync } from 'node:fs';
import { asciiText } from '../base/text/text-encoding.js';
import { isWildcard, parseEndpoint } from '../config/endpoint.js';
import { InvalidValue } from '../config/problem.js';
import { isKubernetesServiceVariable } from '../config/service-variables.js';
import { type ProbeTarget, probeStore } from '../programs/cluster/probe.js';
import { PROBE_FILE, type ProbeFile } from '../store/settings/probe-file.js';

const { HELIOS_LISTEN = ':6379', HELIOS_TLS_PORT: tls = '' } = process.env;
const tlsPort = isKubernetesServiceVariable('HELIOS_TLS_PORT', tls) ? '' : tls;
const probePath = process.env[PROBE_FILE] ?? '';
const publishedProbe = existsSync(probePath)
  ? (JSON.parse(readFileSync(probePath, 'utf8')) as ProbeFile)
  : null;
const certFile = publishedProbe?.certFile ?? process.env.HELIOS_TLS_CERT_FILE;
const keyFile = publishedProbe?.keyFile ?? process.env.HELIOS_TLS_KEY_FILE;

function parseTarget(text: string): ProbeTarget | InvalidValue {
  if (text.startsWith('unix:')) return { host: '', port: 0, path: text.slice('unix:'.length) };
  const endpoint = parseEndpoint(text.replace(/^rediss:\/\//, ''), true);
  if (endpoint instanceof InvalidValue) return endpoint;
  const { host, port } = endpoint;
  const isTls = text.startsWith('rediss:') || (port === 0 && tlsPort !== '');
  return {
    host: isWildcard(host) ? '127.0.0.1' : host,
    port: port === 0 ? Number(tlsPort) : port,
    tls: isTls ? tlsOptions() : null,
  };
}

/** Uses the node's certificate for mTLS. The probe sends no secrets, so it skips verification. */
function tlsOptions(): NonNullable<ProbeTarget['tls']> {
  const identity =
    certFile && keyFile
      ? { cert: asciiText(readFileSync(certFile)), key: asciiText(readFileSync(keyFile)) }
      : {};
  return { ...identity, rejectUnauthorized: false };
}

const target = parseTarget(process.argv[2] ?? publishedProbe?.address ?? HELIOS_LISTEN);
if (target instanceof InvalidValue) {
  process.stderr.write(`health: ${target.what}; expected host:port\n`);
  process.exitCode = 2;
} else {
  const problem = await probeStore(target);
  if (problem !== null) process.stderr.write(`health: ${problem}\n`);
  process.exitCode = problem === null ? 0 : 1;
}
