// These tests need packages that only `npm run tool -- clients` installs.

export default {
  test: { maxWorkers: 1, testTimeout: 120_000, hookTimeout: 120_000 },
};
