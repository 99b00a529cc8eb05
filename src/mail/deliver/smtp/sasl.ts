// The client side of SMTP AUTH (RFC 4954). Both functions reject with UnexpectedReplyError if the
// server refuses the login.

import { createHmac } from 'node:crypto';
import { xoauth2 } from '../routing/oauth.js';
import { requirePositive, type ServerReply, UnexpectedReplyError } from './replies.js';
import type { SmtpClient } from './smtp-client.js';

const CHALLENGE_CODE = 334;
/** RFC 5321 section 4.5.3.1.4, without the line ending. */
const COMMAND_LENGTH_MAX = 510;
/** In order of preference. PLAIN is also tried if the server advertises none of them. */
const MECHANISMS = ['PLAIN', 'LOGIN', 'CRAM-MD5'] as const;

export async function loginWithPassword(
  smtp: SmtpClient,
  user: string,
  password: string,
): Promise<void> {
  const mechanism = MECHANISMS.find((name) => smtp.parametersOf('AUTH').includes(name));
  if (mechanism === 'LOGIN') {
    await requestChallenge(smtp, 'AUTH LOGIN');
    await requestChallenge(smtp, base64(user));
    requirePositive(await smtp.ask(base64(password)));
  } else if (mechanism === 'CRAM-MD5') {
    const challenge = await requestChallenge(smtp, 'AUTH CRAM-MD5');
    const digest = createHmac('md5', password).update(challenge).digest('hex');
    requirePositive(await smtp.ask(base64(`${user} ${digest}`)));
  } else {
    const response = base64(`\0${user}\0${password}`);
    const reply = await sendFirstResponse(smtp, 'PLAIN', response);
    // Some servers ignore the initial response and ask for it again.
    requirePositive(reply.code === CHALLENGE_CODE ? await smtp.ask(response) : reply);
  }
}

export async function loginWithToken(smtp: SmtpClient, user: string, token: string): Promise<void> {
  const reply = await sendFirstResponse(smtp, 'XOAUTH2', xoauth2(user, token));
  // A challenge carries error details. The refusal itself follows an empty response.
  requirePositive(reply.code === CHALLENGE_CODE ? await smtp.ask('') : reply);
}

/** A response that would make the command too long follows the 334 reply (RFC 4954 section 4). */
async function sendFirstResponse(
  smtp: SmtpClient,
  mechanism: string,
  response: string,
): Promise<ServerReply> {
  const command = `AUTH ${mechanism} ${response}`;
  if (command.length <= COMMAND_LENGTH_MAX) return smtp.ask(command);
  await requestChallenge(smtp, `AUTH ${mechanism}`);
  return smtp.ask(response);
}

async function requestChallenge(smtp: SmtpClient, line: string): Promise<Buffer> {
  const reply = await smtp.ask(line);
  if (reply.code !== CHALLENGE_CODE) throw new UnexpectedReplyError(reply);
  return Buffer.from(reply.text.slice('334 '.length), 'base64');
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}
