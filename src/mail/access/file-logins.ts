// Publishes which logins a node has in its files, so that helios-cli can refuse a change that would
// apply to nobody. A heartbeat carries short digests of the names and of their domains.

import { hash } from 'node:crypto';
import type { ClusterNode } from '../../client/coordination/view.js';
import { domainOf } from '../address/domains.js';
import { foldCase } from './auth.js';

/** Every heartbeat is a write, so a longer list is not published. */
const DIGESTS_MAX = 100;
const DIGEST_LENGTH = 6;

/** The field `file_logins` of a heartbeat. Null if there are too many. */
export function fileLoginDigests(users: readonly { readonly name: string }[]): string[] | null {
  const targets = new Set(users.flatMap(({ name }) => targetsOfLogin(name)));
  return targets.size > DIGESTS_MAX ? null : [...targets].map(digestOf);
}

/** The login's name, and `@domain` if the name is an address. */
export function targetsOfLogin(name: string): string[] {
  return name.includes('@') ? [foldCase(name), `@${domainOf(name)}`] : [foldCase(name)];
}

/**
 * Whether the node's files have a login with this name or `@domain`. Null if the node does not say:
 * it has too many, or its users are those of Postfix or of a program.
 */
export function hasFileLogin({ facts }: ClusterNode, target: string): boolean | null {
  const digests = facts.file_logins;
  return Array.isArray(digests) ? digests.includes(digestOf(foldCase(target))) : null;
}

function digestOf(target: string): string {
  return hash('sha256', target, 'base64url').slice(0, DIGEST_LENGTH);
}
