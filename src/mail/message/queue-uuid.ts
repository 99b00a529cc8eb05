// Spells a queue ID as a UUID of version 7, which is the form of an ID in the sending API. The UUID
// holds the ID's time and its random number, so either spelling gives the other.

const QUEUE_ID = /^([0-9a-z]{9})([0-9a-z]{13})$/;
const UUID = /^(\w{8})-(\w{4})-7(\w{3})-8(\w{3})-(\w{12})(?=\.\d+$|$)/;

/** Returns any other text unchanged. */
export function uuidOf(queueId: string): string {
  const [, time, random] = QUEUE_ID.exec(queueId) ?? [];
  if (time === undefined || random === undefined) return queueId;
  const digits = hexOf(time, 12) + hexOf(random, 18);
  return digits.replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-7$3-8$4-');
}

/** Takes the ID of a message or of a queue entry in either spelling. */
export function queueIdOf(id: string): string {
  const [uuid, ...groups] = UUID.exec(id) ?? [];
  const digits = groups.join('');
  if (uuid === undefined || !/^[0-9a-f]+$/i.test(digits)) return id;
  return base36Of(digits.slice(0, 12), 9) + base36Of(digits.slice(12), 13) + id.slice(uuid.length);
}

/** In Unix ms; null for any other text. */
export function timeOfUuid(id: string): number | null {
  const [uuid, high, low] = UUID.exec(id) ?? [];
  return uuid === undefined ? null : Number.parseInt(`${high}${low}`, 16);
}

function hexOf(base36: string, length: number): string {
  let number = 0n;
  for (const digit of base36) number = number * 36n + BigInt(Number.parseInt(digit, 36));
  return number.toString(16).padStart(length, '0');
}

function base36Of(hex: string, length: number): string {
  return BigInt(`0x${hex}`).toString(36).padStart(length, '0');
}
