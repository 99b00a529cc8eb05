// Small calls beside many cached scripts, and beside many function libraries.

import { strict as assert } from 'node:assert';
import { numbersTo } from '../../common-rows.js';
import type { Site } from '../../site.js';
import { command, EVERYDAY_CALLS } from '../common-rows.js';
import { state } from '../state.js';

const scripts = state({
  unit: 'scripts',
  size: 1000,
  prepare: (site) =>
    site.inBatches((numbers) =>
      Promise.all(numbers.map((n) => site.redis.eval(`redis.call('incr', 'n') return ${n}`, 0))),
    ),
  rows: [
    {
      interface: 'RESP',
      feature: '100 EVAL of two scripts in turn',
      async call({ redis }) {
        const calls = numbersTo(100).map((n) =>
          redis.eval(`return redis.call('incr', ${n % 2})`, 0),
        );
        await Promise.all(calls);
      },
    },
    command("EVAL return(redis.call('incr','new-$n')) 0", /^1$/),
    command('SCRIPT LOAD return(-$n)', /^\w{40}$/),
    ...EVERYDAY_CALLS,
  ],
});

function loadLibrary({ redis }: Site, n: number): Promise<unknown> {
  const code = `#!lua name=library${n}\nredis.register_function('f${n}', function() return 1 end)`;
  return redis.function('LOAD', 'REPLACE', code);
}

const functions = state({
  unit: 'function libraries',
  size: 450,
  prepare: (site) =>
    site.inBatches(
      (numbers) => Promise.all(numbers.map((n) => loadLibrary(site, n))),
      site.size,
      100,
    ),
  rows: [
    {
      interface: 'RESP',
      feature: 'FUNCTION LOAD REPLACE',
      call: async (site, number) =>
        assert.equal(await loadLibrary(site, number), `library${number}`),
    },
    command('FCALL f440 0', /^1$/),
    command('FUNCTION STATS', /libraries_count/),
    ...EVERYDAY_CALLS,
  ],
});

export const SCRIPTS = [scripts, functions];
