// The meaning of error replies. Literal texts are those of Redis or of released versions.

import { describe, expect, it } from 'vitest';
import { CONDITION } from '../../../../src/base/protocol/conditions.js';
import {
  classifyReply,
  errorCodeOf,
  hasErrorCode,
  isErrorReply,
  isForeignNode,
  isLoginRejected,
  isMemberDiskError,
  isOutOfConnections,
  isOutOfMemory,
  isRemovedMember,
  isStoreFull,
  isUnknownCommand,
  isUnsupported,
  isWrongTypeError,
  needsForce,
} from '../../../../src/base/protocol/error-replies.js';
import { isTemporary } from '../../../../src/client/calls/store-errors.js';
import { RESP_REFUSAL } from '../../../../src/platform/network/descriptors.js';
import * as replicaErrors from '../../../../src/store/replica/errors.js';
import { CLOSED, ReplyError } from '../../../../src/store/resp/pipeline.js';
import { ErrorReply } from '../../../../src/store/resp/reply.js';

const SCRIPT_ERROR = 'ERR Error running script (call to f_1): @user_script:1: @user_script: 1:';

describe('classifyReply', () => {
  it.each([
    ['BUSY Redis is busy running a script.', 'not-executed'],
    ['CLUSTERDOWN The cluster is down', 'not-executed'],
    ['LOADING Redis is loading the dataset in memory', 'not-executed'],
    ['MASTERDOWN Link with MASTER is down', 'not-executed'],
    ['NOREPLICAS Not enough good replicas to write.', 'not-executed'],
    ["READONLY You can't write against a read only replica.", 'not-executed'],
    ['TRYAGAIN slot 0 is migrating', 'not-executed'],
    [replicaErrors.refusalFor(CONDITION['disk-exhausted'])!.text, 'not-executed'],
    ['UNKNOWN outcome: the cluster did not answer in time', 'unknown'],
    [CLOSED, 'unknown'],
    [replicaErrors.DISK_FULL.text, 'permanent'],
    ["OOM command not allowed when used memory > 'maxmemory'.", 'permanent'],
    ['MOVED 1 127.0.0.1:6379', 'permanent'],
    ['BUSYKEY Target key name already exists.', 'permanent'],
    ["ERR unknown command 'LOADING'", 'permanent'],
    ['', 'permanent'],
  ])('classifies "%s" as %s', (text, expected) => {
    expect(classifyReply(text)).toBe(expected);
    expect(classifyReply(new ReplyError(text))).toBe(expected);
    expect(isTemporary(new ReplyError(text))).toBe(expected !== 'permanent');
  });

  it('agrees with what the replies of a replica say about their outcome', () => {
    const replies = Object.values(replicaErrors).filter((each) => each instanceof ErrorReply);
    expect(replies.length).toBeGreaterThan(5);
    for (const { text } of replies) {
      if (classifyReply(text) === 'unknown') expect(text).not.toContain('was not executed');
      else expect(text).not.toContain('outcome');
    }
  });
});

describe('an error code', () => {
  it('is the whole first word', () => {
    expect(errorCodeOf(new Error('BUSYKEY Target key name already exists.'))).toBe('BUSYKEY');
    expect(hasErrorCode('BUSYKEY Target key name already exists.', 'BUSY')).toBe(false);
    expect(hasErrorCode('ERR no key named NOPERM', 'NOPERM')).toBe(false);
    expect(hasErrorCode('NOPERM no permissions', 'NOAUTH', 'NOPERM')).toBe(true);
    expect(hasErrorCode(undefined, 'MOVED')).toBe(false);
  });

  it('does not turn a connection failure into a reply', () => {
    expect(isErrorReply(new ReplyError('ERR syntax error'))).toBe(true);
    expect(isErrorReply(new Error('ERR syntax error'))).toBe(false);
  });
});

describe('an older server', () => {
  it.each([
    ["ERR unknown command 'GROUPS', with args beginning with: 'LIST' ", true],
    ['ERR unknown command `GROUPS`, with args beginning with: `unknown subcommand`, ', true],
    ["ERR unknown subcommand 'PLAN'. Try GROUPS HELP.", false],
    ["ERR 'groups|plan' needs feature level 4, and the cluster has 3", false],
  ])('is recognized by "%s"', (text, lacksCommand) => {
    const found = [isUnsupported, isUnknownCommand].map((check) => check(text));
    expect(found).toEqual([true, lacksCommand]);
  });

  it('is not assumed after other errors', () => {
    for (const check of [isUnsupported, isUnknownCommand]) {
      expect(check('UNKNOWN outcome: the cluster did not answer in time')).toBe(false);
      expect(check('NOPERM the user is unknown on this shard')).toBe(false);
    }
  });
});

it.each([
  [replicaErrors.refusalFor(CONDITION['disk-exhausted'])!.text, [isMemberDiskError, isStoreFull]],
  [
    replicaErrors.refusalFor(CONDITION['directory-deleted'])!.text,
    [isMemberDiskError, isStoreFull],
  ],
  [replicaErrors.refusalFor(CONDITION['values-dropped'])!.text, [isMemberDiskError]],
  [replicaErrors.DISK_FULL.text, [isStoreFull]],
  [replicaErrors.refusalFor(CONDITION.quarantined)!.text, []],
  ['OOM the script cache is full', [isOutOfMemory, isStoreFull]],
  [`${SCRIPT_ERROR} -OOM command not allowed when used memory`, [isOutOfMemory, isStoreFull]],
  [`${SCRIPT_ERROR} WRONGTYPE Operation against a key`, [isWrongTypeError]],
  ['WRONGPASS invalid username-password pair', [isLoginRejected]],
  ['ERR invalid password', [isLoginRejected]],
  [RESP_REFUSAL, [isOutOfConnections]],
  ['ERR start or remove them, or add FORCE (helios-cli: --force)', [needsForce]],
  ['ERR n3 was removed from this cluster with the data it has.', [isRemovedMember]],
  ['ERR this node has no discovery secret', [isForeignNode]],
  ['ERR the discovery secrets differ', [isForeignNode]],
  ['DENIED Running in protected mode', [isForeignNode]],
])('recognizes the cause of "%s"', (text, expected) => {
  const checks = [
    isMemberDiskError,
    isOutOfMemory,
    isStoreFull,
    isWrongTypeError,
    isLoginRejected,
    isOutOfConnections,
    needsForce,
    isRemovedMember,
    isForeignNode,
  ];
  expect(checks.filter((check) => check(new Error(text)))).toEqual(expected);
});
