// Keeps this node's standings, and compares them with the outcomes in its peers' heartbeats.

import { BoundedMap } from '../../../base/collections/bounded-map.js';
import type { Clock } from '../../../platform/time/clock.js';
import { domainOf } from '../../address/domains.js';
import type { DeliveringNode } from '../../queue/destination-status.js';
import { connectionKey, type Destination } from '../routing/routing.js';
import type { DestinationView } from './next-step.js';
import { NodeStanding } from './standing.js';

/** `sender` is the sender's domain at the destination. A route is a smarthost, or all MX hosts. */
export type Standings = Readonly<Record<'sender' | 'destination' | 'route', NodeStanding>>;

/** For this long, another node's outcome for the same message says something about this node. */
export const COMPARABLE_MS = 30_000;
const ACCEPTANCE_TTL_MS = 600_000;
const REPORTS_MAX = 40;

export function allOf({ sender, destination, route }: Standings): NodeStanding[] {
  return [sender, destination, route];
}

/** The entry of `accepted` for a standing. The addresses of pools share their node's list. */
export function acceptanceOf({ source }: Destination, { digest }: NodeStanding): string {
  return source === undefined ? digest : `${source.address} ${digest}`;
}

export function acceptedFrom(address: string, accepted: readonly string[]): string[] {
  return accepted.flatMap((one) => (one.startsWith(`${address} `) ? one.split(' ')[1]! : []));
}

export class TrackRecord {
  /** When each entry of these lists of DeliveringNode was added. */
  readonly accepted = new BoundedMap<number>(REPORTS_MAX);
  readonly rescued = new BoundedMap<number>(REPORTS_MAX);
  readonly confirmed = new BoundedMap<number>(REPORTS_MAX);
  readonly #standings = new BoundedMap<NodeStanding>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get heartbeat(): object {
    const { rescued, confirmed, accepted } = this.outcomes;
    return { rescued, confirmed, accepted_at: accepted };
  }

  get outcomes(): Pick<DeliveringNode, 'rescued' | 'confirmed' | 'accepted'> {
    const recent = (times: Map<string, number>, ms: number): string[] =>
      [...times].filter(([, at]) => this.#clock.monotonic() - at < ms).map(([name]) => name);
    return {
      rescued: recent(this.rescued, COMPARABLE_MS),
      confirmed: recent(this.confirmed, COMPARABLE_MS),
      accepted: recent(this.accepted, ACCEPTANCE_TTL_MS),
    };
  }

  standingsOf(to: Destination, from: string): Standings {
    return {
      sender: this.#standing(`${to.name} from ${domainOf(from)}`, to.source?.address ?? ''),
      destination: this.#standing(to.name, connectionKey(to)),
      route: this.#standing(`via ${to.host === null ? 'mx' : to.name}`, `${to.sourceAddresses}`),
    };
  }

  viewOf(standings: Standings, peers: readonly DeliveringNode[], source: string): DestinationView {
    const { sender, destination, route } = standings;
    const now = this.#clock.monotonic();
    const isAccepted = ({ digest }: NodeStanding): boolean =>
      peers.some((peer) => peer.source !== source && peer.accepted.includes(digest));
    const standsOut = (one: NodeStanding): boolean =>
      one.state === 'refused' ? isAccepted(one) : one.state !== 'healthy';
    return {
      standing: route.state === 'sick' ? 'sick' : destination.state,
      peers: peers.map((peer) => peer.source),
      standsOut:
        standsOut(sender) ||
        standsOut(destination) ||
        (standsOut(route) && route.trialAt(now) === 'due'),
      trial: destination.trialAt(now),
      isRefusedEverywhere: sender.isConfirmed(now) && !isAccepted(sender),
    };
  }

  #standing(name: string, variant: string): NodeStanding {
    const key = `${name} ${variant}`;
    const standing = this.#standings.get(key) ?? new NodeStanding(name);
    this.#standings.set(key, standing);
    return standing;
  }
}
