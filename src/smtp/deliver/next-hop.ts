// Sends messages to their destinations. A server that cannot be reached, or does not greet, is
// passed over for the next one. So is one that refuses recipients for now, and one that fails
// before it gets any data. A connection is not reused after a protocol error.

import { isIP } from 'node:net';
import { rootCertificates } from 'node:tls';
import type { SMTPConnectionOptions } from 'nodemailer/lib/smtp-connection';
import { formatEndpoint } from '../../config/endpoint.js';
import type { Clock } from '../../platform/clock.js';
import { asciiDomain, isAscii } from '../address/domains.js';
import { Answers, type SentTo } from './answers.js';
import { IdleConnections, type OpenConnection } from './idle-connections.js';
import { withoutLogin } from './logins.js';
import type { MailServer, MailServers } from './mail-servers.js';
import type { PhaseLimits } from './phase-limits.js';
import { NO_DEMAND, type PublishedTls, type TlsDemand } from './published-tls.js';
import type { Destination, TlsRule } from './routing.js';
import { SendError } from './send-error.js';
import { codeOf, type Outgoing, oneLine, Sending, step, textOf } from './sending.js';
import { SmtpClient } from './smtp-client.js';

export interface NextHopSettings {
  /** Whether certificates are checked if TLS is required or implicit. */
  readonly verify: boolean;
  /** More CAs than those of Node.js, in PEM. */
  readonly ca: string | undefined;
  readonly limits: PhaseLimits;
  /** The name used in EHLO. */
  readonly name: string;
  readonly maxIdle: number;
}

/** Servers that are asked in one attempt to take a message, besides those without a greeting. */
const ASKED_MAX = 2;
const PLAIN_HINT = ' (TLS failed; a rule in next_hop.tls_rules can allow to send without)';

export class NextHops {
  readonly #settings: NextHopSettings;
  readonly #servers: Pick<MailServers, 'find' | 'isOurName'>;
  readonly #published: Pick<PublishedTls, 'demandOf'>;
  readonly #idle: IdleConnections;
  readonly #busy = new Set<SmtpClient>();
  #closed = false;

  constructor(
    settings: NextHopSettings,
    servers: Pick<MailServers, 'find' | 'isOurName'>,
    published: Pick<PublishedTls, 'demandOf'>,
    clock: Clock,
  ) {
    this.#settings = settings;
    this.#servers = servers;
    this.#published = published;
    this.#idle = new IdleConnections(clock, settings.maxIdle);
  }

  /** Rejects with SendError if it is about all recipients. */
  async send(to: Destination, message: Outgoing): Promise<SentTo> {
    const answers = new Answers(message.to);
    const asked: MailServer[] = [];
    const kept = this.#idle.take(to.name);
    if (kept !== null && (await this.#ask(to, kept, message, answers, true))) asked.push(kept.at);
    if (answers.open.length === 0) return answers.result();
    try {
      const left = [...(await this.#servers.find(to))];
      while (answers.open.length > 0 && asked.length < ASKED_MAX) {
        const opened = await this.#open(to, left, asked);
        if (opened === null) break;
        asked.push(opened.at);
        await this.#ask(to, opened, message, answers);
      }
    } catch (error) {
      if (!(error instanceof SendError) || answers.isEmpty) throw error;
    }
    return answers.result();
  }

  /**
   * The reply to a recipient who gets no message. Rejects with SendError if no server says anything
   * about the address. Each question has a connection of its own, since servers slow down clients
   * that ask for much and send nothing.
   */
  async ask(to: Destination, recipient: string, sender = ''): Promise<string> {
    const opened = await this.#open(to, [...(await this.#servers.find(to))], []);
    if (opened === null) throw new SendError(0, `${to.name}: no server`);
    return this.#askOn(opened, recipient, sender);
  }

  /** Aborts transmissions and closes connections, but waits for the answers to whole messages. */
  close(): void {
    this.#closed = true;
    for (const connection of this.#busy) if (!connection.isUnanswered) connection.close();
    this.#idle.close();
  }

  /** Waits for nothing. */
  end(): void {
    this.close();
    for (const connection of this.#busy) connection.close();
  }

  async #askOn({ smtp, at }: OpenConnection, recipient: string, sender: string): Promise<string> {
    const server = nameOf(at);
    const address = asciiDomain(recipient);
    const say = (line: string): Promise<string> => step(smtp, (done) => smtp.ask(line, done));
    this.#busy.add(smtp);
    try {
      if (/[\r\n<>]/.test(address)) throw new SendError(553, '5.1.3 no address');
      const begun = await say(`MAIL FROM:<${sender}>${isAscii(address) ? '' : ' SMTPUTF8'}`);
      if (!begun.startsWith('2')) throw new SendError(0, `${server}: ${oneLine(begun)}`, server);
      const reply = oneLine(await say(`RCPT TO:<${address}>`));
      smtp.quit();
      return reply;
    } catch (error) {
      smtp.close();
      if (error instanceof SendError) throw error;
      throw new SendError(0, `${server}: ${textOf(error)}`, server);
    } finally {
      this.#busy.delete(smtp);
    }
  }

  /** False if a connection that was open before turns out to be of no use. */
  async #ask(
    to: Destination,
    open: OpenConnection,
    message: Outgoing,
    answers: Answers,
    wasOpen = false,
  ): Promise<boolean> {
    const attempt = new Sending(open.smtp, { ...message, to: answers.open });
    try {
      answers.add(await this.#sendOn(to, open, attempt));
    } catch (error) {
      if (!(error instanceof SendError)) throw error;
      const { code } = error;
      const isStale = wasOpen && (code === 0 || code === 421) && !attempt.dataStarted;
      if (isStale && !this.#closed) return false;
      answers.fail(error, code === 0 && (attempt.dataStarted || this.#closed));
    }
    return true;
  }

  async #sendOn(to: Destination, open: OpenConnection, attempt: Sending): Promise<SentTo> {
    const { smtp } = open;
    const server = nameOf(open.at);
    this.#busy.add(smtp);
    try {
      const result = await attempt.run();
      if (!attempt.dataStarted) this.#resetAndKeep(to, open);
      // The server may have refused the text before its end.
      else if (result.reply === '') smtp.close();
      else this.#keep(to, open);
      return { ...result, server };
    } catch (error) {
      const code = codeOf(error);
      // After a refused command RSET makes the connection usable again; after other errors it is
      // not.
      const usable = code >= 400 && code !== 421 && !attempt.dataStarted;
      if (usable) this.#resetAndKeep(to, open);
      else smtp.close();
      const text = textOf(error);
      throw new SendError(code, code === 0 ? `${server}: ${text}` : text, server);
    } finally {
      this.#busy.delete(smtp);
    }
  }

  #keep(to: Destination, open: OpenConnection): void {
    if (this.#closed) open.smtp.quit();
    else this.#idle.keep(to.name, open);
  }

  #resetAndKeep(to: Destination, open: OpenConnection): void {
    open.smtp.reset((error) => {
      if (error) open.smtp.close();
      else this.#keep(to, open);
    });
  }

  /**
   * Connects to one of `left`, without those that it has tried. Null if there is none. A problem of
   * all servers is not one of the message, so the code is 0.
   */
  async #open(
    to: Destination,
    left: MailServer[],
    asked: readonly MailServer[],
  ): Promise<OpenConnection | null> {
    const failures: SendError[] = [];
    for (let server = takeNext(left, asked); server !== null; server = takeNext(left, asked)) {
      if (this.#closed) throw new SendError(0, 'this node is stopping');
      try {
        return await this.#connect(to, server, to.tls);
      } catch (error) {
        if (!(error instanceof SendError)) throw error;
        // This node itself: servers behind it in the order would send the message back, too.
        if (error.code !== 0 && failures.length === 0) throw error;
        if (error.code !== 0) break;
        failures.push(error);
      }
    }
    if (failures.length === 0) return null;
    const text = failures.map(({ message }) => message).join('; ');
    throw new SendError(0, text, failures.at(-1)?.server);
  }

  async #connect(to: Destination, at: MailServer, tls: TlsRule): Promise<OpenConnection> {
    const server = nameOf(at);
    const demand = to.heedsDomain ? await this.#published.demandOf(to.domain, at) : NO_DEMAND;
    const options = this.#connectionOptions(at, tls, demand);
    const smtp = new SmtpClient(options, this.#settings.limits);
    this.#busy.add(smtp);
    // An idle connection may fail when there is no other handler. It closes itself.
    smtp.on('error', () => undefined);
    try {
      await step(smtp, (done) => smtp.connect(done));
      this.#checkGreeting(to, smtp, server);
      const problem = demand.problemOf(smtp.tlsSocket);
      if (problem !== null) throw new SendError(0, `${server}: ${problem}`, server);
      await this.#login(to, smtp, server);
      return { smtp, at };
    } catch (error) {
      smtp.close();
      if (error instanceof SendError) throw error;
      // Whoever can disturb TLS must not get the text instead, so the message waits.
      const isOptional = tls === 'opportunistic' && smtp.failedInTls(error);
      const hint = demand.hint || (isOptional ? PLAIN_HINT : '');
      throw new SendError(0, `${server}: ${textOf(error)}${hint}`, server);
    } finally {
      this.#busy.delete(smtp);
    }
  }

  async #login({ login }: Destination, smtp: SmtpClient, server: string): Promise<void> {
    if (login === null) return;
    // Opportunistic TLS ends when somebody in between wants that.
    if (!smtp.secure && login.tls !== 'none') {
      throw new SendError(0, `${server}: no TLS, without which no password is sent`, server);
    }
    const { user, password } = login;
    try {
      await step<boolean>(smtp, (done) => smtp.login({ user, pass: password }, done));
    } catch (error) {
      throw new SendError(0, `${server}: ${withoutLogin(textOf(error), login)}`, server);
    }
  }

  /** Another address may lead back to us, as behind a load balancer. */
  #checkGreeting({ host, domain }: Destination, smtp: SmtpClient, server: string): void {
    const [, name = ''] = /^250[ -](\S+)/.exec(String(smtp.lastServerResponse)) ?? [];
    if (host !== null || !this.#servers.isOurName(name)) return;
    throw new SendError(554, `5.4.6 mail for ${domain} comes back to this server`, server);
  }

  #connectionOptions(
    { name, address, port }: MailServer,
    tls: TlsRule,
    demand: TlsDemand,
  ): SMTPConnectionOptions {
    const { verify, ca, name: ownName } = this.#settings;
    const isChecked = verify && tls !== 'opportunistic' && !demand.isDescribed;
    return {
      host: address,
      port,
      ...(isIP(name) === 0 ? { servername: demand.serverName ?? name } : {}),
      name: ownName,
      secure: tls === 'implicit',
      ignoreTLS: tls === 'none',
      requireTLS: tls === 'required' || demand.isRequired,
      tls: {
        // Opportunistic TLS only protects against passive attacks (RFC 7435), so an invalid
        // certificate is accepted: the alternative would be no encryption.
        rejectUnauthorized: isChecked || demand.isValid,
        ...(ca === undefined ? {} : { ca: [...rootCertificates, ca] }),
      },
    };
  }
}

/** Another host if there is one, otherwise another address of the same. */
function takeNext(left: MailServer[], asked: readonly MailServer[]): MailServer | null {
  const isNew = (one: MailServer): boolean => asked.every(({ name }) => name !== one.name);
  const place = ({ address, port }: MailServer): string => formatEndpoint({ host: address, port });
  const rest = left.filter((one) => asked.every((other) => place(other) !== place(one)));
  const next = rest.find(isNew) ?? rest[0] ?? null;
  left.splice(0, left.length, ...rest.filter((one) => one !== next));
  return next;
}

function nameOf({ name, address, port }: MailServer): string {
  if (name === address) return formatEndpoint({ host: name, port });
  return `${name}[${address}]:${port}`;
}
