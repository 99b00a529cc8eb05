// Fair queuing: round-robin by login or sender domain, then by sender address.

import { laneOf } from '../../client/jobs/lanes.js';
import { domainOf } from '../address/domains.js';
import { registeredDomain } from '../address/registered-domain.js';
import { stableSender } from '../address/tags.js';
import type { ReceivedMessage } from '../message/envelope.js';

/** Subdomains and address tags are ignored, so that varying them gains no larger share. */
export function senderLane({ user, envelope: { from } }: ReceivedMessage): string {
  const domain = domainOf(from);
  const sender = user ? `login ${user}` : (registeredDomain(domain) ?? domain);
  return laneOf(sender, stableSender(from.toLowerCase()));
}

/** The last digit of a stored lane only orders the jobs within it. */
const BOUNCE_LANE = laneOf('', '').slice(0, -1);

export function isBounceLane(lane: string): boolean {
  return lane.startsWith(BOUNCE_LANE);
}
