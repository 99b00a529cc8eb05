// Validation rules that involve several settings of helios-atlasd.

import { OperationalError } from '../../base/errors.js';
import { type Endpoint, formatEndpoint, isWildcard } from '../../config/endpoint.js';
import type { Setting } from '../../config/setting.js';
import type { Loaded, Rule } from '../../config/sources.js';
import { DISCOVERY_SECRET_LENGTH_MIN } from '../../platform/crypto/discovery-proof.js';
import { type AtlasSettings, type AtlasValues, atlasSettings } from './atlas-settings.js';
import { TLS_RULES } from './client-ports.js';

type LoadedSettings = Loaded<AtlasSettings>;
type SettingKey = keyof AtlasSettings;

const EXPECTED_SECRET = `expected at least ${DISCOVERY_SECRET_LENGTH_MIN} random characters (openssl rand -hex 16)`;

const DISCOVERY_RULE: Rule<AtlasSettings> = {
  about: ['discoveryMdns', 'discoverySecret', 'clusterSecret', 'requirepass', 'listen', 'tlsPort'],
  check({ values, origins, problems }) {
    const { discoveryMdns, discoverySecret: secrets, clusterSecret, requirepass } = values;
    const { label } = origins.discoverySecret;
    if (secrets.some(({ length }) => length < DISCOVERY_SECRET_LENGTH_MIN)) {
      problems.add(label, `is too short; ${EXPECTED_SECRET}`);
    } else if (secrets.some((secret) => secret === requirepass || clusterSecret.includes(secret))) {
      problems.add(label, 'equals cluster_secret or requirepass; expected a separate secret');
    }
    if (!discoveryMdns) return;
    if (secrets.length === 0)
      problems.add(label, `is required for multicast discovery; ${EXPECTED_SECRET}`);
    if (values.listen.port === 0 && values.tlsPort === 0) {
      problems.add(origins.listen.label, 'has no port to advertise; expected a fixed TCP port');
    }
  },
};

export const VALIDATION_RULES: readonly Rule<AtlasSettings>[] = [
  { about: ['maxmemory'], check: memorySizesHaveUnits },
  { about: ['raftEnabled', 'raftNodeId'], check: requireNodeId },
  { about: ['raftEnabled', 'raftPeers'], check: peersNeedRaft },
  { about: ['raftHeartbeatTimeout', 'raftElectionTimeout'], check: heartbeatBelowElection },
  { about: ['raftPeers', 'raftNodeId'], check: distinctPeers },
  { about: ['raftPeers', 'raftFormWithout'], check: formWithoutNamesPeers },
  { about: ['raftTlsKeyFile', 'raftTlsCertFile'], check: keyHasCertificate },
  { about: ['raftPeers', 'raftNodeId', 'raftAdvertiseAddr'], check: ownPeerMatches },
  { about: ['raftPeers', 'raftNodeId', 'raftAddr'], check: peersExcludeOwnAddress },
  {
    about: [
      ...(['listen', 'tlsPort', 'raftEnabled', 'raftAddr', 'gatewayListen'] as const),
      ...(['metricsPort', 'metricsEnabled'] as const),
    ],
    check: distinctListeners,
  },
  ...TLS_RULES,
  DISCOVERY_RULE,
];

function isSet({ origins }: LoadedSettings, key: SettingKey): boolean {
  return origins[key].source !== 'default';
}

function memorySizesHaveUnits({ values, origins, problems }: LoadedSettings): void {
  for (const key of ['maxmemory', 'memoryLimit', 'memoryCapacity'] as const) {
    if (values[key] === 0 || values[key] >= 1024 ** 2) continue;
    const { label, text } = origins[key];
    problems.add(label, `${text} is too small; expected 1mb or more, as in 512mb, or 0`);
  }
}

function requireNodeId(atlas: LoadedSettings): void {
  if (!atlas.values.raftEnabled || isSet(atlas, 'raftNodeId')) return;
  const { path } = atlasSettings.raftNodeId;
  atlas.problems.add(
    path,
    `is not set and raft is on; expected -raft-node-id, HELIOS_RAFT_NODE_ID or ${path} in the file`,
  );
}

function peersNeedRaft({ values, origins, problems }: LoadedSettings): void {
  if (values.raftEnabled || values.raftPeers.length === 0) return;
  problems.add(
    origins.raftPeers.label,
    'peers are given but raft is off; expected -raft=true as well, or no peers',
  );
}

function heartbeatBelowElection(atlas: LoadedSettings): void {
  const { values, origins, problems } = atlas;
  if (values.raftHeartbeatTimeout < values.raftElectionTimeout) return;
  const isHeartbeat = isSet(atlas, 'raftHeartbeatTimeout');
  problems.add(
    origins[isHeartbeat ? 'raftHeartbeatTimeout' : 'raftElectionTimeout'].label,
    `heartbeat ${origins.raftHeartbeatTimeout.text} is not below the election timeout ` +
      `${origins.raftElectionTimeout.text}; expected a fifth of it or less`,
  );
}

function distinctPeers({ values, origins, problems }: LoadedSettings): void {
  const { label } = origins.raftPeers;
  const ids = new Set<string>();
  const addresses = new Map<string, string>();
  for (const peer of values.raftPeers) {
    if (ids.has(peer.id)) {
      problems.add(label, `node id "${peer.id}" appears twice; expected each id once`);
    }
    ids.add(peer.id);
    const address = formatEndpoint(peer.address);
    const other = addresses.get(address);
    if (other !== undefined && other !== peer.id) {
      const both = `${other} and ${peer.id}`;
      problems.add(label, `${both} have the same address ${address}; expected one each`);
    }
    addresses.set(address, peer.id);
  }
}

function formWithoutNamesPeers({ values, origins, problems }: LoadedSettings): void {
  const ids = values.raftPeers.map(({ id }) => id);
  for (const id of values.raftFormWithout) {
    if (ids.includes(id)) continue;
    problems.add(
      origins.raftFormWithout.label,
      ids.length === 0
        ? `is set without ${atlasSettings.raftPeers.path}; expected both`
        : `"${id}" is not one of the peers; expected one of ${ids.join(', ')}`,
    );
  }
}

function keyHasCertificate(atlas: LoadedSettings): void {
  const both = ['raftTlsKeyFile', 'raftTlsCertFile'] as const;
  const missing = both.filter((key) => atlas.values[key] === '');
  if (missing.length !== 1) return;
  const [given] = both.filter((key) => !missing.includes(key));
  atlas.problems.add(
    atlas.origins[given!].label,
    `is set without ${atlasSettings[missing[0]!].path}; expected both`,
  );
}

function ownPeerMatches(atlas: LoadedSettings): void {
  const { raftPeers, raftNodeId, raftAdvertiseAddr } = atlas.values;
  const own = raftPeers.find((peer) => peer.id === raftNodeId);
  if (own === undefined || !isSet(atlas, 'raftAdvertiseAddr')) return;
  const listed = formatEndpoint(own.address);
  const advertised = formatEndpoint(raftAdvertiseAddr);
  if (listed === advertised) return;
  atlas.problems.add(
    atlas.origins.raftAdvertiseAddr.label,
    `is ${advertised} but the peers give ${listed} for ${raftNodeId}; expected the same`,
  );
}

function peersExcludeOwnAddress({ values, origins, problems }: LoadedSettings): void {
  const { raftPeers, raftNodeId, raftAddr } = values;
  if (isWildcard(raftAddr.host) || raftAddr.port === 0) return;
  const own = formatEndpoint(raftAddr);
  for (const peer of raftPeers) {
    if (peer.id === raftNodeId || formatEndpoint(peer.address) !== own) continue;
    problems.add(
      origins.raftPeers.label,
      `${peer.id} has this node's own address ${own}; expected another, or its id to be ` +
        `this node's (${raftNodeId})`,
    );
  }
}

function distinctListeners(atlas: LoadedSettings): void {
  const { values, origins, problems } = atlas;
  const listeners: Array<readonly [SettingKey, Endpoint]> = [['listen', values.listen]];
  if (values.tlsPort !== 0) {
    listeners.push(['tlsPort', { host: values.listen.host, port: values.tlsPort }]);
  }
  if (values.raftEnabled) listeners.push(['raftAddr', values.raftAddr]);
  if (values.gatewayListen !== null) listeners.push(['gatewayListen', values.gatewayListen]);
  if (values.metricsEnabled) listeners.push(['metricsPort', values.metricsPort]);
  listeners.forEach(([key, at], index) => {
    for (const [otherKey, other] of listeners.slice(0, index)) {
      if (!endpointsConflict(at, other)) continue;
      const isLater = isSet(atlas, key);
      const [named, first] = isLater ? [key, otherKey] : [otherKey, key];
      problems.add(
        origins[named].label,
        `${formatEndpoint(isLater ? at : other)} is also ${atlasSettings[first].path}; ` +
          'expected another port for each',
      );
    }
  });
}

function endpointsConflict(a: Endpoint, b: Endpoint): boolean {
  if (a.port === 0 || a.port !== b.port) return false;
  return a.host === b.host || isWildcard(a.host) || isWildcard(b.host);
}

/** Validates a runtime change of the election timeout. Throws an OperationalError. */
export function checkElectionTimeout(values: AtlasValues, changed: readonly Setting[]): void {
  if (!changed.includes(atlasSettings.raftElectionTimeout)) return;
  const { raftHeartbeatTimeout: heartbeat, raftElectionTimeout: election } = values;
  if (values.raftLeaseReads) {
    throw new OperationalError(
      'E_CONFIG',
      'with lease_reads the election timeout changes only at a restart',
    );
  }
  if (election > heartbeat) return;
  throw new OperationalError(
    'E_CONFIG',
    `the election timeout must be longer than the heartbeat of ${heartbeat} ms`,
  );
}
