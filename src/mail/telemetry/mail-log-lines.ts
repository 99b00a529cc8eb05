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

type Text = (fields: LogFields) => readonly (readonly [program: string, text: string])[];

const EVENTS: Readonly<Record<string, Text>> = {
  accepted: ({ from, to, bytes, client, name, helo, user }) => {
    const recipients = to as readonly string[];
    const login = user === undefined ? '' : `, sasl_username=${clean(user)}`;
    const origin = `client=${clientText(client, name)}, helo=<${clean(helo)}>${login}`;
    const size = `size=${bytes}, nrcpt=${recipients.length}`;
    const list = recipients.map((one) => `, to=<${clean(one)}>`).join('');
    return [
      ...(client === undefined ? [] : [['smtpd', origin] as const]),
      ['qmgr', `from=<${clean(from)}>, ${size}${list} (queue active)`],
    ];
  },
  discarded: filtered('milter-discard'),
  held: filtered('milter-hold'),
  sent: delivery('sent'),
  deferred: delivery('deferred'),
  bounced: delivery('bounced'),
  rejected: ({ verb, code, text, client, name, from = '', to = [], protocol, helo, user }) => {
    const who = clientText(client, name);
    const recipients = to as readonly string[];
    const about = { CONNECT: who, MAIL: from, RCPT: recipients[0] }[String(verb)] ?? verb;
    const [, status = '', reason = ''] = /^([45]\.\d+\.\d+ )?(.*)$/s.exec(String(text)) ?? [];
    const words = [
      ...(verb === 'CONNECT' ? [] : [`from=<${clean(from)}>`]),
      ...recipients.map((one) => `to=<${clean(one)}>`),
      `proto=${clean(protocol)}`,
      ...(helo === undefined ? [] : [`helo=<${clean(helo)}>`]),
      ...(user === undefined ? [] : [`sasl_username=${clean(user)}`]),
    ];
    // Log parsers treat a semicolon as the end of the reason.
    const why = clean(reason.replace(/^<[^>]*>: /, '')).replaceAll(';', ',');
    const what = `${code} ${status}<${clean(about)}>: ${why}`;
    return [['smtpd', `reject: ${verb} from ${who}: ${what}; ${words.join(' ')}`]];
  },
  'login failed': ({ client, name, method, reason, user }) => {
    const what = `SASL ${method} authentication failed: ${clean(reason)}`;
    return [
      ['smtpd', `warning: ${clientText(client, name)}: ${what}, sasl_username=${clean(user)}`],
    ];
  },
  removed: () => [['postsuper', 'removed']],
  notified: ({ about, bounce }) => [['bounce', `sender ${about} notification: ${bounce}`]],
};

function delivery(status: string): Text {
  return ({ from, to, relay, ageMs, ms, dsn, reply }) => {
    const waited = Math.max(0, Number(ageMs) - Number(ms));
    const delays = `${seconds(waited)}/0/0/${seconds(ms)}`;
    const ends = `from=<${clean(from)}>, to=<${clean(to)}>, relay=${relay}`;
    const times = `delay=${seconds(ageMs)}, delays=${delays}, dsn=${dsn}`;
    return [['smtp', `${ends}, ${times}, status=${status} (${clean(reply)})`]];
  };
}

/** Line prefixes for events that have no queue id. */
const PREFIXES: Readonly<Record<string, string>> = { rejected: 'NOQUEUE: ', 'login failed': '' };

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
    return (EVENTS[event]?.(fields) ?? []).map(
      ([program, text]) => `${host} helios/${program}[${pid}]: ${prefix}${text}`,
    );
  };
}

function clientText(address: unknown, name: unknown = 'unknown'): string {
  return `${clean(name)}[${clean(address)}]`;
}

/** Two significant digits below 10 s, as in Postfix. */
function seconds(ms: unknown): string {
  const value = Number(ms) / 1_000;
  return String(value < 10 ? Number(value.toPrecision(2)) : Math.round(value));
}

/** Keeps remote input from forging other log fields. */
function clean(value: unknown): string {
  return String(value).replace(/[<>]/g, '?');
}

function filtered(action: string): Text {
  return ({ from, to, client, helo }) => {
    const what = `${action}: END-OF-MESSAGE from unknown[${clean(client)}]: content filter`;
    return (to as readonly string[]).map((one) => [
      'cleanup',
      `${what}; from=<${clean(from)}> to=<${clean(one)}> proto=ESMTP helo=<${clean(helo)}>`,
    ]);
  };
}
