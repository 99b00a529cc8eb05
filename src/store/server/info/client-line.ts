// A connection as CLIENT LIST and CLIENT INFO print it: the fields of Valkey 9 in its order. Node
// does not tell file descriptors (fd=-1), and no buffers are reserved (their fields are 0). Values
// have no spaces and no line ends.

import type { Client } from '../client.js';

export type ClientType = 'normal' | 'master' | 'replica' | 'pubsub';

const TYPES: Readonly<Record<string, ClientType>> = {
  normal: 'normal',
  master: 'master',
  primary: 'master',
  replica: 'replica',
  slave: 'replica',
  pubsub: 'pubsub',
};

/** The argument of CLIENT LIST TYPE, in any case. */
export function clientTypeOf(name: string): ClientType | undefined {
  return Object.hasOwn(TYPES, name.toLowerCase()) ? TYPES[name.toLowerCase()] : undefined;
}

/** No client is a master: members connect to the peer port. */
export function isOfType(client: Client, type: ClientType): boolean {
  if (client.isReplica) return type === 'replica';
  return type === (client.subscribed ? 'pubsub' : 'normal');
}

/** The letters of `flags`, in the order of Redis. */
const FLAGS: readonly (readonly [letter: string, holds: (client: Client) => boolean])[] = [
  ['S', (client) => client.isReplica],
  ['O', (client) => client.monitoring],
  ['P', (client) => client.subscribed],
  ['x', (client) => client.inMulti],
  ['b', (client) => client.blocked],
  ['t', ({ tracking }) => tracking !== null],
  ['R', ({ tracking }) => tracking?.redirectBroken === true],
  ['B', ({ tracking }) => tracking?.mode === 'bcast'],
  ['U', (client) => client.local.startsWith('/')],
  ['r', (client) => client.readMode.isLocal],
  ['e', (client) => client.metadata.noEvict],
  ['T', (client) => client.metadata.noTouch],
];

/** The flags that a CLIENT filter accepts. */
export const FLAG_LETTERS = `N${FLAGS.map(([letter]) => letter).join('')}`;

/** Returns `N` if no flag is set. */
export function flagsOf(client: Client): string {
  const letters = FLAGS.filter(([, holds]) => holds(client)).map(([letter]) => letter);
  return letters.length === 0 ? 'N' : letters.join('');
}

/** Characters that a parser might treat as field or line separators. */
const SEPARATORS = /[\s\p{C}\p{Z}\ufffd]/u;

/** Escapes a user name if necessary, because ACL SETUSER rejects only ASCII whitespace. */
function escapeUserName(name: string): string {
  if (!SEPARATORS.test(Buffer.from(name, 'latin1').toString())) return name;
  const escaped = (byte: string): string =>
    `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return name.replace(/[^!-~]/g, escaped);
}

/** One line without newline. `now`: ms since 1970. */
export function clientLine(client: Client, now: number): string {
  const { channels, patterns, shardChannels } = client.subscriptions;
  const { multi, outputBytes } = client;
  const hasOutput = outputBytes > 0;
  // Templates are several times faster than a list of fields, and all other clients wait meanwhile.
  return (
    `id=${client.id} addr=${client.remote} laddr=${client.local} fd=-1 name=${client.metadata.name} ` +
    `age=${toSeconds(now - client.connectedAt)} idle=${toSeconds(now - client.activity.lastActiveAt)} ` +
    `flags=${flagsOf(client)} capa=${client.metadata.followsRedirects ? 'r' : ''} db=${client.db} ` +
    `sub=${channels} psub=${patterns} ssub=${shardChannels} ` +
    `multi=${client.inMulti ? multi.queuedCommands : -1} watch=${multi.watchedKeys} ` +
    `qbuf=${client.inputBytes} qbuf-free=0 argv-mem=0 multi-mem=${multi.queuedBytes} ` +
    `rbs=0 rbp=0 obl=0 oll=${hasOutput ? 1 : 0} omem=${outputBytes} tot-mem=${client.memory} ` +
    `events=${hasOutput ? 'rw' : 'r'} cmd=${client.activity.lastCommand || 'NULL'} ` +
    `user=${escapeUserName(client.user.name)} redir=${client.tracking?.redirect ?? -1} ` +
    `resp=${client.replyMode.protocol} lib-name=${client.metadata.libName} lib-ver=${client.metadata.libVersion} ` +
    `tot-net-in=${client.activity.receivedBytes} tot-net-out=${client.sentBytes} ` +
    `tot-cmds=${client.activity.commandsProcessed}`
  );
}

function toSeconds(ms: number): number {
  return Math.max(0, Math.floor(ms / 1000));
}
