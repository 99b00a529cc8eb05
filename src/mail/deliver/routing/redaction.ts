// Removes secrets from error replies, which end up in the log, in the store and in bounces.

import { REDACTED } from '../../../config/kinds.js';

const FRAGMENT_LENGTH = 16;
const LONG_WORD = new RegExp(`[\\w+/.~%-]{${FRAGMENT_LENGTH},}`, 'g');

/** Also removes long fragments, because servers truncate or wrap the command that they echo. */
export function redact(text: string, secrets: readonly string[]): string {
  const known = secrets.filter((secret) => secret !== '');
  const isFragment = (word: string): boolean =>
    known.some((secret) => secret.includes(word.replace(/^\d{3}-/, '').slice(0, FRAGMENT_LENGTH)));
  return known
    .reduce((rest, secret) => rest.replaceAll(secret, REDACTED), text)
    .replace(LONG_WORD, (word) => (isFragment(word) ? REDACTED : word));
}
