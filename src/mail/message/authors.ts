// Reads the entries of a From field.

import parseAddresses, { type MailboxAddress } from 'nodemailer/lib/addressparser';
import { visibleMailboxes } from './visible-mailboxes.js';

/**
 * The parser names no address for an invalid entry. Programs often write one, such as
 * `root@web01 <ann@example.org>`, and mail readers then take the address in the brackets.
 */
export function parseAuthors(field: string): MailboxAddress[] {
  return parseAddresses(field, { flatten: true }).map(({ name, address }) => ({
    name,
    address: address || (visibleMailboxes(name).find((each) => name.includes(`<${each}>`)) ?? ''),
  }));
}
