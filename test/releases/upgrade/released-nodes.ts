// Creates store members and mail nodes from the checkout of any version.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { peerList } from '../../harness/cluster.js';
import { Daemon, END_WITH_PARENT, memberFlags, type Place } from '../../harness/daemon.js';

/** A cluster member that runs the version in `checkout`. */
export function createMember(
  checkout: string,
  place: Place,
  places: readonly Place[],
  ...flags: readonly string[]
): Daemon {
  const command = [join(checkout, 'bin/helios-atlasd')];
  const env = { HELIOS_RAFT_PEERS: peerList(places) };
  const all = [...memberFlags(place), '-metrics-enabled=false', ...flags];
  // Every version logs this line.
  const printsWhenOpen = 'Ready to accept connections';
  return new Daemon(place, all, { command, env, printsWhenOpen });
}

export interface MailNodeOptions {
  readonly id: string;
  /** The store's addresses, as comma-separated `host:port` pairs. */
  readonly stores: string;
  readonly smtpPort: number;
  readonly nextHopPort: number;
  readonly flags?: readonly string[];
}

/** Starts a mail node with settings that all versions support. Does not wait for it to listen. */
export function startMailNode(checkout: string, plan: MailNodeOptions): ChildProcess {
  const flags = [
    `--node-id=${plan.id}`,
    '--smtp-host=127.0.0.1',
    `--smtp-port=${plan.smtpPort}`,
    '--next-hop-host=127.0.0.1',
    `--next-hop-port=${plan.nextHopPort}`,
    '--metrics-port=0',
    ...(plan.flags ?? []),
  ];
  return spawn(join(checkout, 'bin/helios-smtp'), flags, {
    env: { ...process.env, NODE_OPTIONS: END_WITH_PARENT, VALKEY_URL: `valkey://${plan.stores}` },
    stdio: ['pipe', 'inherit', 'inherit'],
  });
}
