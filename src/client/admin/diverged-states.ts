/** The data that nodes keep of diverged replicas. `NodeInfo.divergedStates` lists it. */
import type * as messages from '../../lib/proto/generated/logboom/v1/cluster.js';
import { methods } from '../../lib/proto/methods.js';
import { decodeResponse } from '../common/errors.js';
import { pageOf, type Page, type ReaderSetup } from '../read/reader.js';
import type { CallOptions } from '../routing/connection.js';

export type DivergedRange = messages.DivergedRange;

export interface DivergedStateName {
  readonly node: number;
  readonly name: string;
}

/** The calls have no deadline unless one is given. */
export class DivergedStates {
  readonly #setup: ReaderSetup;

  constructor(setup: ReaderSetup) {
    this.#setup = setup;
  }

  /** Returns the positions of the state's records that the cluster lacks. */
  async compare(
    { node, name }: DivergedStateName,
    options: CallOptions = {},
  ): Promise<messages.CompareDivergedStateResponse> {
    return this.#setup.connection.unary(methods.CompareDivergedState, { node, name }, bounds(options));
  }

  /** @throws LogboomError DATA_CORRUPT, with the fact `to_seq` if a segment that ends there cannot be read */
  async readPage(
    { node, name }: DivergedStateName,
    stream: string,
    fromSeq: number,
    options: CallOptions = {},
  ): Promise<Page> {
    const request = { node, name, stream, fromSeq };
    const { page } = await this.#setup.connection.unary(methods.ReadDivergedState, request, bounds(options));
    return pageOf(this.#setup, decodeResponse(methods.Read.response, Buffer.from(page)), {});
  }

  /** Deletes the state. This cannot be undone. */
  async delete({ node, name }: DivergedStateName, options: CallOptions = {}): Promise<void> {
    await this.#setup.connection.unary(methods.DeleteDivergedState, { node, name }, bounds(options));
  }
}

function bounds({ signal, deadlineMs = Infinity }: CallOptions): CallOptions & { readonly idempotent: true } {
  return { signal, deadlineMs, idempotent: true };
}
