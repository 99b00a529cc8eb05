// Converts replies to Lua values and back, as Redis 7.2 does for RESP2 and RESP3 (redis.setresp).
// The work costs fuel, so that a table that contains itself ends in an error.

import { ARRAY_REPLY_LEVEL } from '../../../base/feature-levels.js';
import { formatDouble, INT64_MIN, parseDouble } from '../../../base/text/numbers.js';
import { cellText } from '../../keyspace/cell.js';
import { LUA_TBOOLEAN, LUA_TNIL, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE } from '../../lua/lua-api.js';
import type { LuaVm } from '../../lua/lua-vm.js';
import {
  AttributedReply,
  BigNumberReply,
  DoubleReply,
  EncodedList,
  EntriesReply,
  ErrorReply,
  MapReply,
  NullArray,
  PairsReply,
  type PushReply,
  type Reply,
  SetReply,
  SimpleString,
  VerbatimReply,
} from '../../resp/reply.js';
import { visitBulks } from '../../resp/wire-buffer.js';
import { pairsOf } from '../element-replies.js';
import { cText, oneLine, printable } from '../errors.js';

export type RespVersion = 2 | 3;

const FUEL_PER_VALUE = 20;
/** Deeper replies are cut off, as in Redis, whose Lua stack ends there. */
const DEPTH_MAX = 1000;
const STACK_LIMIT = new ErrorReply('ERR reached lua stack limit');

// Reply to Lua value.

/** Pushes the Lua value of a reply. */
export function pushReply(vm: LuaVm, state: number, reply: Reply, resp: RespVersion): void {
  vm.charge(FUEL_PER_VALUE);
  switch (typeof reply) {
    case 'string':
      vm.pushString(state, reply);
      return;
    case 'number':
    case 'bigint':
      vm.memory.pushNumber(state, Number(reply));
      return;
    case 'boolean':
      if (resp === 3) vm.lua.lua_pushboolean(state, reply ? 1 : 0);
      else vm.lua.lua_pushnumber(state, reply ? 1 : 0);
      return;
    default:
      if (reply === null || reply instanceof NullArray) pushNull(vm, state, resp);
      else if (Array.isArray(reply)) pushArray(vm, state, reply, resp);
      else pushReplyObject(vm, state, reply, resp);
  }
}

function pushNull(vm: LuaVm, state: number, resp: RespVersion): void {
  if (resp === 3) vm.lua.lua_pushnil(state);
  else vm.lua.lua_pushboolean(state, 0);
}

function pushArray(vm: LuaVm, state: number, items: readonly Reply[], resp: RespVersion): void {
  vm.ensureStack(state, 4);
  vm.lua.lua_createtable(state, items.length, 0);
  for (let i = 0; i < items.length; i++) {
    pushReply(vm, state, items[i]!, resp);
    vm.lua.lua_rawseti(state, -2, i + 1);
  }
}

/** Pushes {[field] = the string or number}. */
function pushTagged(vm: LuaVm, state: number, field: string, value: string | number): void {
  vm.ensureStack(state, 4);
  vm.lua.lua_createtable(state, 0, 1);
  if (typeof value === 'string') vm.pushString(state, value);
  else vm.lua.lua_pushnumber(state, value);
  vm.setField(state, -2, field);
}

function pushReplyObject(
  vm: LuaVm,
  state: number,
  reply: Exclude<Reply, string | number | bigint | boolean | null | readonly Reply[]>,
  resp: RespVersion,
): void {
  if (reply instanceof SimpleString) pushTagged(vm, state, 'ok', reply.text);
  else if (reply instanceof ErrorReply) pushError(vm, state, reply.text, true);
  else if (reply instanceof AttributedReply) pushReply(vm, state, reply.reply, resp);
  else if (reply instanceof EncodedList) pushEncoded(vm, state, reply, resp);
  else if (resp === 2) pushAsResp2(vm, state, reply);
  else pushAsResp3(vm, state, reply);
}

/** Makes the same calls and charges as for the list's elements as strings. */
function pushEncoded(vm: LuaVm, state: number, list: EncodedList, resp: RespVersion): void {
  const parts = list.wire.toBuffers();
  const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
  if (resp === 3 && list.type !== 'array') {
    pushAsResp3(vm, state, decodeAggregate(list, bytes));
    return;
  }
  vm.ensureStack(state, 4);
  vm.lua.lua_createtable(state, list.count, 0);
  visitBulks(bytes, (bulk, index) => {
    vm.charge(FUEL_PER_VALUE);
    vm.pushBytes(state, bytes, bulk!.start, bulk!.end);
    vm.lua.lua_rawseti(state, -2, index + 1);
  });
}

function decodeAggregate({ type }: EncodedList, bytes: Buffer): MapReply | SetReply | PairsReply {
  const items: Reply[] = [];
  visitBulks(bytes, (bulk, index) => {
    const text = cellText(bulk!);
    items.push(type === 'scores' && index % 2 === 1 ? new DoubleReply(parseDouble(text)!) : text);
  });
  if (type === 'scores') return new PairsReply(items);
  return type === 'map' ? new MapReply(items) : new SetReply(items);
}

function pushAsResp2(vm: LuaVm, state: number, reply: object): void {
  if (reply instanceof DoubleReply) vm.pushString(state, reply.text ?? formatDouble(reply.value));
  else if (reply instanceof VerbatimReply) vm.pushString(state, reply.text);
  else if (reply instanceof BigNumberReply) vm.pushString(state, reply.digits);
  else pushArray(vm, state, itemsOf(reply), 2);
}

function itemsOf(reply: object): readonly Reply[] {
  return (reply as MapReply | SetReply | PairsReply | PushReply).items;
}

function pushAsResp3(vm: LuaVm, state: number, reply: object): void {
  if (reply instanceof DoubleReply) pushTagged(vm, state, 'double', reply.value);
  else if (reply instanceof BigNumberReply) pushTagged(vm, state, 'big_number', reply.digits);
  else if (reply instanceof MapReply) pushMap(vm, state, reply.items);
  else if (reply instanceof EntriesReply) pushMap(vm, state, reply.flat);
  else if (reply instanceof SetReply) pushSet(vm, state, reply.items);
  else if (reply instanceof VerbatimReply) pushVerbatim(vm, state, reply);
  else if (reply instanceof PairsReply) pushArray(vm, state, pairsOf(reply.items), 3);
  else pushArray(vm, state, itemsOf(reply), 3);
}

function pushMap(vm: LuaVm, state: number, items: readonly Reply[]): void {
  vm.ensureStack(state, 5);
  vm.lua.lua_createtable(state, 0, 1);
  vm.lua.lua_createtable(state, 0, items.length >> 1);
  for (let i = 0; i < items.length; i += 2) {
    pushReply(vm, state, items[i]!, 3);
    pushReply(vm, state, items[i + 1]!, 3);
    vm.lua.lua_rawset(state, -3);
  }
  vm.setField(state, -2, 'map');
}

function pushSet(vm: LuaVm, state: number, items: readonly Reply[]): void {
  vm.ensureStack(state, 5);
  vm.lua.lua_createtable(state, 0, 1);
  vm.lua.lua_createtable(state, 0, items.length);
  for (const item of items) {
    pushReply(vm, state, item, 3);
    vm.lua.lua_pushboolean(state, 1);
    vm.lua.lua_rawset(state, -3);
  }
  vm.setField(state, -2, 'set');
}

function pushVerbatim(vm: LuaVm, state: number, reply: VerbatimReply): void {
  vm.ensureStack(state, 5);
  vm.lua.lua_createtable(state, 0, 1);
  vm.lua.lua_createtable(state, 0, 2);
  vm.pushString(state, reply.text);
  vm.setField(state, -2, 'string');
  vm.pushString(state, reply.format);
  vm.setField(state, -2, 'format');
  vm.setField(state, -2, 'verbatim_string');
}

/** Pushes {err = text}. `counted` means that the error statistics already include it. */
export function pushError(vm: LuaVm, state: number, text: string, counted: boolean): void {
  pushTagged(vm, state, 'err', text);
  if (!counted) return;
  vm.lua.lua_pushboolean(state, 1);
  vm.setField(state, -2, 'ignore_error_stats_update');
}

// Lua value to reply.

interface Conversion {
  readonly resp: RespVersion;
  readonly level: number;
  depth: number;
  /** Set at the depth limit. It stops all conversion, which a cyclic table would make endless. */
  cut: boolean;
}

/** Converts the value on top of the stack without popping it. */
export function replyOf(vm: LuaVm, state: number, resp: RespVersion, level: number): Reply {
  return replyOfValue(vm, state, { resp, level, depth: 0, cut: false });
}

function replyOfItem(vm: LuaVm, state: number, walk: Conversion): Reply {
  walk.depth++;
  const reply = replyOfValue(vm, state, walk);
  walk.depth--;
  return reply;
}

function replyOfValue(vm: LuaVm, state: number, walk: Conversion): Reply {
  vm.charge(FUEL_PER_VALUE);
  vm.countCopy();
  walk.cut ||= walk.depth > DEPTH_MAX || !vm.growStack(state, 4);
  if (walk.cut) return STACK_LIMIT;
  switch (vm.memory.typeAt(state, -1)) {
    case LUA_TSTRING:
      return vm.toText(state, -1) ?? '';
    case LUA_TNUMBER:
      return castToInt64(vm.memory.numberAt(state, -1));
    case LUA_TBOOLEAN:
      return replyOfBoolean(vm.lua.lua_toboolean(state, -1) !== 0, walk.resp);
    case LUA_TTABLE:
      return replyOfTable(vm, state, walk);
    default:
      return null;
  }
}

function replyOfBoolean(value: boolean, resp: RespVersion): Reply {
  if (resp === 3) return value;
  return value ? 1 : null;
}

/** A C cast of a double to a 64-bit integer, as x86-64 does it. */
export function castToInt64(value: number): number | bigint {
  const whole = Math.trunc(value) + 0;
  if (Number.isSafeInteger(whole)) return whole;
  if (!(Math.abs(whole) < 2 ** 63)) return INT64_MIN;
  return BigInt(whole);
}

/** Converts a tag's value, which is on top of the stack. Undefined if it has the wrong type. */
type TagConverter = (vm: LuaVm, state: number, walk: Conversion) => Reply | undefined;

const TAG_CONVERTERS: readonly (readonly [field: string, reply: TagConverter])[] = [
  ['err', (vm, state) => replyOfText(vm, state, (text) => new ErrorReply(errorText(text)))],
  ['ok', (vm, state) => replyOfText(vm, state, (text) => new SimpleString(printable(text)))],
  ['double', replyOfDouble],
  ['big_number', (vm, state) => replyOfText(vm, state, (t) => new BigNumberReply(oneLine(t)))],
  ['verbatim_string', replyOfVerbatim],
  ['map', replyOfMap],
  ['set', replyOfSet],
];

/** The reply for a table such as {err = ...}; undefined for any other table. */
function replyOfTagged(vm: LuaVm, state: number, walk: Conversion): Reply | undefined {
  for (const [field, reply] of TAG_CONVERTERS) {
    vm.rawGetField(state, -1, field);
    const result = vm.memory.typeAt(state, -1) === LUA_TNIL ? undefined : reply(vm, state, walk);
    vm.memory.pop(state);
    if (result !== undefined) return result;
  }
  return undefined;
}

function replyOfTable(vm: LuaVm, state: number, walk: Conversion): Reply {
  if (walk.level < ARRAY_REPLY_LEVEL || !vm.memory.isPlainArray(vm.memory.objectAt(state, -1))) {
    const tagged = replyOfTagged(vm, state, walk);
    if (tagged !== undefined) return tagged;
  }
  const items: Reply[] = [];
  for (let i = 1; ; i++) {
    vm.pushElement(state, i);
    const end = vm.memory.typeAt(state, -1) === LUA_TNIL;
    if (!end) items.push(replyOfItem(vm, state, walk));
    vm.memory.pop(state);
    if (end) return items;
  }
}

function replyOfText(vm: LuaVm, state: number, make: (text: string) => Reply): Reply | undefined {
  return vm.isString(state, -1) ? make(vm.toText(state, -1) ?? '') : undefined;
}

function replyOfDouble(vm: LuaVm, state: number): Reply | undefined {
  if (vm.memory.typeAt(state, -1) !== LUA_TNUMBER) return undefined;
  return new DoubleReply(vm.memory.numberAt(state, -1));
}

function replyOfVerbatim(vm: LuaVm, state: number): Reply | undefined {
  if (vm.memory.typeAt(state, -1) !== LUA_TTABLE) return undefined;
  vm.rawGetField(state, -1, 'format');
  vm.rawGetField(state, -2, 'string');
  const fits = vm.isString(state, -1) && vm.isString(state, -2);
  const format = fits ? (vm.toText(state, -2) ?? '') : '';
  const text = fits ? (vm.toText(state, -1) ?? '') : '';
  vm.memory.pop(state, 2);
  return fits ? new VerbatimReply(`${cText(format)}   `.slice(0, 3), text) : undefined;
}

function replyOfMap(vm: LuaVm, state: number, walk: Conversion): Reply | undefined {
  if (vm.memory.typeAt(state, -1) !== LUA_TTABLE) return undefined;
  const items: Reply[] = [];
  vm.lua.lua_pushnil(state);
  while (vm.lua.lua_next(state, -2) !== 0) {
    vm.lua.lua_pushvalue(state, -2);
    items.push(replyOfItem(vm, state, walk));
    vm.memory.pop(state);
    items.push(replyOfItem(vm, state, walk));
    vm.memory.pop(state);
  }
  return new MapReply(items);
}

function replyOfSet(vm: LuaVm, state: number, walk: Conversion): Reply | undefined {
  if (vm.memory.typeAt(state, -1) !== LUA_TTABLE) return undefined;
  const items: Reply[] = [];
  vm.lua.lua_pushnil(state);
  while (vm.lua.lua_next(state, -2) !== 0) {
    vm.memory.pop(state);
    vm.lua.lua_pushvalue(state, -1);
    items.push(replyOfItem(vm, state, walk));
    vm.memory.pop(state);
  }
  return new SetReply(items);
}

/** Strips trailing line breaks and replaces the others with spaces. */
export function errorText(text: string): string {
  return oneLine(cText(text).replace(/[\r\n]+$/, ''));
}
