// A test cluster of daemons on free ports, with their data in one temporary directory.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { Daemon, type DaemonOptions, memberFlags, type Place, unexpectedErrors } from './daemon.js';
import { digestsOfOneIndex } from './digests.js';
import { freePorts } from './ports.js';
import { ask, raftInfo } from './resp-client.js';
import { temporaryDirectory } from './temporary-directory.js';
import { eventually } from './waiting.js';

/** How long a node without peers waits to be contacted before it serves alone. */
const BOOTSTRAP_GRACE_MS = 500;
/**
 * Tests use a longer election timeout, because a loaded machine can stall a node for half a second.
 * Benchmarks keep the default.
 */
const ELECTION_TIMEOUT_ENV: NodeJS.ProcessEnv =
  process.env.VITEST === undefined
    ? {}
    : {
        HELIOS_RAFT_HEARTBEAT_TIMEOUT: '200ms',
        HELIOS_RAFT_ELECTION_TIMEOUT: process.env.HELIOS_TEST_ELECTION ?? '1s',
      };
/** The cluster secret, which lets a node rejoin automatically after a test wipes its data. */
const SECRET = 'secret of the tests';

/** Ports and directories of node-1, node-2 and so on below `directory`. */
export async function allocateNodes(directory: string, count: number): Promise<Place[]> {
  const ports = await freePorts(2 * count);
  return Array.from({ length: count }, (_, i) => {
    const id = `node-${i + 1}`;
    return { id, port: ports[2 * i]!, raftPort: ports[2 * i + 1]!, dataDir: join(directory, id) };
  });
}

/** The value of HELIOS_RAFT_PEERS. */
export function peerList(places: readonly Place[]): string {
  return places.map(({ id, raftPort }) => `${id}:127.0.0.1:${raftPort}`).join(',');
}

export class Cluster {
  /** Deleted by `stop`. */
  readonly directory: string;
  readonly daemons: Daemon[];

  constructor(directory: string, daemons: Daemon[]) {
    this.directory = directory;
    this.daemons = daemons;
  }

  /**
   * Creates daemons without starting them. `peers` lists each daemon's configured peers (1-based).
   * `flags` may be a function of the node index (0-based).
   */
  static async prepare(
    peers: readonly (readonly number[])[],
    flags: readonly string[] | ((node: number) => readonly string[]) = [],
    options: DaemonOptions = {},
  ): Promise<Cluster> {
    const directory = temporaryDirectory();
    const defaultFlags = [`-raft-bootstrap-grace=${BOOTSTRAP_GRACE_MS}ms`];
    const places = await allocateNodes(directory, peers.length);
    const daemons = places.map((place, i) => {
      const peerAddresses = peerList(peers[i]!.map((number) => places[number - 1]!));
      const common = { ...ELECTION_TIMEOUT_ENV, HELIOS_CLUSTER_SECRET: SECRET };
      const env = { ...common, HELIOS_RAFT_PEERS: peerAddresses, ...options.env };
      const nodeFlags = typeof flags === 'function' ? flags(i) : flags;
      return new Daemon(place, [...memberFlags(place), ...defaultFlags, ...nodeFlags], {
        ...options,
        env,
      });
    });
    return new Cluster(directory, daemons);
  }
  /** Starts `size` daemons as peers and waits for a leader. A single daemon runs standalone. */
  static async start(
    size: number,
    flags: readonly string[] = [],
    options: DaemonOptions = {},
  ): Promise<Cluster> {
    const everyone = Array.from({ length: size }, (_, i) => i + 1);
    const cluster =
      size > 1
        ? await Cluster.prepare(
            everyone.map(() => everyone),
            flags,
            options,
          )
        : await Cluster.prepare([[]], ['-raft=false', ...flags], options);
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  get ports(): number[] {
    return this.daemons.map(({ port }) => port);
  }

  /** Starts all daemons that are not running. Resolves with the leader. */
  async startAll(): Promise<Daemon> {
    await Promise.all(this.daemons.map((daemon) => daemon.start()));
    return this.leader();
  }

  /** Kills all daemons at once. */
  async killAll(): Promise<void> {
    await Promise.all(this.daemons.map((daemon) => daemon.kill()));
  }

  /** Waits until all running daemons agree on a leader, and returns it. */
  leader(): Promise<Daemon> {
    return eventually('all nodes agree on a leader', async () => {
      const running = this.daemons.filter((daemon) => daemon.running);
      const infos = await Promise.all(running.map(({ port }) => raftInfo(port)));
      const leader = running.find((_, i) => infos[i]!.raft_state === 'Leader');
      const agreed = infos.every((info) => info.raft_leader === leader?.id);
      return leader !== undefined && agreed ? leader : null;
    });
  }

  /** Waits until all daemons serve clients. A node that has just started may be behind. */
  async ready(): Promise<void> {
    for (const port of this.ports) {
      await eventually('the node is ready', async () => (await ask(port, 'RAFT.READY')) === 'OK');
    }
  }

  others(daemon: Daemon): Daemon[] {
    return this.daemons.filter((each) => each !== daemon);
  }

  /** DEBUG DIGEST of each running daemon, all taken at the same log index. */
  digests(): Promise<string[]> {
    const running = this.daemons.filter((daemon) => daemon.running);
    return digestsOfOneIndex(running.map(({ port }) => ({ host: '127.0.0.1', port })));
  }

  /**
   * Kills all daemons and deletes their data. Throws if a daemon logged an error that `expected`
   * does not match.
   */
  async stop(expected?: RegExp): Promise<void> {
    await this.killAll();
    const errors = unexpectedErrors(this.daemons, expected);
    rmSync(this.directory, { recursive: true, force: true });
    if (errors.length > 0) throw new Error(`errors in the log:\n${errors.join('\n')}`);
  }
}
