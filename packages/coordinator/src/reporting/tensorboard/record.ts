/** TensorBoard's event files: TFRecord framing around protobuf messages. */
import { createRequire } from 'node:module';
import type protobuf from 'protobufjs';

/**
 * Format of TensorBoard's event files: the part of event.proto and summary.proto in TensorFlow that
 * is used.
 */
const schema = `
  syntax = "proto3";
  message Event { double wall_time = 1; int64 step = 2; string file_version = 3; Summary summary = 5; SessionLog session_log = 7; }
  message SessionLog { int32 status = 1; }
  message Summary { repeated Value value = 1; }
  message Value { string tag = 1; float simple_value = 2; Image image = 4; TensorProto tensor = 8; Metadata metadata = 9; }
  message Image { int32 height = 1; int32 width = 2; int32 colorspace = 3; bytes encoded_image_string = 4; }
  message TensorProto { int32 dtype = 1; repeated bytes string_val = 8; }
  message Metadata { PluginData plugin_data = 1; }
  message PluginData { string plugin_name = 1; }
`;

export interface Event {
  /** Time of the event, in seconds since 1970. */
  readonly wall_time: number;
  readonly step?: number;
  readonly file_version?: string;
  readonly session_log?: { readonly status: number };
  readonly summary?: { readonly value: readonly SummaryValue[] };
}

export type SummaryValue = { readonly tag: string } & (
  | { readonly simple_value: number }
  | {
      readonly image: Readonly<Record<'height' | 'width' | 'colorspace', number>> & {
        readonly encoded_image_string: Uint8Array;
      };
    }
  | {
      readonly tensor: { readonly dtype: number; readonly string_val: readonly Uint8Array[] };
      readonly metadata: { readonly plugin_data: { readonly plugin_name: string } };
    }
);

export function createEncoder(): (event: Event) => Buffer {
  // Loaded here, since most runs write no such file.
  const { parse } = createRequire(import.meta.url)('protobufjs') as typeof protobuf;
  const type = parse(schema, { keepCase: true }).root.lookupType('Event');
  return (event) => frame(type.encode(event).finish());
}

/** Puts data into the frame of a TFRecord: length, its checksum, the bytes, their checksum. */
function frame(data: Uint8Array): Buffer {
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(data.length));
  return Buffer.concat([length, checksum(length), data, checksum(data)]);
}

/** CRC-32C of data, masked as TFRecord requires. */
function checksum(data: Uint8Array): Buffer {
  const crc = crc32c(data);
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0);
  return bytes;
}

export function crc32c(data: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of data) crc = table[(crc ^ byte) & 0xff]! ^ (crc >>> 8);
  return (crc ^ 0xffffffff) >>> 0;
}

const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit += 1) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  return crc;
});
