/** OTLP requests in protobuf, encoded by protobufjs, and in JSON. */
import path from 'node:path';
import { loadSync } from '@grpc/proto-loader';
import type { MethodDefinition, PackageDefinition, ServiceDefinition } from '@grpc/proto-loader';

export interface ExportResponse {
  readonly partialSuccess?: { readonly rejectedLogRecords: number; readonly errorMessage: string };
}

export const otlpDefinition: PackageDefinition = loadSync(path.join(import.meta.dirname, 'testdata/logs.proto'), {
  longs: Number,
});

export const exportMethod = (otlpDefinition['opentelemetry.proto.collector.logs.v1.LogsService'] as ServiceDefinition)[
  'Export'
] as MethodDefinition<object, ExportResponse>;

/** Of a request in the names of OTLP's JSON, but with Buffers for ids and bytes. */
export const asProtobuf = (request: object): Buffer => Buffer.from(exportMethod.requestSerialize(request));

export function asJson(request: object): string {
  return JSON.stringify(request, function (this: Record<string, unknown>, key, value: unknown) {
    const original = this[key];
    if (Buffer.isBuffer(original)) return original.toString(key === 'bytesValue' ? 'base64' : 'hex');
    if (Object.is(value, -0)) return '-0';
    return typeof value === 'number' && !Number.isFinite(value) ? String(value) : value;
  });
}

export const text = (stringValue: string): object => ({ stringValue });
export const pairs = (values: Record<string, object>): object[] =>
  Object.entries(values).map(([key, value]) => ({ key, value }));
export const requestOf = (...logRecords: unknown[]): object => ({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] });
export const requestOfLines = (...lines: string[]): object => requestOf(...lines.map((line) => ({ body: text(line) })));
