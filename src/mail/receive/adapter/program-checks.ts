// Combines the options that a program gives to createServer() with ours. Our callbacks always run,
// so a program's callbacks can only add checks and logins.

import { PassThrough } from 'node:stream';
import type { SMTPServerDataStream, SMTPServerOptions, SMTPServerSession } from 'smtp-server';
import { OperationalError, reasonOf } from '../../../base/errors.js';
import { closestName, didYouMean } from '../../../base/suggest.js';
import { within } from '../../../platform/deadline.js';
import { SmtpReply } from '../../smtp-reply.js';
import type { ReceptionState } from '../reception-state.js';
import type { ServerOptions, SmtpCallbacks } from './callbacks.js';
import { RULES } from './custom-servers.js';
import { hasLogins } from './protocol.js';
import { hasCertificate, missingCertificate } from './sample-key.js';

/**
 * The options of smtp-server. Each callback runs before the node's own checks: `done()` continues
 * with them, and `done(error)` refuses the command.
 */
export interface CustomServerOptions extends SMTPServerOptions {
  /** Callbacks that run once the node's own checks have passed. */
  after?: Pick<SMTPServerOptions, 'onConnect' | 'onMailFrom' | 'onRcptTo'> | undefined;
}

type Done<Result> = (error?: Error | null, result?: Result) => void;
type Callback<Args extends unknown[], Result = never> = (
  ...args: [...Args, Done<Result>]
) => unknown;

const AFTER_CALLBACKS = ['onConnect', 'onMailFrom', 'onRcptTo'];
const CALLBACKS = [...AFTER_CALLBACKS, 'onAuth', 'onData', 'onSecure', 'onClose'];
/** If one of these is misspelt, the server is less strict than its author thinks. */
const STRICT_OPTIONS = [
  'after',
  'authMethods',
  'authOptional',
  'disabledCommands',
  'maxClients',
  'maxRecipients',
  'requestCert',
  'rejectUnauthorized',
  'sniOptions',
];
const CALLBACK_FAILED = new SmtpReply(451, '4.3.0 Local error, please try again later');
const LOGIN_FAILED = new SmtpReply(
  454,
  '4.7.0 Logins cannot be checked now, please try again later',
);
const LOGINS_NEED_PROXY =
  'The SMTP server has onAuth, but no key and cert; only TLS clients of helios-proxy can log in';
/** A client's logins are checked one at a time, so one that hangs must not block the next. */
const LOGIN_MS_MAX = 30_000;

export class ProgramChecks {
  readonly #program: CustomServerOptions;
  readonly #callbacks: SmtpCallbacks;
  readonly #reception: ReceptionState;

  /** Throws E_CONFIG if an option would be ignored or is unsafe. */
  constructor(program: CustomServerOptions, callbacks: SmtpCallbacks, reception: ReceptionState) {
    if (RULES in program)
      throw configError('createServer() adds serverOptions by itself; omit them');
    checkCallbacks(
      Object.entries(program).filter(([name]) => /^on[A-Z]/.test(name)),
      CALLBACKS,
      '',
    );
    checkCallbacks(Object.entries(program.after ?? {}), AFTER_CALLBACKS, 'after.');
    for (const name of Object.keys(program)) {
      const meant = closestName(name, STRICT_OPTIONS) ?? name;
      if (meant !== name)
        throw configError(`createServer() has no option ${name} (did you mean "${meant}"?)`);
    }
    if (Boolean(program.key) !== Boolean(program.cert))
      throw configError('createServer() needs both key and cert, or neither');
    this.#program = program;
    this.#callbacks = callbacks;
    this.#reception = reception;
  }

  serverOptions(): ServerOptions {
    const { config, log } = this.#reception.options;
    const ours = this.#callbacks.optionsFor('relay');
    const { after = {}, ...program } = this.#program;
    const given = Object.entries(program).filter(([, value]) => value !== undefined);
    const offersAuth = program.onAuth !== undefined || hasLogins(config);
    // One certificate must not be combined with the key of the other.
    const { key, cert } = program.pfx || program.key ? program : ours;
    const options: ServerOptions = {
      minVersion: 'TLSv1.2',
      ...ours,
      ...Object.fromEntries(given),
      key,
      cert,
      disabledCommands: [program.disabledCommands ?? [], offersAuth ? [] : ['AUTH']].flat(),
      onConnect: this.#exceptHealthChecks(
        ours.onConnect,
        this.#around(554, program.onConnect, ours.onConnect, after.onConnect),
      ),
      onAuth: program.onAuth === undefined ? ours.onAuth : this.#withLogins(program.onAuth),
      onMailFrom: this.#around(550, program.onMailFrom, ours.onMailFrom, after.onMailFrom),
      onRcptTo: this.#around(550, program.onRcptTo, ours.onRcptTo, after.onRcptTo),
      onData: program.onData || program.size ? this.#withDataCheck(program.onData) : ours.onData,
      onClose: this.#exceptHealthChecks(ours.onClose, (session, done) => {
        ours.onClose(session, done);
        void this.#ask(0, program.onClose, session);
      }),
    };
    const problem = missingCertificate(config, options);
    if (problem !== null) throw configError(problem);
    const hasTls = hasCertificate(options) || options.secured || config.authInsecure;
    if (program.onAuth !== undefined && !hasTls) log.warn(LOGINS_NEED_PROXY);
    return options;
  }

  /** Resolves with the callback's refusal or result. `code` is that of an error without one. */
  #ask<Args extends unknown[], Result>(
    code: number,
    callback: Callback<Args, Result> | undefined,
    ...args: Args
  ): Promise<SmtpReply | Result | undefined> {
    if (callback === undefined) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const done: Done<Result> = (error, result) => resolve(error ? replyOf(error, code) : result);
      const call = async (): Promise<unknown> => callback(...args, done);
      call().catch((error: unknown) => {
        resolve(error instanceof SmtpReply ? error : this.#report(error, CALLBACK_FAILED));
      });
    });
  }

  #report(error: unknown, reply: SmtpReply): SmtpReply {
    const reason = reasonOf(error);
    this.#reception.options.log.error('A callback of the custom SMTP server failed', { reason });
    return reply;
  }

  #around<Args extends unknown[]>(
    code: number,
    ...steps: (Callback<Args> | undefined)[]
  ): (...args: [...Args, Done<never>]) => void {
    const run = async (args: Args): Promise<SmtpReply | null> => {
      for (const step of steps) {
        const result = await this.#ask(code, step, ...args);
        if (result instanceof SmtpReply) return result;
      }
      return null;
    };
    return (...args) => void run(args.slice(0, -1) as Args).then(args.at(-1) as Done<never>);
  }

  /** The program does not see the connections with which helios-proxy checks the node. */
  #exceptHealthChecks(
    ours: ServerOptions['onConnect'],
    combined: ServerOptions['onConnect'],
  ): ServerOptions['onConnect'] {
    return (session, done) => {
      const isCheck = this.#callbacks.sessionOf(session).proxied?.client.isCheck;
      (isCheck ? ours : combined)(session, done);
    };
  }

  #withLogins(onAuth: ServerOptions['onAuth']): ServerOptions['onAuth'] {
    return (auth, session, done) => {
      const check = async (): Promise<string | SmtpReply | null> => {
        const answer = await this.#ask(535, onAuth, auth, session);
        if (answer === CALLBACK_FAILED) return LOGIN_FAILED;
        if (answer == null || answer instanceof SmtpReply) return answer ?? null;
        const { user, message = '5.7.8 User name or password is wrong' } = answer;
        if (!user) return new SmtpReply(answer.responseCode ?? 535, message);
        if (typeof user !== 'string') throw new TypeError('onAuth must give the user as a string');
        return user;
      };
      const checkInTime = (): Promise<string | SmtpReply | null> =>
        within(this.#reception.options.clock, check(), LOGIN_MS_MAX).catch((error: unknown) =>
          this.#report(error, LOGIN_FAILED),
        );
      // The limit of failed logins tells guesses apart by this secret.
      const secret = auth.password ?? auth.accessToken ?? auth.challengeResponse ?? '';
      void this.#callbacks
        .sessionOf(session)
        .auth(auth.method, auth.username ?? '', secret, checkInTime)
        .then((user) => (user instanceof SmtpReply ? done(user) : done(null, { user })));
    };
  }

  #withDataCheck(onData: SMTPServerOptions['onData']): ServerOptions['onData'] {
    return (stream, session, done) => {
      const chunks = this.#checkedChunks(stream, session, onData);
      void this.#callbacks
        .sessionOf(session)
        .data({ chunks, abort: () => stream.destroy() })
        .then((text) => (text instanceof SmtpReply ? done(text) : done(null, text)));
    };
  }

  /** Passes the message on, and throws the program's refusal at its end, before it is queued. */
  async *#checkedChunks(
    stream: SMTPServerDataStream,
    session: SMTPServerSession,
    onData: SMTPServerOptions['onData'],
  ): AsyncGenerator<Buffer> {
    const { maxMessageBytes } = this.#reception.options.config;
    const copy = new PassThrough();
    let byteLength = 0;
    for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
      byteLength += chunk.length;
      if (onData !== undefined && byteLength <= maxMessageBytes) copy.write(chunk);
      yield chunk;
    }
    // The node refuses this message.
    if (byteLength > maxMessageBytes) return;
    if (stream.sizeExceeded) throw new SmtpReply(552, '5.3.4 Message is too large for this server');
    const message = Object.assign(copy.end(), { byteLength, sizeExceeded: false });
    const result = await this.#ask(450, onData, message, session);
    if (result instanceof SmtpReply) throw result;
  }
}

function configError(text: string): OperationalError {
  return new OperationalError('E_CONFIG', text);
}

/** A misspelt callback would leave out a check without a word. */
function checkCallbacks(given: [string, unknown][], known: string[], prefix: string): void {
  for (const [name, callback] of given) {
    if (!known.includes(name)) {
      const hint = didYouMean(name, known) || `; expected ${known.join(', ')}`;
      throw configError(`createServer() has no callback ${prefix}${name}${hint}`);
    }
    if (callback !== undefined && typeof callback !== 'function')
      throw configError(`${prefix}${name} of createServer() must be a function`);
  }
}

function replyOf(error: Error & { responseCode?: number }, code: number): SmtpReply {
  if (error instanceof SmtpReply) return error;
  return new SmtpReply(error.responseCode ?? code, reasonOf(error));
}
