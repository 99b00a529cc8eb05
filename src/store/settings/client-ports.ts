// Derives and validates the plaintext and TLS client ports. The HTTP API uses TLS if a certificate
// is configured.

import { OperationalError } from '../../base/errors.js';
import { type Endpoint, formatEndpoint, isLoopback, isWildcard } from '../../config/endpoint.js';
import type { Loaded, Rule } from '../../config/sources.js';
import { openTls, type TlsFiles } from '../platform/connections/tls-port.js';
import type { AtlasSettings, AtlasValues } from './atlas-settings.js';

type LoadedSettings = Loaded<AtlasSettings>;

type PeerSettings = Pick<AtlasValues, 'raftPeers' | 'raftSeedNodes'>;

function peerEndpoints({ raftPeers, raftSeedNodes }: PeerSettings): readonly Endpoint[] {
  return [...raftPeers.map(({ address }) => address), ...raftSeedNodes];
}

/** True if peers or seed nodes are configured, and all have loopback addresses. */
export function arePeersLocal(values: PeerSettings): boolean {
  const others = peerEndpoints(values);
  return others.length > 0 && others.every(({ host }) => isLoopback(host));
}

/** Additional members on the same machine add an offset to both default ports. */
const DEFAULT_RAFT_PORT = 7000;
const DEFAULT_CLIENT_PORT = 6379;
const PORT_OFFSET_MAX = 100;

/**
 * The default client address. Members on one machine cannot share a port, so the client port gets
 * the same offset as the Raft port (7001 gives 6380). A RivetQ command line (`isRivetq`) has no
 * Redis port, so there the offset applies even without peers.
 */
export function defaultListenAddress(
  values: PeerSettings & Pick<AtlasValues, 'raftEnabled' | 'raftAddr'>,
  isRivetq: boolean,
): string {
  const { raftEnabled, raftAddr: own } = values;
  const isLocal = isWildcard(own.host) || isLoopback(own.host);
  const distance = own.port - DEFAULT_RAFT_PORT;
  const isOther = raftEnabled && isLocal && distance > 0 && distance < PORT_OFFSET_MAX;
  const follows =
    isOther && (arePeersLocal(values) || (isRivetq && peerEndpoints(values).length === 0));
  return `:${DEFAULT_CLIENT_PORT + (follows ? distance : 0)}`;
}

/** Whether clients can connect over TCP without TLS. */
export function hasPlainPort({
  listen,
  tlsPort,
  unixSocket,
}: Pick<AtlasValues, 'listen' | 'tlsPort' | 'unixSocket'>): boolean {
  return listen.port !== 0 || (tlsPort === 0 && unixSocket === '');
}

/** Whether any port for clients uses TLS. */
export function usesTls({
  tlsPort,
  tlsCertFile,
  gatewayListen,
}: Pick<AtlasValues, 'tlsPort' | 'tlsCertFile' | 'gatewayListen'>): boolean {
  return tlsPort !== 0 || (gatewayListen !== null && tlsCertFile !== '');
}

/** The advertised URL of the HTTP API; empty if the API is off or uses an ephemeral port. */
export function httpUrlOf({
  gatewayListen: at,
  advertiseAddr,
  tlsCertFile,
}: Pick<AtlasValues, 'gatewayListen' | 'advertiseAddr' | 'tlsCertFile'>): string {
  if (at === null || at.port === 0) return '';
  const host = isWildcard(at.host) ? advertiseAddr.host : at.host;
  return `${tlsCertFile === '' ? 'http' : 'https'}://${formatEndpoint({ host, port: at.port })}`;
}

export function tlsFilesOf(values: AtlasValues): TlsFiles {
  const { tlsCertFile: cert, tlsKeyFile: key, tlsCaCertFile: ca, tlsAuthClients } = values;
  return { cert, key, ca, clientCertificates: tlsAuthClients };
}

/** Whether clients of the HTTP and gRPC APIs need a certificate. */
export function httpClientCertificates(values: AtlasValues): TlsFiles['clientCertificates'] {
  const { gatewayTlsAuthClients: own, tlsAuthClients } = values;
  return own === 'inherit' ? tlsAuthClients : own;
}

/** Without a CA, any certificate from a public CA would pass. */
export function gatewayCaProblem(values: AtlasValues): string | null {
  const { gatewayTlsAuthClients: own, tlsCertFile, tlsCaCertFile } = values;
  if (own === 'inherit' || own === 'no' || (tlsCertFile !== '' && tlsCaCertFile !== ''))
    return null;
  return 'client certificates need TLS and a CA; expected atlas.tls_cert_file and atlas.tls_ca_cert_file';
}

/** The limit of Linux. Node.js would silently truncate a longer path. */
const SOCKET_PATH_BYTES_MAX = 107;

export const UNIX_SOCKET_RULE: Rule<AtlasSettings> = {
  about: ['unixSocket', 'unixSocketPerm'],
  check({ values, origins, problems }) {
    if (values.unixSocket === '') return;
    if (Buffer.byteLength(values.unixSocket) > SOCKET_PATH_BYTES_MAX) {
      problems.add(
        origins.unixSocket.label,
        `is too long; expected at most ${SOCKET_PATH_BYTES_MAX} bytes`,
      );
    }
    if (!/^[0-7]{1,3}$/.test(String(values.unixSocketPerm))) {
      problems.add(
        origins.unixSocketPerm.label,
        'is not a file mode; expected octal digits, such as 770',
      );
    }
  },
};

export const TLS_RULES: readonly Rule<AtlasSettings>[] = [
  {
    about: ['gatewayTlsAuthClients', 'tlsCertFile', 'tlsCaCertFile'],
    check({ values, origins, problems }) {
      const problem = gatewayCaProblem(values);
      if (problem !== null) problems.add(origins.gatewayTlsAuthClients.label, problem);
    },
  },
  {
    about: [
      ...(['tlsPort', 'gatewayListen', 'tlsCertFile', 'tlsKeyFile'] as const),
      ...(['tlsCaCertFile', 'tlsAuthClients'] as const),
    ],
    check: (atlas) => {
      if (!usesTls(atlas.values)) return;
      checkClientCa(atlas);
      if (hasCertificate(atlas)) checkTlsFiles(atlas);
    },
  },
];

function tlsSettingLabel({ values, origins }: LoadedSettings): string {
  return (values.tlsPort === 0 ? origins.gatewayListen : origins.tlsPort).label;
}

function hasCertificate(atlas: LoadedSettings): boolean {
  const { values, problems } = atlas;
  if (values.tlsCertFile !== '' && values.tlsKeyFile !== '') return true;
  problems.add(
    tlsSettingLabel(atlas),
    'TLS needs a certificate; expected atlas.tls_cert_file and atlas.tls_key_file as well',
  );
  return false;
}

function checkClientCa(atlas: LoadedSettings): void {
  const { values, problems } = atlas;
  const { tlsAuthClients, tlsCaCertFile } = values;
  const isUnused = values.tlsPort === 0 && values.gatewayTlsAuthClients !== 'inherit';
  if (isUnused || tlsAuthClients === 'no' || tlsCaCertFile !== '') return;
  problems.add(
    tlsSettingLabel(atlas),
    `tls_auth_clients is ${tlsAuthClients}, so clients need a certificate; expected the CA ` +
      'that signs them in atlas.tls_ca_cert_file, or -tls-auth-clients=no',
  );
}

function checkTlsFiles({ values, origins, problems }: LoadedSettings): void {
  try {
    openTls(tlsFilesOf(values));
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    problems.add(origins.tlsCertFile.label, error.message);
  }
}
