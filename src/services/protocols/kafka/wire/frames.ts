/**
 * Requests and responses on the wire. Each is an int32 of its size, a header and a body.
 *
 *     request header    key int16, version int16, correlation id int32, client id string, [tagged fields]
 *     response header   correlation id int32, [tagged fields]
 */
import { KafkaReader, KafkaWriter, type ReadLimits } from './bytes.js';
import { wireEncodingOf, int16, int32, string, struct } from './schema.js';
import type { AnyApi, KafkaRequestOf, ResponseInit } from './schema.js';

/** These limits keep the decoding of a request, which runs on the main thread, to some tens of milliseconds at worst. */
export const requestLimits: ReadLimits = { elementsMax: 32_768, textBytesMax: 2 ** 20 };

/** The client id is never compact. */
export const requestHeader = struct({ key: int16, version: int16, correlationId: int32, clientId: string.nullable() });
export const headerEncoding = { version: 0, isFlexible: false };
/** A header's tagged fields, of which none is defined. */
export const headerTags = struct({});

export const sizeBytes = 4;
const apiVersionsKey = 18;

/** A client must be able to read the response to ApiVersions before it knows the versions. */
export const hasResponseTags = (api: AnyApi, version: number): boolean =>
  api.key !== apiVersionsKey && wireEncodingOf(api, version).isFlexible;

export interface RequestFrame {
  readonly key: number;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string | null;
  /** Bytes after the last field are ignored, as Kafka ignores them. */
  body<Api extends AnyApi>(api: Api): KafkaRequestOf<Api>;
}

/**
 * @param frame the request without its size prefix
 * @throws LogboomError INVALID_ARGUMENT, REQUEST_TOO_LARGE; so does `body`
 */
export function readRequestFrame(frame: Buffer): RequestFrame {
  const reader = new KafkaReader(frame, requestLimits);
  const header = requestHeader.read(reader, headerEncoding);
  return {
    ...header,
    body: (api) => {
      const encoding = wireEncodingOf(api, header.version);
      headerTags.read(reader, encoding);
      return api.request.read(reader, encoding);
    },
  };
}

export function requestFrame<Api extends AnyApi>(
  api: Api,
  request: NonNullable<Api['request']['types']>['init'],
  { version = api.versions[1], correlationId = 0, clientId = 'logboom' } = {},
): Buffer {
  const encoding = wireEncodingOf(api, version);
  return Buffer.concat(
    sized((writer) => {
      requestHeader.write(writer, { key: api.key, version, correlationId, clientId }, headerEncoding);
      headerTags.write(writer, {}, encoding);
      api.request.write(writer, request, encoding);
    }),
  );
}

export function responseFrame<Api extends AnyApi>(
  api: Api,
  { version, correlationId }: Pick<RequestFrame, 'version' | 'correlationId'>,
  response: ResponseInit<Api>,
): Uint8Array[] {
  return sized((writer) => {
    const encoding = wireEncodingOf(api, version);
    writer.int32(correlationId);
    if (hasResponseTags(api, version)) headerTags.write(writer, {}, encoding);
    api.response.write(writer, response, encoding);
  });
}

/** Returns the output of `write`, prefixed with its size. */
export function sized(write: (writer: KafkaWriter) => void): Uint8Array[] {
  const writer = new KafkaWriter();
  writer.int32(0);
  write(writer);
  const pieces = writer.finish();
  (pieces[0] as Buffer).writeInt32BE(writer.byteLength - sizeBytes);
  return pieces;
}
