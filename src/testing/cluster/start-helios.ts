// Starts a test cluster, and builds the object through which the test controls it.

import { existsSync } from 'node:fs';
import { types } from 'node:util';
import { OperationalError } from '../../base/errors.js';
import {
  aBoolean,
  aString,
  checkOptions,
  numberFrom,
  type OptionKinds,
} from '../../base/library/options.js';
import { hasSubscribers } from '../../client/jobs/subscribers.js';
import { invalidateAllCounters } from '../../client/limits/counter-versions.js';
import { packagePath } from '../../platform/process.js';
import type {
  HeliosCluster,
  HeliosMailbox,
  HeliosOptions,
  MailQuery,
  ReceivedMail,
  TestNode,
} from './api.js';
import { type EncodedMail, ERROR_CODE, HOST, NEEDS_MAIL, type StartedCluster } from './protocol.js';
import { SupervisorLink } from './supervisor-link.js';

const OPTION_KINDS: OptionKinds<HeliosOptions> = {
  nodes: {
    expected: 'an integer from 1 to 9',
    fits: (value) => Number.isInteger(value) && numberFrom(1, 9).fits(value),
  },
  mail: aBoolean,
  password: aString,
  fullReset: aBoolean,
  args: {
    expected: 'an array of strings',
    fits: (value) => Array.isArray(value) && value.every(aString.fits),
  },
};

const QUERY_KINDS: OptionKinds<MailQuery> = {
  to: aString,
  from: aString,
  subject: {
    expected: 'a string or a RegExp',
    fits: (value) => aString.fits(value) || types.isRegExp(value),
  },
  timeoutMs: numberFrom(0),
};

const REFUSAL_KINDS: OptionKinds<{ reply: string }> = {
  reply: {
    expected: 'one line with a 4xx or 5xx code and a text, such as "550 5.1.1 No such user"',
    fits: (value) => typeof value === 'string' && /^[45]\d\d \S.*$/.test(value),
  },
};

const PNP_ADVICE =
  "the nodes cannot start under Yarn's Plug'n'Play. " +
  'Set `nodeLinker: node-modules` in .yarnrc.yml, and run `yarn install`';

/**
 * Starts real Helios processes on free loopback ports, and resolves once they are ready. The
 * processes and their directory are removed by stop(), or when this process exits or is killed.
 *
 * @throws `E_TEST_CLUSTER` with the node's own error if a node fails to start.
 * @example
 * await using helios = await startHelios({ nodes: 3 });
 * const redis = new Redis(helios.url);
 * await helios.killLeader();
 */
export async function startHelios(options: HeliosOptions = {}): Promise<HeliosCluster> {
  if (process.platform === 'win32') {
    throw new OperationalError(ERROR_CODE, 'Windows is not supported; run the tests in WSL 2');
  }
  const given = checkOptions<HeliosOptions>(
    ERROR_CODE,
    'startHelios(options)',
    options,
    OPTION_KINDS,
  );
  let link: SupervisorLink | undefined;
  try {
    link = new SupervisorLink();
    return controlsOf(link, await link.call('start', given), given.password ?? '');
  } catch (error) {
    await link?.stop();
    throw lacksDependencies() ? new OperationalError(ERROR_CODE, PNP_ADVICE) : error;
  }
}

/** The supervisor and the nodes run without Yarn's loader, so they need a node_modules folder. */
function lacksDependencies(): boolean {
  if (process.versions.pnp === undefined) return false;
  // A linked checkout has its own dependencies.
  return !existsSync(packagePath('node_modules/redis-parser'));
}

function controlsOf(
  link: SupervisorLink,
  started: StartedCluster,
  password: string,
): HeliosCluster {
  const login = password === '' ? '' : `:${encodeURIComponent(password)}@`;
  const urlOf = (port: number): string => `redis://${login}${HOST}:${port}`;
  const nodes = started.nodes.map(
    ({ id, port }, at): TestNode => ({
      id,
      port,
      url: urlOf(port),
      kill: () => link.call('inject', 'kill', at),
      pause: () => link.call('inject', 'pause', at),
      resume: () => link.call('inject', 'resume', at),
      restart: () => link.call('inject', 'restart', at),
    }),
  );
  const leader = async (): Promise<TestNode> => nodes[await link.call('leader')]!;
  const helios: HeliosCluster = {
    url: urlOf(started.port),
    host: HOST,
    port: started.port,
    get smtpPort() {
      if (started.smtpPort === null) throw new OperationalError(ERROR_CODE, NEEDS_MAIL);
      return started.smtpPort;
    },
    get smtpUrl() {
      return `smtp://${HOST}:${helios.smtpPort}`;
    },
    get mailApiUrl() {
      if (started.apiPort === null) throw new OperationalError(ERROR_CODE, NEEDS_MAIL);
      return `http://${HOST}:${started.apiPort}`;
    },
    mailbox: mailboxOf(link),
    nodes,
    directory: started.directory,
    leader,
    async killLeader() {
      const node = await leader();
      await node.kill();
      return node;
    },
    async advance(ms) {
      checkOptions<{ ms: unknown }>(
        ERROR_CODE,
        'advance(ms)',
        { ms: ms ?? null },
        { ms: numberFrom(0) },
      );
      await link.call('advance', Math.ceil(ms));
      invalidateAllCounters();
    },
    reset: () => link.call('reset', hasSubscribers()).then(invalidateAllCounters),
    stop: () => link.stop(),
    [Symbol.asyncDispose]: () => link.stop(),
  };
  // Copying or printing the object must not call a getter that throws.
  const visibility = { enumerable: started.smtpPort !== null };
  return Object.defineProperties(helios, {
    smtpPort: visibility,
    smtpUrl: visibility,
    mailApiUrl: visibility,
  });
}

function mailboxOf(link: SupervisorLink): HeliosMailbox {
  return {
    async next(query = {}) {
      const given = checkOptions<MailQuery>(ERROR_CODE, 'next(query)', query, QUERY_KINDS);
      return decodeMail(await link.call('nextMail', given));
    },
    all: async () => (await link.call('allMail')).map(decodeMail),
    async refuseNext(reply) {
      checkOptions(ERROR_CODE, 'refuseNext(reply)', { reply: reply ?? '' }, REFUSAL_KINDS);
      await link.call('refuseNextMail', reply);
    },
  };
}

function decodeMail(mail: EncodedMail): ReceivedMail {
  const attachments = mail.attachments.map((attachment) => ({
    ...attachment,
    content: Buffer.from(attachment.content, 'base64'),
  }));
  return { ...mail, attachments, raw: Buffer.from(mail.raw, 'base64') };
}
