// Users log in while password guessers keep the queue of hashes full.

import { scryptSync } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type AuthUser, UserList } from '../../../../src/mail/access/auth.js';
import { userList } from '../../../../src/mail/access/user-setting.js';
import { type Hashing, systemHashing } from '../../../../src/mail/platform/hashing.js';
import { systemClock } from '../../../../src/platform/time/clock.js';
import { authUser } from '../../../harness/smtp-user.js';

const GUESSERS = 150;
const NAMES = Array.from({ length: 200 }, (_, at) => `user${at}`);
const USERS = userList.parse(
  ['ann', ...NAMES].map((name) => authUser(name, 'secret')).join('\n'),
) as AuthUser[];

type Guess = (guesser: number, round: number) => readonly [name: string, address: string];

/** Each guesser tries again as soon as it has a reply. Hashes finish only in step(). */
function attack(guess: Guess) {
  const running: (() => void)[] = [];
  const hashing: Hashing = {
    ...systemHashing,
    scrypt: (password, salt, length, options) =>
      new Promise((resolve) =>
        running.push(() => resolve(scryptSync(password, salt, length, options))),
      ),
  };
  const users = new UserList(USERS, systemClock, hashing);
  const waiting = new Set<number>();
  let round = 0;
  const step = async (): Promise<void> => {
    round += 1;
    running.shift()?.();
    await nextTurn();
    for (let guesser = 0; guesser < GUESSERS; guesser++) {
      if (waiting.has(guesser)) continue;
      waiting.add(guesser);
      const [name, address] = guess(guesser, round);
      void users
        .accepts(name, `guess ${guesser} ${round}`, address)
        .then(() => waiting.delete(guesser));
    }
    await nextTurn();
  };
  return {
    async run(hashes: number): Promise<void> {
      for (let done = 0; done < hashes; done++) await step();
    },
    /** The result, or `late` if it takes more than a few hashes. */
    async logIn(name: string, password: string, address: string): Promise<unknown> {
      let result: unknown = 'late';
      void users.accepts(name, password, address).then((value) => (result = value));
      for (let hashes = 0; hashes < 4 && result === 'late'; hashes++) await step();
      return result;
    },
  };
}

const freshSite = (guesser: number, round: number): string =>
  `${11 + (round % 100)}.${Math.floor(round / 100)}.${guesser}.1`;

it.each<[string, Guess]>([
  ['new names from new networks', (at, round) => [`x${at}.${round}`, freshSite(at, round)]],
  ['a few real names from new networks', (at, round) => [NAMES[at % 5]!, freshSite(at, round)]],
  [
    'all real names from one IPv6 site',
    (at, round) => [
      NAMES[(at + round) % 200]!,
      `2001:db8:7:${round.toString(16)}${at.toString(16).padStart(2, '0')}::1`,
    ],
  ],
  ["the user's own name from a few networks", (at, round) => ['ann', `198.18.${at % 10}.${round}`]],
])('a user mistypes and then logs in while guessers try %s', async (_, guess) => {
  const node = attack(guess);
  await node.run(40);
  expect(await node.logIn('ann', 'sercet', '192.0.2.1')).toBe(false);
  expect(await node.logIn('ann', 'secret', '192.0.2.1')).toBe(true);
});

it('does not count the logins of an office behind one address as guesses', async () => {
  const node = attack((at, round) => [NAMES[at % 5]!, freshSite(at, round)]);
  await node.run(30);
  for (const name of NAMES.slice(100, 160))
    expect(await node.logIn(name, 'secret', '192.0.2.1')).toBe(true);
});

it('lets an unknown name wait as long as a hash took, if it gets no hash', async () => {
  let now = 0;
  const after = vi.fn((_ms: number, run: () => void) => systemClock.after(0, run));
  const scrypt = vi.spyOn(systemHashing, 'scrypt');
  onTestFinished(() => scrypt.mockRestore());
  const clock = { ...systemClock, monotonic: () => now, after };
  const users = new UserList(USERS, clock, systemHashing);
  const first = users.accepts('nobody', 'secret', '192.0.2.1');
  while (scrypt.mock.calls.length === 0) await Promise.resolve();
  now = 250;
  expect(await first).toBe(false);
  const logins = ['ann', 'stranger'].map((name) => users.accepts(name, 'secret', '192.0.2.1'));
  expect(await Promise.all(logins)).toEqual([true, false]);
  expect(scrypt).toHaveBeenCalledTimes(2);
  expect(after.mock.calls.map(([ms]) => ms)).toEqual([250]);
});
