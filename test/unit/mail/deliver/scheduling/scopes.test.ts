// Which scope a failed login pauses.

import { expect, it } from 'vitest';
import {
  PauseScopes,
  type ScopedRoute,
} from '../../../../../src/mail/deliver/scheduling/scopes.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';

it.each(['login', 'token'] as const)('blames the %s by the signal, whatever the text', (signal) => {
  const feedback = { signal, reason: '535 5.7.8 no OAuth token was sent' };
  const { failed } = new PauseScopes('node', systemClock).blame({} as ScopedRoute, feedback, false);
  expect(failed.map(({ kind }) => kind)).toEqual([signal]);
});
