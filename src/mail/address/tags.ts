// The tags that mail systems add to the local part of an address: BATV, SRS, VERP and `+tag`.
// All functions expect lower case.

const LOCAL_PART_MAX = 254;
const BATV_FORMS = [
  /^prvs=\d{4}[0-9a-f]{6}=(.+)$/,
  // Early implementations put the signature last.
  /^prvs=(.+)[=/]\d{4}[0-9a-f]{5,6}$/,
  /^(?:prvs|msprvs1)=[^=]+=(.+)$/,
  /^btv1==[^=]+==(.+)$/,
];
const SRS = /^srs(?:0|1[=+-][^=]+=[^=]+=)[=+-][^=]+=[^=]+=([^=]+=.+)$/;
/** A counter, a timestamp or a random message id. */
const VARIABLE_TOKEN = /^(?:\d+|[0-9a-f]{4,}|(?=.*\d).{12,})$/;

/** Strips a BATV signature: `prvs=0123abcdef=ann` becomes `ann`. */
export function withoutBatv(local: string): string {
  for (const form of BATV_FORMS) {
    const [, mailbox] = form.exec(local) ?? [];
    if (mailbox !== undefined) return mailbox;
  }
  return local;
}

/** True for the return address of forwarded mail (Sender Rewriting Scheme). */
export function isSrs(local: string): boolean {
  return SRS.test(local);
}

/** The local part with successive `+tag` suffixes removed: `a+b+c`, `a+b`, `a`. */
export function tagPrefixes(local: string): string[] {
  const prefixes = [local];
  // A From field may hold a text of any length, or a second address after the plus sign.
  if (local.length > LOCAL_PART_MAX || local.includes('@')) return prefixes;
  for (let at = local.lastIndexOf('+'); at > 0; at = local.lastIndexOf('+', at - 1)) {
    prefixes.push(local.slice(0, at));
  }
  return prefixes;
}

/** A sender address without the parts that may change between two attempts of one message. */
export function stableSender(sender: string): string {
  const at = sender.lastIndexOf('@');
  if (at === -1 || at > LOCAL_PART_MAX) return sender;
  const unsigned = withoutBatv(sender.slice(0, at));
  const local = (SRS.exec(unsigned)?.[1] ?? unsigned)
    .replace(/(?<=.)\+.*/, '')
    .replace(/[0-9a-z]+/g, (word) => (VARIABLE_TOKEN.test(word) ? '#' : word));
  return local + sender.slice(at);
}
