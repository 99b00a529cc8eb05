// Reads the entries of a From field.

import parseAddresses, { type MailboxAddress } from 'nodemailer/lib/addressparser';
import { spellOutAt, textsInAngleBrackets, visibleMailboxes } from './visible-mailboxes.js';

const QUOTED_ADDRESS = /^"([\w.+-]+@[\w.-]+)"$/;

/**
 * The parser names no address for an invalid entry. Programs often write one, such as
 * `root@web01 <ann@example.org>`, and mail readers then take its only address, or the one in
 * brackets.
 */
export function parseAuthors(field: string): MailboxAddress[] {
  const entries = parseAddresses(spellOutAt(field), { flatten: true });
  return entries.map(({ name, address }) => ({ name, address: address || apparentAddress(name) }));
}

function apparentAddress(entry: string): string {
  const visible = [...new Set(visibleMailboxes(entry))];
  if (visible.length === 1) return visible[0]!;
  const inBrackets = new Set(textsInAngleBrackets(entry));
  const bracketed = visible.find((each) => inBrackets.has(each));
  return bracketed ?? QUOTED_ADDRESS.exec(entry)?.[1] ?? '';
}
