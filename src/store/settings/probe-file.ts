// Tells the health check of the container image where this node listens. The check is a separate
// process, and sees neither the node's options nor its configuration files.

import { formatEndpoint } from '../../config/endpoint.js';
import type { AtlasValues } from './atlas-settings.js';
import { hasPlainPort } from './client-ports.js';

/** The environment variable that names the file. */
export const PROBE_FILE = 'HELIOS_IMAGE_PROBE';

export interface ProbeFile {
  /** `host:port`, `rediss://host:port` or `unix:path`. */
  readonly address: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export function probeFileOf(values: AtlasValues): ProbeFile {
  return { address: addressOf(values), certFile: values.tlsCertFile, keyFile: values.tlsKeyFile };
}

function addressOf(values: AtlasValues): string {
  const { listen, tlsPort, unixSocket } = values;
  if (hasPlainPort(values)) return formatEndpoint(listen);
  if (unixSocket !== '') return `unix:${unixSocket}`;
  return `rediss://${formatEndpoint({ host: listen.host, port: tlsPort })}`;
}
