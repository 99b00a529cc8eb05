// Declares the libraries' keys to Helios, and warns if another kind of store may evict them.
// No call waits for a declaration, and the keys under the default prefixes need none.

import { reasonOf } from '../../base/errors.js';
import { hasErrorCode, isErrorReply } from '../../base/protocol/error-replies.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import {
  type DeclaredKind,
  isDeclaredByDefault,
  type KeyDeclaration,
} from '../../base/protocol/key-declarations.js';
import type { Clock } from '../../platform/time/clock.js';
import { isTemporary } from './store-errors.js';

/** `narrower` replaces `declarations` if the store refuses them to this user. */
export type DeclareKeys = (
  declarations: readonly KeyDeclaration[],
  narrower?: readonly KeyDeclaration[],
) => void;

export interface KeyDeclarerParts {
  readonly command: (name: string, ...args: string[]) => Promise<unknown>;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly warn: (message: string) => void;
  /** False if the program checks the store's eviction policy itself. */
  readonly checksPolicy: boolean;
  /** What the client puts before each key. */
  readonly keyPrefix?: string;
}

/** A store can lose a declaration through a restore, or learn the command through an upgrade. */
const RENEW_MS = 600_000;
const RETRY_MS = 2_000;
/** Bounds the memory of a program that keeps creating queues. */
const REMEMBERED_MAX = 10_000;

export function warnProcess(message: string): void {
  process.emitWarning(message, 'HeliosWarning');
}

/** Libraries call the result whenever they use their keys. It is cheap and never throws. */
export function keyDeclarer(parts: KeyDeclarerParts): DeclareKeys {
  const { command, clock, warn, keyPrefix = '' } = parts;
  /** By the name in a list's first declaration. */
  const dueAt = new Map<string, number>();
  let policyDueAt = parts.checksPolicy ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  /** The names whose narrower declarations are needed. */
  const tooWide = new Set<string>();
  /** Thousands of refused queues cause one warning, which must not hide that of a rate limiter. */
  const warnedKinds = new Set<DeclaredKind>();

  const checkPolicy = async (): Promise<void> => {
    policyDueAt = Number.POSITIVE_INFINITY;
    try {
      const risk = evictionRisk(await command('info', 'memory'));
      if (risk !== null) warn(risk);
    } catch (error) {
      if (!isRefusal(error)) policyDueAt = clock.monotonic() + RETRY_MS;
    }
  };

  const send = async (
    declarations: readonly KeyDeclaration[],
    narrower?: readonly KeyDeclaration[],
  ): Promise<void> => {
    const [firstKind, id] = declarations[0]!;
    const needed = declarations
      .map(([kind, name]): KeyDeclaration => [kind, keyPrefix + name])
      .filter((own) => !isDeclaredByDefault(own));
    if (needed.length === 0) return;
    try {
      await command('keyrules', 'declare', ...needed.flat());
    } catch (error) {
      if (!isRefusal(error)) dueAt.set(id, clock.monotonic() + RETRY_MS);
      // Redis and Valkey do not know the command, and answer ERR.
      if (!hasErrorCode(error, 'NOPERM')) return;
      if (narrower !== undefined) {
        tooWide.add(id);
        declare(narrower);
      } else if (!warnedKinds.has(firstKind)) {
        warnedKinds.add(firstKind);
        warn(`the store has refused to protect the keys ${keyPrefix}${id}: ${reasonOf(error)}`);
      }
    }
  };

  const declare: DeclareKeys = (declarations, narrower) => {
    const now = clock.monotonic();
    const id = declarations[0]![1];
    // A callback that throws must not become an unhandled rejection.
    if (now >= policyDueAt) checkPolicy().catch(() => {});
    if (narrower !== undefined && tooWide.has(id)) declare(narrower);
    if (now < (dueAt.get(id) ?? now)) return;
    if (dueAt.size >= REMEMBERED_MAX) {
      dueAt.clear();
      tooWide.clear();
    }
    dueAt.set(id, now + RENEW_MS);
    send(declarations, narrower).catch(() => {});
  };
  return declare;
}

function isRefusal(error: unknown): boolean {
  return isErrorReply(error) && !isTemporary(error);
}

/** Locks, lockouts and idempotency keys expire, so the `volatile-*` policies evict them too. */
function evictionRisk(reply: unknown): string | null {
  const info = parseInfo(String(reply));
  const { maxmemory = '0', maxmemory_policy: policy = 'noeviction' } = info;
  const isHelios = info.effective_maxmemory !== undefined;
  if (isHelios || maxmemory === '0' || policy === 'noeviction') return null;
  return (
    `the store may evict jobs, locks and rate limits, because its maxmemory-policy is ${policy}; ` +
    'expected noeviction'
  );
}
