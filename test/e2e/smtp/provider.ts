// A scripted SMTP or LMTP server that records its sessions, to stand in for a mail provider.

import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

export interface Session {
  readonly client: string;
  readonly commands: string[];
  /** Messages that were accepted on this connection. */
  messages: number;
}

/**
 * Returns the reply to a command, or undefined for the usual reply. The verb is CONNECT for the
 * greeting and `.` for the end of the data. A reply that ends with HANG_UP closes the connection.
 */
export type Script = (
  verb: string,
  session: Session,
  line: string,
) => string | undefined | Promise<string | undefined>;

export const HANG_UP = '<hang up>';
export const NEVER_REPLY = new Promise<undefined>(() => {});

const EHLO_REPLY = '250-hop.test\r\n250-AUTH PLAIN XOAUTH2\r\n250 PIPELINING';
const DEFAULT_REPLIES: Readonly<Record<string, string>> = {
  CONNECT: '220 hop.test',
  EHLO: EHLO_REPLY,
  LHLO: EHLO_REPLY,
  AUTH: '235 2.7.0 welcome',
  DATA: '354 go on',
  QUIT: `221 bye${HANG_UP}`,
};

export class Provider {
  readonly sessions: Session[] = [];
  readonly received: { from: string; to: string[]; text: string; session: Session; at: number }[] =
    [];
  /** The most connections that were open at once. */
  peak = 0;
  script: Script;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (socket) => {
    this.#serve(socket).catch(() => socket.destroy());
  });

  private constructor(script: Script) {
    this.script = script;
  }

  static async start(script: Script = () => undefined, host = '127.0.0.1', port = 0) {
    const provider = new Provider(script);
    await new Promise<void>((resolve) => provider.#server.listen(port, host, resolve));
    return provider;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  get open(): number {
    return this.#sockets.size;
  }

  /** The commands of all sessions that begin with `start`. */
  commands(start: string): string[] {
    return this.sessions.flatMap(({ commands }) =>
      commands.filter((line) => line.startsWith(start)),
    );
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #serve(socket: Socket): Promise<void> {
    const session: Session = { client: socket.remoteAddress ?? '', commands: [], messages: 0 };
    this.sessions.push(session);
    this.peak = Math.max(this.peak, this.#sockets.add(socket).size);
    for (const event of ['error', 'end']) socket.on(event, () => this.#sockets.delete(socket));
    const answer = async (verb: string, line = ''): Promise<boolean> => {
      const reply = (await this.script(verb, session, line)) ?? DEFAULT_REPLIES[verb] ?? '250 ok';
      if (reply !== HANG_UP) socket.write(`${reply.replace(HANG_UP, '')}\r\n`);
      if (reply.endsWith(HANG_UP) || reply.startsWith('421')) this.#sockets.delete(socket.end());
      return /^[23]/.test(reply);
    };
    await answer('CONNECT');
    let from = '';
    let to: string[] | null = null;
    let text: string | null = null;
    for await (const line of createInterface({ input: socket, crlfDelay: Infinity })) {
      if (text !== null && line !== '.') {
        text += `${line}\r\n`;
        continue;
      }
      const [verb = ''] = line.split(' ');
      session.commands.push(line);
      if ((verb === 'RCPT' && !to) || (verb === 'DATA' && !to?.length) || (verb === 'MAIL' && to)) {
        socket.write('503 5.5.1 out of sequence\r\n');
        continue;
      }
      const isAccepted = await answer(verb, line);
      if (isAccepted && verb === 'MAIL') {
        from = /<(.*)>/.exec(line)?.[1] ?? '';
        to = [];
      }
      if (isAccepted && verb === 'RCPT') to?.push(/<(.*)>/.exec(line)?.[1] ?? '');
      if (isAccepted && verb === '.') {
        session.messages += 1;
        this.received.push({
          from,
          to: to ?? [],
          text: text ?? '',
          session,
          at: performance.now(),
        });
      }
      if (verb === '.' || verb === 'RSET') to = null;
      text = isAccepted && verb === 'DATA' ? '' : null;
    }
  }
}
