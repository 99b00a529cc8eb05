// Combines a program's callbacks with ours on a server from createServer(). Each callback exists
// twice:
//
//   server.onRcptTo       belongs to the program, which may replace it. At first it runs the option
//                         of that name and then our checks, so that a program can wrap it.
//   server.view.onRcptTo  is what connections call. It runs server.onRcptTo, and then our checks
//                         unless they have run for this command.

import type {
  SMTPServerAuthenticationResponse,
  SMTPServerOptions,
  SMTPServerSession,
} from 'smtp-server';
import { within } from '../../../platform/time/deadline.js';
import { SmtpReply } from '../../smtp-reply.js';
import type { CustomLogin, InboundSession, PasswordCheck } from '../inbound-session.js';
import type { Reception } from '../reception.js';
import type { ServerOptions, SmtpCallbacks } from './callbacks.js';
import type { MailServer } from './mail-server.js';
import {
  CALLBACK_FAILED,
  CallbackCaller,
  type CallbackDone,
  type ProgramCallback,
} from './program-callback.js';
import { CheckedMessage } from './program-message.js';
import type { CustomServerOptions } from './program-options.js';
import { hasLogins } from './protocol.js';
import { hasCertificate } from './sample-key.js';

export interface ProgramParts {
  readonly server: MailServer;
  readonly program: CustomServerOptions;
  /** The node's own callbacks. */
  readonly ours: ServerOptions;
  readonly callbacks: SmtpCallbacks;
  readonly reception: Reception;
}

type Credentials = Parameters<ServerOptions['onAuth']>[0];

const LOGIN_FAILED = new SmtpReply(
  454,
  '4.7.0 Logins cannot be checked now, please try again later',
);
const LOGINS_NEED_PROXY =
  'The SMTP server has onAuth, but no key and cert; only TLS clients of helios-proxy can log in';
/** A pending login counts as failed, so one that hangs would in the end block the client's next. */
const LOGIN_MS_MAX = 30_000;

export class ProgramChecks {
  readonly #parts: ProgramParts;
  readonly #caller: CallbackCaller;
  readonly #firstOnRcptTo: SMTPServerOptions['onRcptTo'];
  #hasCheckedTls = false;

  /** Installs the callbacks. */
  constructor(parts: ProgramParts) {
    const { server, program, ours, reception } = parts;
    this.#parts = parts;
    this.#caller = new CallbackCaller(server, reception);
    this.#installCheck('onConnect', 554);
    this.#installCheck('onMailFrom', 550);
    this.#installCheck('onRcptTo', 550);
    this.#installAuth();
    this.#installData();
    this.#firstOnRcptTo = server.onRcptTo;
    server.view.onSecure = (socket, session, done) =>
      void this.#caller
        .ask(554, server.onSecure, socket, session)
        .then((result) => done(refusalIn(result)));
    server.onClose = program.onClose ?? (() => {});
    server.view.onClose = (session, done = () => {}) => {
      const isHealthCheck = this.#isHealthCheck(session);
      ours.onClose(session, done);
      if (!isHealthCheck) void this.#caller.ask(0, server.onClose, session);
    };
    this.offersAuth();
  }

  /** True if the program has a check that precedes ours. */
  get checksRecipients(): boolean {
    const { server, program } = this.#parts;
    return program.onRcptTo !== undefined || server.onRcptTo !== this.#firstOnRcptTo;
  }

  /** True if anybody could log in. Warns once if the program's users lack TLS. */
  offersAuth(): boolean {
    const { server, callbacks, reception } = this.#parts;
    const { config, log } = reception.options;
    if (callbacks.builtInLogins.has(server.onAuth)) return hasLogins(config);
    if (this.#hasCheckedTls) return true;
    this.#hasCheckedTls = true;
    const hasTls = hasCertificate(server.options) || server.options.secured || config.authInsecure;
    if (!hasTls) log.warn(LOGINS_NEED_PROXY);
    return true;
  }

  /** The program does not see the connections with which helios-proxy checks the node. */
  #isHealthCheck(session: SMTPServerSession): boolean {
    return this.#parts.callbacks.sessionOf(session).proxied?.client.isCheck === true;
  }

  /** The arguments of these callbacks are an optional address, the session, and `done`. */
  #installCheck(name: 'onConnect' | 'onMailFrom' | 'onRcptTo', code: number): void {
    type Check = ProgramCallback<unknown[]>;
    type Verdict = Promise<SmtpReply | undefined>;
    const { server, program, ours, callbacks } = this.#parts;
    const ask = async (check: unknown, args: unknown[]): Verdict =>
      refusalIn(await this.#caller.ask(code, check as Check | undefined, ...args));
    const askNode = async (args: unknown[]): Verdict =>
      (await ask(ours[name], args)) ?? ask(program.after?.[name], args);
    /** The latest command of each session. */
    const commands = new WeakMap<InboundSession, { address: unknown[]; verdict?: Verdict }>();
    const askNodeOnce = (args: unknown[]): Verdict => {
      const session = args.at(-1) as SMTPServerSession;
      const command = commands.get(callbacks.sessionOf(session));
      if (command === undefined) return askNode(args);
      // The envelope gets the address of the command, even if a wrapper has passed on another.
      command.verdict ??= askNode([...command.address, session]);
      return command.verdict;
    };
    const asCallback =
      (decide: (args: unknown[]) => Verdict) =>
      (...args: unknown[]): void =>
        void decide(args.slice(0, -1)).then(args.at(-1) as CallbackDone<never>);
    server[name] = asCallback(
      async (args) => (await ask(program[name], args)) ?? askNodeOnce(args),
    );
    server.view[name] = asCallback(async (args) => {
      const session = args.at(-1) as SMTPServerSession;
      if (this.#isHealthCheck(session)) return ask(ours[name], args);
      commands.set(callbacks.sessionOf(session), { address: args.slice(0, -1) });
      return (await ask(server[name], args)) ?? askNodeOnce(args);
    });
  }

  #installAuth(): void {
    const { server, program, ours, callbacks } = this.#parts;
    /** The node's check within each session's latest login, which is already counted. */
    const passwordChecks = new WeakMap<InboundSession, PasswordCheck>();
    server.onAuth = async (auth, session, done) => {
      const answer = await this.#caller.ask(535, program.onAuth, auth, session);
      if (answer instanceof SmtpReply) return done(answer);
      if (answer != null) return done(null, answer);
      const check = passwordChecks.get(callbacks.sessionOf(session));
      if (check === undefined) return ours.onAuth(auth, session, done);
      const user = await check(auth.username ?? '', secretOf(auth));
      return user instanceof SmtpReply ? done(user) : done(null, { user });
    };
    if (program.onAuth === undefined) callbacks.builtInLogins.add(server.onAuth);
    server.view.onAuth = async (auth, session, done) => {
      if (callbacks.builtInLogins.has(server.onAuth)) return ours.onAuth(auth, session, done);
      const inbound = callbacks.sessionOf(session);
      const login: CustomLogin = (check) => {
        passwordChecks.set(inbound, check);
        return this.#askForUser(auth, session);
      };
      const user = await inbound.auth(auth.method, auth.username ?? '', secretOf(auth), login);
      if (!(user instanceof SmtpReply)) return done(null, { user });
      // With XOAUTH2, smtp-server sends the answer's `data` in a challenge.
      return user instanceof RefusedLogin ? done(null, user.answer) : done(user);
    };
  }

  #askForUser(auth: Credentials, session: SMTPServerSession): ReturnType<CustomLogin> {
    const { server, reception } = this.#parts;
    const ask = async (): ReturnType<CustomLogin> => {
      const answer = await this.#caller.ask(535, server.onAuth, auth, session);
      if (answer === CALLBACK_FAILED) return LOGIN_FAILED;
      if (answer == null || answer instanceof SmtpReply) return answer ?? null;
      if (!answer.user) return new RefusedLogin(answer);
      if (typeof answer.user !== 'string')
        throw new TypeError('onAuth must give the user as a string');
      return answer.user;
    };
    return within(reception.options.clock, ask(), LOGIN_MS_MAX).catch((error: unknown) =>
      this.#caller.report(error, LOGIN_FAILED),
    );
  }

  #installData(): void {
    const { server, program, ours, callbacks, reception } = this.#parts;
    const messages = new WeakMap<InboundSession, CheckedMessage>();
    const first: ServerOptions['onData'] = (stream, session, done) => {
      const message = messages.get(callbacks.sessionOf(session));
      if (message === undefined) ours.onData(stream, session, done);
      else void message.passOn(stream, program.onData).then(replyWith(done));
    };
    server.onData = first;
    server.view.onData = (stream, session, done) => {
      const check = server.onData === first ? program.onData : server.onData;
      if (!check && !program.size) return ours.onData(stream, session, done);
      const inbound = callbacks.sessionOf(session);
      const { maxMessageBytes } = reception.options.config;
      const message = new CheckedMessage(this.#caller, session, maxMessageBytes);
      messages.set(inbound, message);
      void message
        .receive(inbound, stream, check)
        .finally(() => messages.delete(inbound))
        .then(replyWith((error, text) => done(error, text, message.onReplied)));
    };
  }
}

/** An answer of onAuth that has neither an error nor a user. */
class RefusedLogin extends SmtpReply {
  readonly answer: SMTPServerAuthenticationResponse;

  constructor(answer: SMTPServerAuthenticationResponse) {
    const { responseCode = 535, message = '5.7.8 User name or password is wrong' } = answer;
    // 334 is the challenge that precedes 535.
    super(responseCode < 400 ? 535 : responseCode, message);
    this.answer = { ...answer, message };
  }
}

/** The limit of failed logins tells guesses apart by this secret. */
function secretOf({ password, accessToken, challengeResponse }: Credentials): string {
  return password ?? accessToken ?? challengeResponse ?? '';
}

function refusalIn(result: unknown): SmtpReply | undefined {
  return result instanceof SmtpReply ? result : undefined;
}

function replyWith(done: CallbackDone<string>): (result: string | SmtpReply) => void {
  return (result) => (result instanceof SmtpReply ? done(result) : done(null, result));
}
