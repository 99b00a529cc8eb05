// Formats the mail log like Postfix's, for tools such as pflogsumm (--syslog-name=helios). There
// are two differences: lines include both sender and recipient, and `delays` is `time in
// queue/0/0/duration of the attempt`.

import {
  createLogger,
  type LogFields,
  type LogLevel,
  type LogOutput,
  type TextForm,
} from '../../observe/logger.js';
import { systemProcess } from '../../platform/process.js';
import { MAIL_LOG } from './mail-log.js';

type Formatter = (fields: LogFields) => readonly (readonly [program: string, text: string])[];

const FORMATTERS: Readonly<Record<string, Formatter>> = {
  accepted: ({ from, to, bytes, client, name, helo, user, messageId = '' }) => {
    const recipients = to as readonly string[];
    const login = user === undefined ? '' : `, sasl_username=${sanitize(user)}`;
    const origin = `client=${formatClient(client, name)}, helo=<${sanitize(helo)}>${login}`;
    const size = `size=${bytes}, nrcpt=${recipients.length}`;
    const list = recipients.map((one) => `, to=<${sanitize(one)}>`).join('');
    return [
      ...(client === undefined ? [] : [['smtpd', origin] as const]),
      ['cleanup', `message-id=<${sanitize(messageId).replace(/\s/g, '?')}>`],
      ['qmgr', `from=<${sanitize(from)}>, ${size}${list} (queue active)`],
    ];
  },
  discarded: filterFormatter('milter-discard'),
  held: filterFormatter('milter-hold'),
  sent: deliveryFormatter('sent'),
  deferred: deliveryFormatter('deferred'),
  bounced: deliveryFormatter('bounced'),
  rejected: ({ verb, code, text, client, name, from = '', to = [], protocol, helo, user }) => {
    const who = formatClient(client, name);
    const recipients = to as readonly string[];
    const about = { CONNECT: who, MAIL: from, RCPT: recipients[0] }[String(verb)] ?? verb;
    const [, status = '', reason = ''] = /^([45]\.\d+\.\d+ )?(.*)$/s.exec(String(text)) ?? [];
    const words = [
      ...(verb === 'CONNECT' ? [] : [`from=<${sanitize(from)}>`]),
      ...recipients.map((one) => `to=<${sanitize(one)}>`),
      `proto=${sanitize(protocol)}`,
      ...(helo === undefined ? [] : [`helo=<${sanitize(helo)}>`]),
      ...(user === undefined ? [] : [`sasl_username=${sanitize(user)}`]),
    ];
    // Log parsers treat a semicolon as the end of the reason.
    const why = sanitize(reason.replace(/^<[^>]*>: /, '')).replaceAll(';', ',');
    const what = `${code} ${status}<${sanitize(about)}>: ${why}`;
    return [['smtpd', `reject: ${verb} from ${who}: ${what}; ${words.join(' ')}`]];
  },
  'login failed': ({ client, name, method, reason, user }) => {
    const what = `SASL ${method} authentication failed: ${sanitize(reason)}`;
    return [
      ['smtpd', `warning: ${formatClient(client, name)}: ${what}, sasl_username=${sanitize(user)}`],
    ];
  },
  'inbound TLS': ({ client, name, ...tls }) => [
    ['smtpd', `Anonymous ${formatTls(`from ${formatClient(client, name)}`, tls)}`],
  ],
  'outbound TLS': ({ relay, verified, ...tls }) => [
    ['smtp', `${verified ? 'Verified' : 'Untrusted'} ${formatTls(`to ${sanitize(relay)}`, tls)}`],
  ],
  removed: () => [['postsuper', 'removed']],
  notified: ({ about, bounce }) => [['bounce', `sender ${about} notification: ${bounce}`]],
};

function deliveryFormatter(status: string): Formatter {
  return ({ from, to, originalTo, relay, ageMs, ms, dsn, reply }) => {
    const waited = Math.max(0, Number(ageMs) - Number(ms));
    const delays = `${formatSeconds(waited)}/0/0/${formatSeconds(ms)}`;
    const original = originalTo === undefined ? '' : `, orig_to=<${sanitize(originalTo)}>`;
    const ends = `from=<${sanitize(from)}>, to=<${sanitize(to)}>${original}, relay=${relay}`;
    const times = `delay=${formatSeconds(ageMs)}, delays=${delays}, dsn=${dsn}`;
    return [['smtp', `${ends}, ${times}, status=${status} (${sanitize(reply)})`]];
  };
}

/** Line prefixes for events that have no queue id. */
const PREFIXES: Readonly<Record<string, string>> = {
  rejected: 'NOQUEUE: ',
  'login failed': '',
  'inbound TLS': '',
  'outbound TLS': '',
};

/** Creates a logger that writes mail events in Postfix's format. */
export function openMailLog(config: {
  logLevel: LogLevel;
  logFormat: 'text' | 'json';
  hostname: string;
}): LogOutput {
  const { logLevel: level, logFormat: format, hostname } = config;
  const forms = { [MAIL_LOG]: postfixLines(hostname, systemProcess.pid) };
  return createLogger({ level, format, file: '', forms });
}

export function postfixLines(host: string, pid: number): TextForm {
  return (event, fields) => {
    const prefix = PREFIXES[event] ?? `${fields.id}: `;
    return (FORMATTERS[event]?.(fields) ?? []).map(
      ([program, text]) => `${host} helios/${program}[${pid}]: ${prefix}${text}`,
    );
  };
}

function formatClient(address: unknown, name: unknown = 'unknown'): string {
  return `${sanitize(name)}[${sanitize(address)}]`;
}

function formatTls(peer: string, { protocol, cipher }: LogFields): string {
  // Node.js does not report the key size, but the cipher's name implies it.
  const name = String(cipher);
  const bits = name.includes('CHACHA20') ? '256' : /(?:AES|ARIA|CAMELLIA)_?(\d+)/.exec(name)?.[1];
  const strength = bits === undefined ? '' : ` (${bits}/${bits} bits)`;
  return `TLS connection established ${peer}: ${protocol} with cipher ${name}${strength}`;
}

/** Two significant digits below 10 s, as in Postfix. */
function formatSeconds(ms: unknown): string {
  const value = Number(ms) / 1_000;
  return String(value < 10 ? Number(value.toPrecision(2)) : Math.round(value));
}

/** Keeps remote input from forging other log fields. */
function sanitize(value: unknown): string {
  return String(value).replace(/[<>]/g, '?');
}

function filterFormatter(action: string): Formatter {
  return ({ from, to, client, helo }) => {
    const what = `${action}: END-OF-MESSAGE from unknown[${sanitize(client)}]: content filter`;
    return (to as readonly string[]).map((one) => [
      'cleanup',
      `${what}; from=<${sanitize(from)}> to=<${sanitize(one)}> proto=ESMTP helo=<${sanitize(helo)}>`,
    ]);
  };
}
