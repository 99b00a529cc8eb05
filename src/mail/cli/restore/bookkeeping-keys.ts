// Recognizes the keys that mail programs write merely because they run. A cluster with only these
// keys is unused, so a restore may replace it. Any key that is not listed here counts as data.

import { mailSettings } from '../../settings/settings.js';

/** The names after the namespace. mail/keys.ts and client/jobs/keys.ts describe them. */
const BOOKKEEPING_NAMES = [
  /^(?:policy:)?\{cluster\}:(?:nodes|leader|clock|wanted|tokens|probe)$/,
  /^\{cluster\}:(?:lock|lists:profile):/,
  /^(?:\{q\}:)?\{cluster\}:lists:states$/,
  /^\{q\}:(?:settings|seq|wake|workers|grace|probe|history:state)$/,
  /^\{[ql]\}:step:/,
  /^(?:(?:\{cluster\}:reports:(?:sealed:)?)?proxy-key|queues|sessions)$/,
  /^(?:proxy-reports|affinity|session):/,
];

/** `namespaces` are those of the known mail nodes. The default namespace always counts. */
export function isBookkeepingKey(key: string, namespaces: readonly string[] = []): boolean {
  return [...namespaces, mailSettings.namespace.fallback].some(
    (namespace) =>
      key.startsWith(namespace) &&
      BOOKKEEPING_NAMES.some((pattern) => pattern.test(key.slice(namespace.length))),
  );
}
