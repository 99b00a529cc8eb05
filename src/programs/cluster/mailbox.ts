// The built-in next hop of helios-cluster: an SMTP server that stores each message as an .eml file
// and never relays. The file is complete before the message is accepted.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { SMTPServer, type SMTPServerDataStream, type SMTPServerSession } from 'smtp-server';
import { makeDirectory } from '../../platform/files/make-directory.js';

export interface Mailbox {
  readonly port: number;
  close(): Promise<void>;
}

/** Rejects if the port cannot be used. `onMail` is called with the name of each new file. */
export async function openMailbox(
  at: { readonly host: string; readonly port: number; readonly directory: string },
  onMail: (file: string, recipients: readonly string[]) => void,
): Promise<Mailbox> {
  makeDirectory(at.directory);
  const server = new SMTPServer({
    authOptional: true,
    disabledCommands: ['AUTH', 'STARTTLS'],
    disableReverseLookup: true,
    banner: 'Helios mailbox',
    logger: false,
    onData(stream, session, done) {
      const recipients = session.envelope.rcptTo.map(({ address }) => address);
      saveMessage(at.directory, stream, session).then((file) => {
        onMail(file, recipients);
        done();
      }, done);
    },
  });
  // An error on one connection must not crash the process.
  server.on('error', () => {});
  await once(server.listen(at.port, at.host), 'listening');
  const address = server.server.address();
  return {
    port: typeof address === 'object' && address !== null ? address.port : at.port,
    close: () => new Promise((resolve) => server.close(() => resolve())),
  };
}

async function saveMessage(
  directory: string,
  stream: SMTPServerDataStream,
  session: SMTPServerSession,
): Promise<string> {
  const name = `${new Date().toISOString().replaceAll(/[-:]/g, '')}-${randomUUID().slice(0, 8)}`;
  const tempFile = join(directory, `.${name}.part`);
  const file = join(directory, `${name}.eml`);
  const { mailFrom, rcptTo } = session.envelope;
  const sender = mailFrom === false ? '' : mailFrom.address;
  const recipients = rcptTo.map((each) => `X-Envelope-To: <${each.address}>\r\n`).join('');
  const out = createWriteStream(tempFile, { mode: 0o600 });
  try {
    out.write(`X-Envelope-From: <${sender}>\r\n${recipients}`);
    await pipeline(stream, out);
    await rename(tempFile, file);
  } catch (error) {
    await rm(tempFile, { force: true });
    throw error;
  }
  return file;
}
