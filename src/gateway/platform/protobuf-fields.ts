// Finds the fields of an encoded protobuf message that its type does not declare. The decoder skips
// them without a trace.

import type { PackageDefinition } from '@grpc/proto-loader';

/** The subset of a DescriptorProto that this file reads. */
export interface MessageDescriptor {
  readonly name: string;
  readonly field: readonly { readonly number: number; readonly typeName: string }[];
}

const VARINT = 0;
const LENGTH_DELIMITED = 2;
/** By wire type. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 };

/**
 * Names the first unknown field, such as `field 9 of EnqueueRequest`, or returns null. `bytes` must
 * have been decoded without an error. Searches the nested messages that `types` defines.
 */
export function findUnknownField(
  bytes: Buffer,
  type: MessageDescriptor,
  types: PackageDefinition,
): string | null {
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = bytes[at++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  };
  while (at < bytes.length) {
    const tag = varint();
    const number = Math.floor(tag / 8);
    const field = type.field.find((each) => each.number === number);
    if (field === undefined) return `field ${number} of ${type.name}`;
    if (tag % 8 === VARINT) {
      varint();
      continue;
    }
    const length = tag % 8 === LENGTH_DELIMITED ? varint() : (FIXED_BYTES[tag % 8] ?? 0);
    const inner = field.typeName === '' ? undefined : messageNamed(field.typeName, types);
    const unknown = inner && findUnknownField(bytes.subarray(at, at + length), inner, types);
    if (unknown) return unknown;
    at += length;
  }
  return null;
}

function messageNamed(name: string, types: PackageDefinition): MessageDescriptor | undefined {
  const found = Object.entries(types).find(([path]) => path.endsWith(`.${name}`))?.[1];
  return found?.format === 'Protocol Buffer 3 DescriptorProto'
    ? (found.type as MessageDescriptor)
    : undefined;
}
