// Completes a From field whose address has no domain, such as cron's `From: root (Cron Daemon)`.
// Receivers refuse such a field, and DKIM has no domain to sign for.

const QUOTED_OR_COMMENT = /"(?:[^"\\]|\\.)*"|\((?:[^()\\]|\\.)*\)/g;
const BARE = /^[^:]*:\s*[\w.+=$-]+(?=\s*$)/;
const BRACKETED = /^[^<]*<[\w.+=$-]+(?=>\s*$)/;

/** `field` includes its name. Anything but a single address without a domain stays unchanged. */
export function withAuthorDomain(field: string, domain: string): string {
  const masked = field.replace(QUOTED_OR_COMMENT, (text) => ' '.repeat(text.length));
  const end = (BARE.exec(masked) ?? BRACKETED.exec(masked))?.[0].length;
  return end === undefined ? field : `${field.slice(0, end)}@${domain}${field.slice(end)}`;
}
