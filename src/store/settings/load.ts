// The configuration of one helios-atlasd process, from its command line, variables and YAML file.

import { assert } from '../../base/assert.js';
import { type Endpoint, formatEndpoint, isWildcard } from '../../config/endpoint.js';
import type { Peer } from '../../config/peers.js';
import { InvalidValue } from '../../config/problem.js';
import type { Setting } from '../../config/setting.js';
import {
  type DerivedDefaults,
  type Invocation,
  type Loaded,
  type ParsedInvocation,
  readCommand,
  type Sources,
} from '../../config/sources.js';
import { externalAddress } from '../../platform/process.js';
import { ATLASD, type AtlasSettings, type AtlasValues } from './atlas-settings.js';
import { VALIDATION_RULES } from './check.js';
import {
  arePeersLocal,
  defaultListenAddress,
  hasPlainPort,
  UNIX_SOCKET_RULE,
} from './client-ports.js';
import { grpcEndpointOf } from './grpc-address.js';
import { type RedisCommandLine, readRedisCommandLine } from './redis-command-line.js';
import { type RedisOptions, takeRedisOptions } from './redis-options.js';

/** Durations are milliseconds (with fractions), sizes bytes, an empty host means all interfaces. */
export interface Config extends AtlasValues, Omit<RedisOptions, 'announced'> {
  /** The other members named by the operator. */
  readonly raftPeers: readonly Peer[];
  /**
   * All initial members including this node, sorted by ID. Empty if no peers are configured; the
   * node then waits `raftBootstrapGrace` to be contacted.
   */
  readonly raftMembers: readonly Peer[];
  /** False if `advertiseAddr` has a default host. */
  readonly hasAdvertisedHost: boolean;
  /** Empty when there is none. */
  readonly configFile: string;
  readonly origins: Loaded<AtlasSettings>['origins'];
  /** Log messages about options that are ignored or reinterpreted. */
  readonly notes: readonly string[];
  /** Explicitly set Redis parameters that have an effect but no row in atlasSettings. */
  readonly parameters: ReadonlyMap<Setting, unknown>;
  /** Words of the command line that contain passwords, besides the values of secret settings. */
  readonly secretArguments: readonly string[];
  /** Reloads the configuration from the same sources. Throws ConfigError. */
  readonly readAgain: () => Config;
}

/** Throws ConfigError with all problems. */
export function loadConfig(invocation: Invocation): ParsedInvocation<Config> {
  const readAgain = (): Config => {
    const command = loadConfig(invocation);
    assert(command.do === 'run', 'the command line has not changed');
    return command.config;
  };
  const commandLine = readRedisCommandLine(invocation);
  const told = { ...invocation, argv: commandLine.options };
  return readCommand(ATLASD, told, (...given) => ({
    ...buildConfig(commandLine, ...given),
    readAgain,
  }));
}

function buildConfig(
  commandLine: RedisCommandLine,
  sources: Sources<AtlasSettings>,
  options: Map<string, string>,
  yamlFile: string,
): Omit<Config, 'readAgain'> {
  const { announced, ...redis } = takeRedisOptions(commandLine, options, sources);
  const { values, origins } = sources.finish([...VALIDATION_RULES, UNIX_SOCKET_RULE], {
    ...DERIVED_DEFAULTS,
    advertiseAddr: (loaded) => formatEndpoint({ ...ownAddress(loaded.values), ...announced }),
  });
  const raftPeers = values.raftPeers.filter((peer) => peer.id !== values.raftNodeId);
  const self = { id: values.raftNodeId, address: values.raftAdvertiseAddr };
  const hasMembers = values.raftEnabled && values.raftPeers.length > 0;
  const raftMembers = hasMembers ? [...raftPeers, self].sort((a, b) => (a.id < b.id ? -1 : 1)) : [];
  const { notes } = sources;
  const isAddressKnown = origins.raftAdvertiseAddr.source !== 'default' || arePeersLocal(values);
  const isListed = values.raftPeers.length > raftPeers.length;
  if (values.raftEnabled && isWildcard(values.raftAddr.host) && !isAddressKnown && !isListed) {
    const told = formatEndpoint(values.raftAdvertiseAddr);
    notes.push(
      `${origins.raftAddr.label}: is all interfaces; other members connect to ${told} unless ` +
        '-raft-advertise-addr says otherwise',
    );
  }
  const grpc = grpcEndpointOf(values);
  if (grpc instanceof InvalidValue)
    notes.push(`${origins.grpcAddr.label}: gRPC is off: ${grpc.what}`);
  const definesDefault = redis.users?.some(({ name }) => name === 'default') === true;
  if (definesDefault && values.requirepass !== '') {
    notes.push(
      `${origins.requirepass.label}: applies only if the definition of the default user says nopass`,
    );
  }
  return {
    ...values,
    ...redis,
    requirepass: definesDefault ? '' : values.requirepass,
    raftPeers,
    raftMembers,
    hasAdvertisedHost: origins.advertiseAddr.source !== 'default' || announced.host !== undefined,
    configFile: yamlFile || commandLine.file,
    origins,
    notes,
    parameters: redisParametersIn(sources),
    secretArguments: commandLine.secrets,
  };
}

function redisParametersIn(sources: Sources<AtlasSettings>): ReadonlyMap<Setting, unknown> {
  const rows = ATLASD.redisRows.filter(
    (row) => row.noEffect === undefined && row.fixed === undefined && sources.givenTo(row),
  );
  return new Map(rows.map((row) => [row, row.kind.parse(sources.textOf(row))]));
}

const LOOPBACK = '127.0.0.1';

const DERIVED_DEFAULTS: DerivedDefaults<AtlasSettings> = {
  raftAddr: ({ values }) => (values.discoveryMdns ? ':7000' : ATLASD.rows.raftAddr.fallback),
  listen: ({ values, origins }) =>
    defaultListenAddress(values, origins.gatewayListen.label === '--http-addr'),
  raftDataDir: ({ values }) => `${values.dataDir.replace(/\/+$/, '')}/raft`,
  // RivetQ nodes expect the bootstrap node's HTTP API on port 8080.
  gatewayListen: ({ values, origins }) =>
    values.raftBootstrap && origins.raftBootstrap.isRivetq === true ? ':8080' : 'off',
  metricsEnabled: ({ origins }) => String(origins.metricsPort.source !== 'default'),
  raftAdvertiseAddr: ({ values }) => {
    const own = values.raftPeers.find((peer) => peer.id === values.raftNodeId);
    const host = arePeersLocal(values) ? LOOPBACK : externalAddress(LOOPBACK);
    return formatEndpoint(own?.address ?? replaceWildcard(values.raftAddr, host));
  },
};

/** This node's client address, assuming no NAT. */
function ownAddress(values: AtlasValues): Endpoint {
  const { listen, tlsPort, raftEnabled, raftAdvertiseAddr } = values;
  const port = hasPlainPort(values) ? listen.port : tlsPort;
  return replaceWildcard({ host: listen.host, port }, raftEnabled ? raftAdvertiseAddr.host : '');
}

/** Replaces a wildcard host in `at` with `host`. */
function replaceWildcard(at: Endpoint, host: string): Endpoint {
  const named = isWildcard(host) ? LOOPBACK : host;
  return isWildcard(at.host) ? { host: named, port: at.port } : at;
}
