// The other groups that share the keys. The leader of each group tells the others where its
// members are and which slots it owns, moves slots to them, and deletes what is left of slots that
// are gone. While there is only one group nothing of this runs.

import { formatSlots } from '../../../base/key-slot.js';
import { type Endpoint, formatEndpoint } from '../../../config/endpoint.js';
import type { GroupPlace, MemberPlace } from '../../../machine/slot-map.js';
import { COMMON_SLOT, SLOTS_COMMAND, type Slots } from '../../../machine/slots.js';
import { NODE } from '../../../machine/users.js';
import type { Logger } from '../../../observe/logger.js';
import type { Timer } from '../../../platform/clock.js';
import { pause } from '../../../platform/deadline.js';
import type { Entropy } from '../../../platform/entropy.js';
import { ErrorReply, type Reply } from '../../../resp/reply.js';
import type { Server } from '../../server.js';
import { OwnWrite } from '../own-write.js';
import { type GroupsHost, type News, ownedBy } from './host.js';
import { type Connector, GroupLink, Refused, sentence } from './link.js';
import { deleteOldKeys } from './old-keys.js';
import { SlotMove } from './slot-move.js';

export interface GroupsParts {
  readonly server: Server;
  /** To the ports for clients of other groups. */
  readonly net: Connector;
  /** Those ports are the ones for TLS. */
  readonly tls: boolean;
  readonly entropy: Entropy;
  readonly logger: Logger;
}

const TICK_MS = 50;
/** Between two exchanges of news with the same group. */
const NEWS_MS = 1000;
/** Further messages are lost for the other groups until these have arrived. */
const RELAYED_MAX = 10_000;

const byServer = new WeakMap<Server, Groups>();

export class Groups implements GroupsHost {
  readonly logger: Logger;
  readonly server: Server;
  readonly slots: Slots;
  problem = '';
  readonly #parts: GroupsParts;
  /** By group. */
  readonly #links = new Map<string, Promise<GroupLink>>();
  readonly #toldAt = new Map<string, number>();
  /** Names of the work that is under way. */
  readonly #running = new Set<string>();
  /** By group: the version of what all have in common that this leader has sent. */
  readonly #commonOf = new Map<string, number>();
  /** Messages on their way to other groups. */
  #relayed = 0;
  #timer: Timer | null = null;
  #stopped = false;

  /** Null where there is no network: in tests of single commands. */
  static of(server: Server): Groups | null {
    return byServer.get(server) ?? null;
  }

  constructor(parts: GroupsParts) {
    this.#parts = parts;
    this.logger = parts.logger;
    this.server = parts.server;
    this.slots = parts.server.group.machine.slots;
    byServer.set(parts.server, this);
    this.#relayMessages();
    this.slots.onChange(() => this.#follow());
    this.#follow();
  }

  stop(): void {
    this.#stopped = true;
    this.#follow();
  }

  #follow(): void {
    // The others hear of a change at the next tick.
    this.#toldAt.clear();
    const runs = this.slots.map !== null && !this.#stopped;
    if (runs && this.#timer === null) {
      this.#timer = this.server.clock.every(TICK_MS, () => this.#tick());
    } else if (!runs && this.#timer !== null) {
      this.#timer.cancel();
      this.#timer = null;
      for (const link of this.#links.values()) void link.then((open) => open.close()).catch(ignore);
      this.#links.clear();
    }
  }

  get leads(): boolean {
    return this.#timer !== null && this.server.group.leads;
  }

  #tick(): void {
    if (!this.leads || this.server.group.refusal() !== null) {
      this.#commonOf.clear();
      return;
    }
    const { slots } = this;
    const now = this.server.clock.monotonic();
    for (const id of slots.map!.groups.keys()) {
      if (now - (this.#toldAt.get(id) ?? Number.NEGATIVE_INFINITY) < NEWS_MS) continue;
      this.#do(`news for ${id}`, async () => {
        this.#toldAt.set(id, now);
        await this.exchangeNews(id);
      });
    }
    if (slots.commonElsewhere === '') this.#shareCommon();
    this.tellDecisions();
    if (slots.arriving !== null) this.#askForDecision(slots.arriving);
    if (slots.leaving !== null) this.#do('move', () => new SlotMove(this).run());
    if (slots.old.size > 0) this.#do('old keys', () => deleteOldKeys(this));
  }

  /** Users, functions and settings have changed, or this node has just become the leader. */
  #shareCommon(): void {
    const { common, map } = this.slots;
    for (const group of map!.groups.keys()) {
      if (this.#commonOf.get(group) === common.version) continue;
      this.#do(`common state for ${group}`, async () => {
        const { version } = common;
        await this.tellCommon(group);
        this.#commonOf.set(group, version);
      });
    }
  }

  async tellCommon(group: string): Promise<void> {
    const { common } = this.slots;
    await this.tell(group, 'adopt', String(common.version), common.dump());
  }

  /** The leader sends what clients publish here to the other groups: at most once. */
  #relayMessages(): void {
    const { machine } = this.server.group;
    const { onPublish } = machine;
    machine.onPublish = (channel, message, toShard) => {
      if (this.leads && !toShard && !this.slots.relays) this.#relay(channel, message);
      return onPublish(channel, message, toShard);
    };
  }

  #relay(channel: string, message: string): void {
    for (const group of this.slots.map!.groups.keys()) {
      if (this.#relayed >= RELAYED_MAX) return;
      this.#relayed += 1;
      const ended = (): void => void (this.#relayed -= 1);
      this.tell(group, 'publish', channel, message).then(ended, ended);
    }
  }

  tellDecisions(): void {
    const { given, self } = this.slots;
    for (const { number, group, epoch, slots } of given) {
      this.#do(`decision ${number}`, async () => {
        await this.tell(group, 'take', String(number), self, String(epoch), formatSlots(slots));
        await this.write('told', String(number));
      });
    }
  }

  /** The source tells it by itself, unless something has failed. Any of its members knows it. */
  #askForDecision({ number, group, slots }: NonNullable<Slots['arriving']>): void {
    this.#do(`fate of ${group} ${number}`, async () => {
      await pause(this.server.clock, NEWS_MS);
      if (this.slots.arriving?.number !== number) return;
      const [fate, epoch] = (await this.ask(group, 'FATE', String(number))).split(' ');
      if (fate === 'void') await this.write('drop', String(number), group);
      const decision = [String(number), group, epoch!, formatSlots(slots)];
      if (fate === 'given') await this.write('take', ...decision);
    });
  }

  /** Runs `work` unless the last one of that name still does. */
  #do(name: string, work: () => Promise<void>): void {
    if (this.#running.has(name)) return;
    this.#running.add(name);
    work()
      .catch((error: unknown) => {
        this.logger.debug('Other group not served', { name, error: sentence(error) });
      })
      .finally(() => this.#running.delete(name));
  }

  // This group.

  get place(): GroupPlace {
    const { group, topology } = this.server;
    const { leader, members } = topology;
    const others = members.filter(({ id }) => id !== leader.id);
    others.sort((a, b) => (a.id < b.id ? -1 : 1));
    const id = this.slots.self || group.membership().clusterId;
    return { id, members: [leader, ...others].map(placeOf) };
  }

  /** `asked`: the news that it answers. */
  news(asked?: News): News {
    const { map, common } = this.slots;
    const { place, server } = this;
    // A restored group may be the next to own what all have in common, and has an old state of it.
    const isLacking = asked !== undefined && asked.common[0] < common.version;
    return {
      place,
      isSure: server.group.leads,
      map: map?.dump() ?? [],
      others: [...(map?.groups.values() ?? [])],
      common: isLacking ? [common.version, common.dump()] : [common.version],
      now: server.group.now(),
    };
  }

  write(change: string, ...args: readonly string[]): Promise<Reply> {
    return this.writeToLog([SLOTS_COMMAND, change, ...args]);
  }

  writeToLog(command: readonly string[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const onEnd = (reply: Reply): void => {
        if (reply instanceof ErrorReply) reject(new Refused(reply.text));
        else resolve(reply);
      };
      const [name, change = '', ...args] = command;
      const refused = name === SLOTS_COMMAND ? this.slots.refusalToPropose(change, args) : null;
      if (refused !== null) onEnd(refused);
      else this.server.group.write(new OwnWrite(command, 0, NODE, onEnd));
    });
  }

  // Other groups.

  async ask(group: string, ...words: readonly string[]): Promise<string> {
    const link = await this.#linkTo(group);
    return link.ask('GROUPS', ...words);
  }

  tell(group: string, change: string, ...args: readonly string[]): Promise<string> {
    return this.ask(group, 'TELL', change, ...args);
  }

  async exchangeNews(group: string): Promise<News> {
    return this.#exchangeBy(await this.#linkTo(group));
  }

  async meet(at: Endpoint): Promise<void> {
    const link = this.connect(at);
    try {
      await link.prove(this.place.id, null, this.slots.secret, this.randomText());
      await this.#exchangeBy(link);
    } catch (error) {
      throw new Error(`${formatEndpoint(at)}: ${sentence(error).replace(/^ERR /, '')}`);
    } finally {
      link.close();
    }
  }

  async #exchangeBy(link: GroupLink): Promise<News> {
    const news = JSON.parse(await link.ask('GROUPS', 'NEWS', JSON.stringify(this.news()))) as News;
    await this.learn(news);
    return news;
  }

  /** Records what another group says of itself, if that is new. */
  async learn(news: News): Promise<void> {
    const { place, isSure } = news;
    if (place.id === this.place.id) throw new Error('it is a node of this group itself');
    const owned = ownedBy(news);
    const map = this.slots.map!;
    const known = map.groups.get(place.id);
    const isNews = JSON.stringify(known) !== JSON.stringify(place);
    if (isNews && (isSure || known === undefined)) {
      await this.write('group', JSON.stringify(place));
    }
    const isNew = owned.some(([from, to, , epoch]) => {
      for (let slot = from; slot <= to; slot++) {
        if (map.epochOf(slot) < epoch) return true;
      }
      return false;
    });
    if (isNew) await this.write('learn', JSON.stringify(owned));
    const [version, dump] = news.common;
    if (dump === undefined || this.slots.owns(COMMON_SLOT)) return;
    await this.write('adopt', String(version), dump);
  }

  #linkTo(group: string): Promise<GroupLink> {
    const known = this.#links.get(group);
    if (known !== undefined) return known;
    const link = this.openLink(group);
    this.#links.set(group, link);
    const forget = (): void => {
      if (this.#links.get(group) === link) this.#links.delete(group);
    };
    link.then((open) => open.onEnd(forget), forget);
    return link;
  }

  /** The first member that answers. */
  async openLink(group: string): Promise<GroupLink> {
    const { secret, map } = this.slots;
    let failure = new Error('no member of the group is known');
    for (const member of map?.groups.get(group)?.members ?? []) {
      const link = this.connect(this.#parts.tls ? { ...member, port: member.tlsPort } : member);
      try {
        await link.prove(this.place.id, group, secret, this.randomText());
        return link;
      } catch (error) {
        link.close();
        failure = new Error(`${member.host}:${member.port}: ${sentence(error)}`, { cause: error });
      }
    }
    throw failure;
  }

  /** `answerMs`: how long an answer may take. */
  connect(to: { host: string; port: number }, answerMs?: number): GroupLink {
    return new GroupLink(this.#parts.net, this.server.clock, to, answerMs);
  }

  randomText(): string {
    return this.#parts.entropy.bytes(32).toString('hex');
  }
}

function placeOf({ id, host, port, tlsPort, peerPort }: MemberPlace): MemberPlace {
  return { id, host, port, tlsPort, peerPort };
}

function ignore(): void {}
