/** Management of exports: `client.exports`. */
import { systemStreams } from '../../lib/base/shards.js';
import type { Init } from '../../lib/proto/codec.js';
import type * as messages from '../../lib/proto/generated/logboom/v1/exports.js';
import { methods } from '../../lib/proto/methods.js';
import { ClientError } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { collectResponses, lastOf } from '../search/calls.js';
import { tableCall, type TableCall } from './table-calls.js';

/** docs/read/export.md explains the fields. */
export type ExportDefinition = messages.ExportDefinition;
export type ExportShard = messages.ExportShard;
export type ExportGap = messages.ExportGap;

/** The definition, with its defaults filled in, and the sums over the shards. */
export type ExportInfo = ExportDefinition & Omit<messages.Export, 'definition'>;

export type ExportDescription = ExportInfo & { readonly shards: readonly ExportShard[] };

export interface CreateExportOptions extends Omit<Init<ExportDefinition>, 'name'>, CallOptions {
  readonly topic: string;
  /** An absolute path of the servers, or a bucket's `s3://`, `gs://` or `azure://` URL, at or below one of their `export.allowedLocations`. */
  readonly location: string;
  /** The default is `parquet`. */
  readonly format?: 'parquet' | 'csv' | 'json' | undefined;
  /** `newest` leaves out the records that the topic has already. The default is `oldest`. */
  readonly start?: 'oldest' | 'newest' | undefined;
  /** Continues after the objects of an export that is gone. Without it the location must be empty. */
  readonly adopt?: boolean | undefined;
}

/** Methods that take a name throw LogboomError EXPORT_NOT_FOUND. */
export class Exports {
  readonly #connection: Connection;
  readonly #call: TableCall;

  constructor(connection: Connection) {
    this.#connection = connection;
    this.#call = tableCall(connection, systemStreams.groups, 'exports');
  }

  async create(name: string, options: CreateExportOptions): Promise<ExportInfo> {
    const { start, adopt, signal, deadlineMs, ...definition } = options;
    const request = { definition: { ...definition, name }, fromNewest: start === 'newest', adopt };
    return infoOf((await this.#call(methods.CreateExport, request, { signal, deadlineMs }, false)).export);
  }

  /** Returns the exports, sorted by name. */
  async list(options: CallOptions & { readonly topic?: string | undefined } = {}): Promise<ExportInfo[]> {
    return (await this.#call(methods.ListExports, { topic: options.topic }, options)).exports.map(infoOf);
  }

  /** Returns the export with the position, lag, gaps and last failure of each shard. */
  async describe(name: string, options: CallOptions = {}): Promise<ExportDescription> {
    const response = await this.#call(methods.DescribeExport, { name }, options);
    return { ...infoOf(response.export), shards: response.shards };
  }

  /** Stops the export from starting new objects. An object that is being uploaded may still appear. */
  async pause(name: string, options: CallOptions = {}): Promise<ExportInfo> {
    return infoOf((await this.#call(methods.PauseExport, { name }, options)).export);
  }

  async resume(name: string, options: CallOptions = {}): Promise<ExportInfo> {
    return infoOf((await this.#call(methods.ResumeExport, { name }, options)).export);
  }

  /**
   * Resolves when every record that was acknowledged before the call is in an object, filtered out, or in a reported gap. It has
   * no default deadline, because the backlog may be large.
   *
   * @throws LogboomError EXPORT_FAILED as soon as an attempt to write fails; the export goes on trying
   */
  async flush(name: string, options: CallOptions = {}): Promise<ExportInfo> {
    return infoOf((await collectResponses(this.#connection, methods.FlushExport, { name }, options, lastOf))?.export);
  }

  /** Removes the definition, the positions and the retention hold. The objects stay. */
  async delete(name: string, options: CallOptions = {}): Promise<void> {
    await this.#call(methods.DeleteExport, { name }, options, false);
  }
}

function infoOf(found: messages.Export | undefined): ExportInfo {
  if (!found?.definition) throw new ClientError('PROTOCOL', 'an answer without the export');
  const { definition, ...state } = found;
  return { ...definition, ...state };
}
