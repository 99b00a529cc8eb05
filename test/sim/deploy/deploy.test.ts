// Runs `deploy` and its agent on model hosts. The scenarios share a file to load the CLI once.

import { describe } from 'vitest';
import { testBackups, testRestores } from './scenarios/backups.js';
import { testHostFiles, testLifecycle } from './scenarios/lifecycle.js';
import { testMembers, testShards } from './scenarios/members.js';
import { testOldReleases } from './scenarios/old-releases.js';
import { testRefusals } from './scenarios/refusals.js';
import { testRollouts, testSettings, testUpgrades } from './scenarios/rollouts.js';
import { testRepeatedRestores, testSequences } from './scenarios/sequences.js';

describe('deploy', () => {
  describe('from installation to removal', testLifecycle);
  describe('with the files of a host', testHostFiles);
  describe('before it changes a service', testRefusals);
  describe('in a rollout', testRollouts);
  describe('with replicated settings', testSettings);
  describe('in an upgrade', testUpgrades);
  describe('hosts below the floor', testOldReleases);
  describe('with other members', testMembers);
  describe('with shards', testShards);
  describe('with backups', testBackups);
  describe('in a restore', testRestores);
  describe('in a repeated restore', testRepeatedRestores);
  describe('in random sequences', testSequences);
});
