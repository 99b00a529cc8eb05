// The ways in which the leader of a site can fail or leave.

import type { Machine, Site } from './sites.js';

type Fault = (site: Site, leader: Machine, others: readonly Machine[]) => unknown;

/** Frames for `to` go to a hardware address that nobody has, so they vanish without an error. */
function dropPackets(from: Machine, to: Machine): void {
  from.host.ip(`neighbour replace ${to.address} lladdr 02:00:00:00:00:99 dev eth0`);
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  stop: (_, leader) => Promise.all(leader.daemons.map((daemon) => daemon.end('SIGTERM'))),
  transfer: (site, leader) => site.transfer(leader),
  removal: (site, leader, [other]) => site.remove!(leader, other!),
  crash: (_, leader) => Promise.all(leader.daemons.map((daemon) => daemon.kill())),
  'hung disk': (site, leader) => site.hangDisk(leader),
  partition: (_, leader, others) => {
    for (const other of others) {
      dropPackets(leader, other);
      dropPackets(other, leader);
    }
  },
  freeze: (_, leader) => {
    for (const daemon of leader.daemons) daemon.pause();
  },
};
