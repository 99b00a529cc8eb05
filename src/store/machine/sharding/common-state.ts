// The state that all shards share: users, cluster settings and functions. Only the shard that owns
// slot 0 changes it. The others receive it in two sections, each in chunks, so that no request size
// limit applies and a password change never waits for function libraries.

import { COMMON_SECTIONS_LEVEL } from '../../../base/feature-levels.js';
import type { FunctionLibraries } from '../../commands/scripting/function-libraries.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import type { Users } from '../acl/users.js';
import type { ClusterSettings } from '../cluster-settings.js';
import { type ChangeReceipt, ChangeReceipts } from './change-receipts.js';
import { type CommonDump, parseCommonDump } from './common-dump.js';
import { isNumeral } from './slot-arguments.js';

/** `users` includes the cluster settings. */
export const SECTIONS = ['users', 'functions'] as const;
export type Section = (typeof SECTIONS)[number];
export type SectionVersions = Readonly<Record<Section, number>>;

/** An incomplete section is one string in a snapshot, where escaping can double its length. */
const SECTION_MB_MAX = 200;

const MALFORMED = new ErrorReply('ERR malformed users, settings or functions');
const TOO_LARGE = new ErrorReply(`ERR shards can share at most ${SECTION_MB_MAX} MB of functions`);
const OUT_OF_ORDER = new ErrorReply('GONE another transfer has begun');
const WRONG_OWNER = new ErrorReply('GONE the owner of slot 0 has changed');

interface PartialTransfer {
  /** Identifies the content, so that several shards can send the same chunks. */
  readonly digest: string;
  readonly text: string;
}

export interface CommonProgress {
  readonly versions: SectionVersions;
  readonly transfers: readonly (readonly [Section, PartialTransfer])[];
  readonly receipts?: readonly ChangeReceipt[];
}

export class CommonState {
  /** For each section, the owner's `version` at the time that the section was copied. */
  versions: SectionVersions = { users: 1, functions: 1 };
  readonly receipts = new ChangeReceipts();
  #transfers = new Map<Section, PartialTransfer>();
  readonly #settings: ClusterSettings;
  readonly #users: Users;
  /** Null without a Lua interpreter. */
  readonly #functions: FunctionLibraries | null;

  constructor(settings: ClusterSettings, users: Users, functions: FunctionLibraries | null) {
    this.#settings = settings;
    this.#users = users;
    this.#functions = functions;
  }

  /** Grows with each change. Setting it declares both sections current. */
  get version(): number {
    return Math.max(this.versions.users, this.versions.functions);
  }

  set version(version: number) {
    this.versions = { users: version, functions: version };
    this.#transfers.clear();
  }

  /** The version that both sections have reached. */
  get completeVersion(): number {
    return Math.min(this.versions.users, this.versions.functions);
  }

  get functionsDigest(): string {
    return this.#functions?.digest ?? '';
  }

  /** The whole state in the exchange format of 0.3.0, or one section with null for the rest. */
  dump(only?: Section): string {
    const access =
      only === 'functions' ? [null, null] : [this.#settings.dump(), this.#users.dump()];
    return JSON.stringify([...access, only === 'users' ? null : (this.#functions?.dump() ?? [])]);
  }

  /** Loads the given sections from a dump, if the local copies are older. */
  adopt(version: number, text: string, sections: readonly Section[] = SECTIONS): Reply {
    const outdated = sections.filter((section) => this.versions[section] < version);
    if (outdated.length === 0) return OK;
    const dump = parseCommonDump(text);
    const problem = dump === null ? MALFORMED : this.#load(dump, outdated);
    if (problem !== null) return problem;
    for (const section of outdated) this.#markUpToDate(section, version);
    return OK;
  }

  /** Changes nothing if it returns an error. */
  #load([settings, users, codes]: CommonDump, sections: readonly Section[]): ErrorReply | null {
    const loadsUsers = sections.includes('users');
    if (loadsUsers && (settings === null || users === null)) return MALFORMED;
    if (sections.includes('functions')) {
      const problem = codes === null ? MALFORMED : this.#functions?.replaceAll(codes);
      if (problem) return problem;
    }
    if (loadsUsers) {
      this.#settings.load(settings!);
      this.#users.load(users!);
    }
    return null;
  }

  #markUpToDate(section: Section, version: number): void {
    this.versions = { ...this.versions, [section]: version };
    this.#transfers.delete(section);
  }

  /** Applies `SLOTS common ...`. `isOwner`: this shard owns slot 0. */
  change([step, numeral = '', ...args]: readonly string[], level: number, isOwner: boolean): Reply {
    if (level < COMMON_SECTIONS_LEVEL || !isNumeral(numeral)) return MALFORMED;
    if (isOwner !== (step === 'overtake')) return WRONG_OWNER;
    const version = Number(numeral);
    switch (step) {
      case 'users':
      case 'functions':
        return this.#addChunk(step, version, args);
      case 'same-functions':
        if (args[0] !== this.functionsDigest) return OUT_OF_ORDER;
        if (version > this.versions.functions) this.#markUpToDate('functions', version);
        return OK;
      case 'overtake':
        this.version = Math.max(this.version, version) + 1;
        return OK;
      default:
        return MALFORMED;
    }
  }

  #addChunk(section: Section, version: number, args: readonly string[]): Reply {
    const [digest = '', offset = '', total = '', chunk] = args;
    if (chunk === undefined || !isNumeral(offset) || !isNumeral(total)) return MALFORMED;
    if (Number(offset) + chunk.length > Number(total)) return MALFORMED;
    if (Number(total) > SECTION_MB_MAX * 2 ** 20) return TOO_LARGE;
    if (version <= this.versions[section]) return OK;
    const transfer = this.#transfers.get(section);
    const received = transfer?.digest === digest ? transfer.text : '';
    if (Number(offset) < received.length) return OK;
    if (Number(offset) > received.length) return OUT_OF_ORDER;
    const text = received + chunk;
    if (text.length < Number(total)) {
      this.#transfers.set(section, { digest, text });
      return OK;
    }
    this.#transfers.delete(section);
    return this.adopt(version, text, [section]);
  }

  /** Empty if nothing is in progress, so that snapshots and digests match those of 0.3.0. */
  dumpProgress(): { readonly commonProgress?: CommonProgress } {
    const receipts = this.receipts.dump();
    const isSettled = this.version === this.completeVersion && this.#transfers.size === 0;
    if (isSettled && receipts.length === 0) return {};
    return {
      commonProgress: { versions: this.versions, transfers: [...this.#transfers], receipts },
    };
  }

  loadProgress(version: number, progress: CommonProgress | undefined): void {
    this.versions = progress?.versions ?? { users: version, functions: version };
    this.#transfers = new Map(progress?.transfers);
    this.receipts.load(progress?.receipts);
  }
}
