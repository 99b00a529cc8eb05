// Pools of source addresses in the configuration. Each item names one address of one pool.

import { isIP } from 'node:net';
import { canonicalIp } from '../../../base/addresses/ip-address.js';
import { didYouMean } from '../../../base/text/suggest.js';
import { boolean, host, type Kind, kind, text } from '../../../config/kinds.js';
import { InvalidValue, quoted } from '../../../config/problem.js';
import { foldCase } from '../../access/auth.js';
import { parseFields } from './item-fields.js';

/** The pool of direct deliveries for which nothing chooses a pool or a source address. */
export const DEFAULT_POOL = 'default';

export interface PoolAddress {
  readonly pool: string;
  readonly address: string;
  readonly heloName: string;
  readonly warmsUp: boolean;
  /** What receivers see. It differs from `address` behind NAT. */
  readonly publicAddress: string;
  /** The pool that takes the mail beyond the warm-up budgets of `pool`. */
  readonly overflow?: string | undefined;
}

export const poolName = text(
  'pool',
  'a name of up to 32 lowercase letters, digits, - and _',
  /^[a-z0-9][a-z0-9_-]{0,31}$/,
);

const oneAddress = kind('address', 'one IP address', (given) => {
  const address = canonicalIp(given);
  // With a wildcard, the operating system would choose the address.
  const isValid = isIP(given) !== 0 && address !== '0.0.0.0' && address !== '::';
  return isValid ? address : new InvalidValue('');
});

const POOL_FIELDS = {
  name: poolName,
  address: oneAddress,
  helo: host(),
  warm_up: boolean(),
  public_address: oneAddress,
  overflow: poolName,
};

export const poolAddressKind: Kind<PoolAddress> = kind<PoolAddress>(
  'pool address',
  'name, address and helo, and optionally warm_up, overflow and public_address',
  (item) => {
    const fields = parseFields(item, POOL_FIELDS);
    if (fields instanceof InvalidValue) return fields;
    const { name: pool, address, helo: heloName, warm_up: warmsUp = false } = fields;
    if (pool === undefined) return new InvalidValue('has no name');
    if (address === undefined) return new InvalidValue('has no address');
    if (heloName === undefined) return new InvalidValue('has no helo');
    const { public_address: publicAddress = address, overflow } = fields;
    return { pool, address, heloName, warmsUp, publicAddress, overflow };
  },
  { optionalKeys: Object.keys(POOL_FIELDS) },
);

export type LoginPool = readonly [login: string, pool: string];

export const loginPoolKind: Kind<LoginPool> = kind<LoginPool>(
  'login:pool',
  'login:pool, such as newsletter:bulk',
  (item) => {
    const [, login, pool = ''] = /^([^:]*[^:\s])\s*:\s*(\S+)$/.exec(item) ?? [];
    if (login === undefined) return new InvalidValue(`${quoted(item)} is not login:pool`);
    return [foldCase(login), pool];
  },
  { itemKeys: ['login', 'pool'] },
);

/** An address has one reputation, so the pools that share it must describe it alike. */
export function poolsProblem(items: readonly PoolAddress[]): string | null {
  const firstByAddress = new Map<string, PoolAddress>();
  for (const item of items) {
    const first = firstByAddress.getOrInsert(item.address, item);
    if (first === item) continue;
    if (first.pool === item.pool) return `has ${item.address} twice; expected it once in a pool`;
    if (
      JSON.stringify({ ...first, pool: item.pool, overflow: item.overflow }) !==
      JSON.stringify(item)
    )
      return `describes ${item.address} in two ways; expected the same fields in each pool`;
  }
  return null;
}

export function overflowOf(pool: readonly PoolAddress[] = []): string | undefined {
  return pool.find(({ overflow }) => overflow !== undefined)?.overflow;
}

export function unknownPoolProblem(
  chosen: readonly string[],
  items: readonly PoolAddress[],
): string | null {
  const known = new Set(items.map(({ pool }) => pool));
  const unknown = chosen.find((name) => !known.has(name));
  if (unknown === undefined) return null;
  const what = `the pool ${quoted(unknown)} is not known${didYouMean(unknown, known)}`;
  return `${what}; expected a name from next_hop.pools`;
}
