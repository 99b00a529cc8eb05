// The peer handshake, which follows the key exchange (peer-net.ts). The dialer sends a hello. The
// acceptor answers with a welcome, or sends a refusal and closes. No other frame is read until
// then. Bodies are JSON, and every field is validated.

import { parseJson } from '../../base/text/json.js';
import { isTimeline, type Timeline } from '../raft/timeline.js';
import type { Admission } from '../raft/types.js';
import { FrameKind, type FrameKindCode, frameHead } from './frame.js';
import type { AuthFields, VerifiedCredentials } from './peer-net.js';
import type { RefusalCause } from './refusals.js';

/** Increased when older members could not read new frames or messages. */
export const PROTOCOL_VERSION = 7;

/**
 * `raft` carries messages and proposals. `bulk` carries a snapshot, so that it does not delay
 * heartbeats. `join` only asks a node whether it would join the dialer's cluster.
 */
export type LinkKind = 'raft' | 'bulk' | 'join';
const LINK_KINDS: readonly unknown[] = ['raft', 'bulk', 'join'] satisfies LinkKind[];

/**
 * `removed`: the dialer is no longer a member. `superseded`: the cluster was recovered without it.
 * `again`: it may be accepted later.
 */
export type RefusalCode = '' | 'removed' | 'superseded' | 'again';
const REFUSAL_CODES: readonly RefusalCode[] = ['removed', 'superseded', 'again'];

const ADMISSIONS: readonly unknown[] = ['new', 'joining', 'admitted'] satisfies Admission[];

/** Metadata that a member advertises. Unset values are empty strings. */
export interface MemberProfile {
  readonly httpUrl: string;
  /** The member's Helios version. */
  readonly program: string;
  /** TLS port for clients. */
  readonly tlsPort: string;
  /** Bytes of data that fit into its memory. */
  readonly capacity?: string;
  /** Bytes of mail bodies that fit on its disk. */
  readonly diskCapacity?: string;
  /** The compression that it offers for links between zones. */
  readonly compression?: string;
  /** Its placement settings; see declared-placement.ts. */
  readonly zone?: string;
  readonly priority?: string;
  readonly role?: string;
  readonly replication?: string;
  /** Random for each start, to tell a member from its clone. */
  readonly runId?: string;
  /** Its `max_feature_level`, if it has one; see level-offer.ts. */
  readonly maxLevel?: string | undefined;
}

export interface MemberIdentity extends Partial<MemberProfile> {
  readonly nodeId: string;
  /** Created with the data directory, so it changes when the data is lost. */
  readonly uuid: string;
  /** Empty until the cluster is known. */
  readonly clusterId: string;
  /** Missing unless the cluster has been recovered. */
  readonly timeline?: Timeline | undefined;
  readonly standing: Admission;
  /** The highest feature level that this member supports. */
  readonly level: number;
  /** Where clients connect, `host:port`. */
  readonly respAddress: string;
  /** Where other members connect, `host:port`. */
  readonly raftAddress: string;
  /**
   * The members known to the sender as `id=host:port`, separated by commas. New nodes learn them
   * from here.
   */
  readonly members: string;
  /** In an invitation: the UUID of a removed data directory, which the invited node must wipe. */
  readonly wipes?: string;
}

/** A peer after the handshake: its claimed identity and its verified credentials. */
export interface AuthenticatedPeer extends MemberIdentity, VerifiedCredentials {}

/** The fields that another node sent. */
export type Greeting = MemberIdentity & AuthFields;

export interface HelloFields extends Greeting {
  readonly version: number;
  readonly kind: LinkKind;
  /** The node that the dialer expects to reach. */
  readonly to: string;
}

export type Hello = AuthenticatedPeer & Pick<HelloFields, 'kind' | 'to'>;

export function encodeJson(kind: FrameKindCode, value: object): Buffer {
  const json = Buffer.from(JSON.stringify(value), 'utf8');
  return Buffer.concat([frameHead(kind, json.length, 0), json]);
}

export function encodeHello(self: Greeting, kind: LinkKind, to: string): Buffer {
  return encodeJson(FrameKind.hello, { version: PROTOCOL_VERSION, kind, to, ...self });
}

/** Decodes a hello, or returns the refusal to send. */
export function decodeHello(body: Buffer): HelloFields | HandshakeRefusal {
  const value = parseJson(body.toString());
  // Check the version first: other versions may have other fields.
  const { version } = (value ?? {}) as { version?: unknown };
  if (typeof version === 'number' && version !== PROTOCOL_VERSION) {
    const reason = `peer protocol version ${version}, expected ${PROTOCOL_VERSION}`;
    return refusalOf(reason, '', 'version');
  }
  const fields = parseFields(value, [...IDENTITY_FIELDS, 'kind', 'to']);
  if (typeof fields === 'string') return refusalOf(fields, '', 'greeting');
  if (typeof version !== 'number') return refusalOf('handshake has no version', '', 'greeting');
  if (!LINK_KINDS.includes(fields.kind)) return refusalOf('unknown link kind', '', 'greeting');
  return fields as unknown as HelloFields;
}

export function decodeWelcome(body: Buffer): Greeting | string {
  const fields = parseFields(parseJson(body.toString()), IDENTITY_FIELDS);
  return typeof fields === 'string' ? fields : (fields as unknown as Greeting);
}

export interface HandshakeRefusal {
  readonly reason: string;
  readonly code: RefusalCode;
  /** For metrics; not sent to the other side. */
  readonly cause: RefusalCause;
}

export function refusalOf(
  reason: string,
  code: RefusalCode = '',
  cause: RefusalCause = 'stranger',
): HandshakeRefusal {
  return { reason, code, cause };
}

export function unknownHost(id: string, host: string): HandshakeRefusal {
  return refusalOf(`the host name ${host} in the address of ${id} is unknown`, 'again');
}

export function encodeRefusal({ reason, code }: HandshakeRefusal): Buffer {
  return encodeJson(FrameKind.refuse, { reason, code });
}

export function decodeRefusal(body: Buffer): HandshakeRefusal {
  const fields = parseFields(parseJson(body.toString()), ['reason', 'code']);
  if (typeof fields === 'string') return refusalOf('no reason given', '', 'refused');
  const code = REFUSAL_CODES.find((each) => each === fields.code) ?? '';
  return refusalOf(String(fields.reason), code, 'refused');
}

const IDENTITY_FIELDS = [
  'nodeId',
  'uuid',
  'clusterId',
  'standing',
  'respAddress',
  'raftAddress',
  'members',
  'level',
  'proofs',
  'vouchers',
] as const;
const OPTIONAL_FIELDS = [
  'httpUrl',
  'program',
  'tlsPort',
  'capacity',
  'diskCapacity',
  'compression',
  'zone',
  'priority',
  'role',
  'replication',
  'runId',
  'maxLevel',
  'wipes',
] as const;
/** Maximum length of a string field in a handshake. */
export const FIELD_LENGTH_MAX = 4096;

/** Extracts and validates the named fields of a JSON object, or returns an error message. */
function parseFields(value: unknown, names: readonly string[]): Record<string, unknown> | string {
  if (value === undefined) return 'handshake is not JSON';
  if (typeof value !== 'object' || value === null) return 'handshake is not an object';
  const fields: Record<string, unknown> = {};
  for (const name of names) {
    const field = (value as Record<string, unknown>)[name];
    const isText = typeof field === 'string' && field.length <= FIELD_LENGTH_MAX;
    const isValid = name === 'level' ? Number.isSafeInteger(field) : isText;
    if (!isValid || (name === 'standing' && !ADMISSIONS.includes(field))) {
      return `handshake has no valid ${name}`;
    }
    fields[name] = field;
  }
  for (const name of OPTIONAL_FIELDS) {
    const field = (value as Record<string, unknown>)[name];
    if (typeof field === 'string' && field.length <= FIELD_LENGTH_MAX) fields[name] = field;
  }
  const { timeline } = value as Record<string, unknown>;
  if (timeline === undefined) return fields;
  return isTimeline(timeline) ? { ...fields, timeline } : 'handshake has no valid timeline';
}
