// Three etcd members with default settings, as the peer for a lightly loaded Raft cluster.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { type ClientHttp2Session, connect } from 'node:http2';
import { allocateNodes } from '../../harness/cluster.js';
import { Daemon } from '../../harness/daemon.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';

export interface EtcdCluster {
  readonly daemons: readonly Daemon[];
  /** Writes at the leader. The key and the value together must be under 124 bytes. */
  put(key: string, value: string): Promise<void>;
  stop(): Promise<void>;
}

const url = (port: number): string => `http://127.0.0.1:${port}`;

export async function startEtcd(): Promise<EtcdCluster> {
  const directory = temporaryDirectory();
  const places = await allocateNodes(directory, 3);
  const peers = places.map(({ id, raftPort }) => `${id}=${url(raftPort)}`).join();
  const daemons = places.map((place) => {
    const flags = [
      `--name=${place.id}`,
      `--data-dir=${place.dataDir}`,
      `--initial-cluster=${peers}`,
      `--listen-client-urls=${url(place.port)}`,
      `--advertise-client-urls=${url(place.port)}`,
      `--listen-peer-urls=${url(place.raftPort)}`,
      `--initial-advertise-peer-urls=${url(place.raftPort)}`,
    ];
    return new Daemon(place, flags, { command: ['etcd'] });
  });
  for (const daemon of daemons) daemon.launch();
  const leader = await eventually('etcd has a leader', async () => {
    for (const { port } of daemons) {
      const metrics = await (await fetch(`${url(port)}/metrics`)).text();
      if (/^etcd_server_is_leader 1/m.test(metrics)) return port;
    }
    return null;
  });
  const session = connect(url(leader));
  return {
    daemons,
    put: (key, value) => put(session, key, value),
    async stop() {
      session.destroy();
      await Promise.all(daemons.map((daemon) => daemon.kill()));
      rmSync(directory, { recursive: true });
    },
  };
}

/** Uses gRPC, because etcd's JSON gateway would add to its CPU time. */
async function put(session: ClientHttp2Session, key: string, value: string): Promise<void> {
  const field = (tag: number, text: string): number[] => [tag, text.length, ...Buffer.from(text)];
  const message = [...field(0x0a, key), ...field(0x12, value)];
  const request = session.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.KV/Put',
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  request.end(Buffer.from([0, 0, 0, 0, message.length, ...message])).resume();
  const [trailers] = await once(request, 'trailers', { signal: AbortSignal.timeout(30_000) });
  if (trailers['grpc-status'] !== '0') throw new Error(`etcd: ${trailers['grpc-message']}`);
}
