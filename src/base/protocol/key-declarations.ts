// What the libraries and the mail programs tell the store about their keys (KEYRULES DECLARE).

/**
 *   kept        never evicted
 *   counters    evicted only if nothing else can be. Clients can create any number of these keys,
 *               which must not fill the store and stop its queues. With cache-prefixes, they are
 *               kept unless such a prefix covers them, and the kind `limits` is always kept.
 *   reserved    not covered by the ACL pattern `~*`, and hidden in change feeds and logs
 *   runs        a script with this first key is never suspended
 *   drains      a script with this first key may use the memory reserve, and drain on a full disk.
 *               In a full store, scripts may move elements from such a list.
 */
export type KeyProperty = 'kept' | 'counters' | 'reserved' | 'runs' | 'drains';

interface KindOfDeclaration {
  /** False for a single key. */
  readonly isPrefix: boolean;
  readonly properties: readonly KeyProperty[];
  /**
   * The names that the libraries declare. Only an operator may declare others, so that a user
   * cannot exempt the scripts of a whole application, or hide its keys from a feed.
   */
  readonly libraryNames?: RegExp;
}

const KINDS = {
  kept: { isPrefix: true, properties: ['kept'] },
  'kept-key': { isPrefix: false, properties: ['kept'] },
  counters: { isPrefix: true, properties: ['counters'] },
  /** One queue, the locks and the coordination of one program, or another library's queues. */
  queue: { isPrefix: true, properties: ['kept', 'runs', 'drains'], libraryNames: /\{.+\}:$/s },
  'queue-key': {
    isPrefix: false,
    properties: ['kept', 'runs', 'drains'],
    libraryNames: /(?:queues|schedules|removed)$/,
  },
  limits: {
    isPrefix: true,
    properties: ['counters', 'runs'],
    libraryNames: /(?:limits:\{(?:.+\}:)?|\{l\}:)$/s,
  },
  reserved: {
    isPrefix: false,
    properties: ['kept', 'reserved'],
    libraryNames: /(?:proxy-key|\{cluster\}:lists:sealed)$/,
  },
} as const satisfies Record<string, KindOfDeclaration>;

export type DeclaredKind = keyof typeof KINDS;
export const DECLARED_KINDS = Object.keys(KINDS) as readonly DeclaredKind[];

export type KeyDeclaration = readonly [kind: DeclaredKind, name: string];

/** The audit log below feature level 3 (store/machine/audit-log.ts). */
export const AUDIT_KEY = 'helios:audit';

/** The default of the mail nodes' `store.namespace`. */
export const DEFAULT_MAIL_NAMESPACE = 'helios:mail:';

/** The keys under the default prefixes. `apply` reads them, so a change needs a feature level. */
export const DEFAULT_DECLARATIONS: readonly KeyDeclaration[] = [
  ['queue', 'helios:jobs:'],
  ['queue', 'helios:{cluster}:'],
  ['limits', 'helios:limits:{'],
  ['queue', 'helios:mail:{q}:'],
  ['queue', 'helios:mail:{bodies}:'],
  ['queue', 'helios:mail:{cluster}:'],
  ['queue', 'helios:mail:policy:{cluster}:'],
  ['queue-key', 'helios:mail:queues'],
  ['queue-key', 'helios:mail:removed'],
  ['counters', 'helios:mail:'],
  ['limits', 'helios:mail:{l}:'],
  ['counters', 'elemta:ratelimit:'],
  ['limits', 'elemta:ratelimit:{l}:'],
  ['reserved', 'helios:mail:proxy-key'],
  ['reserved', 'helios:mail:{cluster}:reports:proxy-key'],
  ['reserved', 'helios:mail:{cluster}:reports:sealed:proxy-key'],
  ['reserved', 'helios:mail:{cluster}:lists:sealed'],
  ['reserved', AUDIT_KEY],
];

function definitionOf(kind: DeclaredKind): KindOfDeclaration {
  return KINDS[kind];
}

export function isPrefixKind(kind: DeclaredKind): boolean {
  return definitionOf(kind).isPrefix;
}

export function hasProperty(kind: DeclaredKind, property: KeyProperty): boolean {
  return definitionOf(kind).properties.includes(property);
}

export function needsOperator([kind, name]: KeyDeclaration): boolean {
  return definitionOf(kind).libraryNames?.test(name) === false;
}

/** True if the second declaration adds nothing to the first. */
export function covers([kind, name]: KeyDeclaration, [other, otherName]: KeyDeclaration): boolean {
  const isWithin = isPrefixKind(kind)
    ? otherName.startsWith(name)
    : otherName === name && !isPrefixKind(other);
  return isWithin && definitionOf(other).properties.every((each) => hasProperty(kind, each));
}

export function isDeclaredByDefault(declaration: KeyDeclaration): boolean {
  return DEFAULT_DECLARATIONS.some((each) => covers(each, declaration));
}
