// Recognizes Helios's own keys and connections by name, so that the dashboard can hide them.

/** The default prefixes of the libraries and the mail programs, and of the mail rate limits. */
const KEY_PREFIXES = ['helios:', 'elemta:ratelimit:'];
/** `helios-cli` and `helios-library` are not listed: they send the user's own commands. */
const MAIL_PROGRAM = /^helios-(?:smtp-|policy-|proxy$)/;

export function isInternalKey(key: string): boolean {
  return KEY_PREFIXES.some((prefix) => key.startsWith(prefix));
}

export function isInternalClient(name: string): boolean {
  return MAIL_PROGRAM.test(name);
}
