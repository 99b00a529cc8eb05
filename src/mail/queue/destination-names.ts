// A destination is what the scheduler limits as one: a configured host, the domains that share
// their preferred MX host or their provider, or the mail that matches a rule of next_hop.limits
// (deliver/routing/destination-limits.ts). A queued message names it in its job group.

import { GROUP_PREFIX, PACED_MARK } from './destination-status.js';
import { unreservedGroup, withoutSource } from './source-groups.js';

/** The destination of a message with more domains than it may have jobs. */
const SEVERAL_DOMAINS = '(several)';
/** Before its first attempt, mail that matches a rule has the group `host/rule`. */
const HOST_BEFORE_RULE = /^.*?\/(?=(?:domain|mx):)/;
/** `host:port`, `lmtp:...` or a rule. Domains and MX hosts have no colon. */
const CONFIGURED = /^[^[].*:|\]:\d+/;

/** Until an MX lookup has succeeded, the destination is the recipients' domain. */
export function destinationOfGroup(group: string): string {
  const name = withoutSource(unreservedGroup(group).replace(PACED_MARK, ''));
  if (name.startsWith(GROUP_PREFIX)) return name.slice(GROUP_PREFIX.length);
  return name.replace(HOST_BEFORE_RULE, '') || SEVERAL_DOMAINS;
}

/** True if the operator has named this destination, so that it is not a sender's typo. */
export function isConfigured(destination: string): boolean {
  return CONFIGURED.test(destination);
}
