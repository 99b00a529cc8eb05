// Fair queuing: round-robin by login or sender domain, then by sender address. The lane also tells
// the queue's size estimate which login a job belongs to, even if its payload is stored elsewhere.

import { laneOf } from '../../client/jobs/lanes.js';
import { domainOf } from '../address/domains.js';
import { loginScopeOf } from '../address/login-scope.js';
import { registeredDomain } from '../address/registered-domain.js';
import { stableSender } from '../address/tags.js';
import type { ReceivedMessage } from '../message/envelope.js';

/** The seven digits of a lane's owner begin with 5 to 9 for a login, and 0 to 4 otherwise. */
const FIRST_LOGIN_DIGIT = 5;

/** Subdomains and address tags are ignored, so that varying them gains no larger share. */
export function senderLane({ user, envelope: { from } }: ReceivedMessage): string {
  return laneFor(user, from);
}

function laneFor(user: string, from: string): string {
  const domain = domainOf(from);
  const sender = user ? `login ${loginScopeOf(user)}` : (registeredDomain(domain) ?? domain);
  const lane = laneOf(sender, stableSender(from.toLowerCase()));
  const digit = (Number(lane[1]) % FIRST_LOGIN_DIGIT) + (user ? FIRST_LOGIN_DIGIT : 0);
  return `${lane[0]}${digit}${lane.slice(2)}`;
}

/** A digest of the login scope whose jobs have this lane. Empty for all mail without a login. */
export function scopeDigestIn(lane: string): string {
  return Number(lane[1]) >= FIRST_LOGIN_DIGIT ? lane.slice(1, 8) : '';
}

export function scopeDigestOf(user: string): string {
  return user ? scopeDigestIn(laneFor(user, '')) : '';
}

/** The last digit of a stored lane only orders the jobs within it. */
const BOUNCE_LANE = laneFor('', '').slice(0, -1);

export function isBounceLane(lane: string): boolean {
  return lane.startsWith(BOUNCE_LANE);
}
