// Keys and encrypted connections of simulated members. Nothing is encrypted: a key is a random
// number, and each end of a connection is told the number of the other, as after a handshake.

import { sha256 } from '../../../src/platform/crypto/checksum.js';
import type { Clock } from '../../../src/platform/time/clock.js';
import type { Rng } from '../../../src/store/base/rng.js';
import {
  Liveness,
  type LivenessTarget,
  MainThreadTicks,
} from '../../../src/store/platform/members/liveness.js';
import type { LinkIdentity, MemberKeys } from '../../../src/store/platform/members/member-keys.js';
import type { LinkProof, MemberNet } from '../../../src/store/platform/members/member-net.js';
import type { SimConnection } from './connection.js';
import type { Actor } from './events.js';
import type { SimNet } from './net.js';

const KEY = /^key [0-9a-f]{24}$/;

/** Adds check digits to detect corruption, as a certificate does for a real key. */
function keyOf(digits: string): string {
  return `key ${digits.slice(0, 16)}${sha256(digits.slice(0, 16)).slice(0, 8)}`;
}

export function keysFrom(rng: Rng): MemberKeys {
  const digits = (): string => rng.uint32().toString(16).padStart(8, '0');
  return {
    create: () => keyOf(digits() + digits() + digits()),
    faultOf: (key) => (key === keyOf(key.slice('key '.length)) ? '' : 'not a key'),
    fingerprintOf,
    endorse: (key, text) => `${fingerprintOf(key)} signed ${text}`,
    endorserOf(endorsement, text) {
      const [key] = endorsement.split(' ');
      return endorsement === `${key} signed ${text}` ? key! : '';
    },
  };
}

function fingerprintOf(key: string): string {
  if (!KEY.test(key)) throw new Error('not a key');
  return sha256(key);
}

export interface MemberNetParts {
  readonly net: SimNet;
  /** Address of the host. */
  readonly host: string;
  readonly main: Actor;
  /** The process's liveness thread, and that thread's clock. */
  readonly livenessThread: Actor;
  readonly clock: Clock;
}

export function memberNetOf(parts: MemberNetParts, identity: LinkIdentity): MemberNet {
  const { net, host, main, livenessThread } = parts;
  let key = fingerprintOf(identity.key);
  const dial = (
    from: Actor,
    to: LivenessTarget,
    opened: (proof: LinkProof) => void,
  ): SimConnection => {
    const dialed = net.of(host, from).connect(to, () => {}) as SimConnection;
    dialed.key = key;
    dialed.onProof = opened;
    return dialed;
  };
  return {
    listen: (at, accept) =>
      net.of(host, main).listen(at, (connection) => {
        const accepted = connection as SimConnection;
        const dialed = accepted.other!;
        const binding = `${dialed.local}>${dialed.remote}`;
        const answer = { key, certified: false, binding };
        net.events.schedule(net.delay(), dialed.actor, () => {
          if (!dialed.closed) dialed.onProof?.(answer);
        });
        accept(accepted, { key: dialed.key, certified: false, binding });
      }),
    connect: (to, opened) => dial(main, to, opened),
    identify(next) {
      key = fingerprintOf(next.key);
    },
    startLiveness(tickMs) {
      const ticks = new MainThreadTicks();
      const liveness = new Liveness(ticks, tickMs, parts.clock, (to, opened) =>
        dial(livenessThread, to, opened),
      );
      return {
        tick: (delayed) => ticks.tick(delayed),
        sleepUntil: (time) => ticks.sleepUntil(time),
        enterScript: () => ticks.enterScript(),
        order: (order) => void net.events.schedule(1, livenessThread, () => liveness.order(order)),
        stop: async () => liveness.stop(),
      };
    },
  };
}
