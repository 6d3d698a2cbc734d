/** The positions that a cluster gave out before it went back. Once it knows, none of them may name another record. */
import { forkSeqOf, type StreamView } from '../../src/core/streams/index.js';
import { replicaOn } from '../checkers/segment-checker.js';
import type { Operator } from './operator.js';
import type { RecordBook } from './record-book.js';

export class LostHistory {
  readonly #book: RecordBook;
  readonly #epochs: ReadonlyMap<string, number | undefined>;

  /** Construct it while the cluster still runs. */
  constructor(operator: Operator) {
    this.#book = operator.book.copy();
    this.#epochs = new Map([...this.#book.streams.keys()].map((name) => [name, newestView(operator, name)?.epoch]));
  }

  /** Describes a position that the later cluster takes for valid, and at which it has another record or none. */
  ambiguity(later: Operator): string | undefined {
    for (const [name, { records }] of this.#book.streams) {
      const [epoch, view] = [this.#epochs.get(name), newestView(later, name)];
      if (epoch === undefined || view === undefined) continue;
      const endSeq = view.epoch === epoch ? view.nextSeq : (forkSeqOf(view, epoch) ?? 0);
      const own = later.book.of(name).records.slice(0, endSeq);
      const seq = own.findIndex(({ value }, at) => value !== (records[at]?.value ?? value));
      if (seq >= 0)
        return `seq ${seq} of ${name} in epoch ${epoch} is "${own[seq]?.value}", and was "${records[seq]?.value}"`;
    }
    return undefined;
  }

  check(later: Operator): void {
    const ambiguity = this.ambiguity(later);
    later.cluster.verdict.require(
      ambiguity === undefined,
      'a-position-names-one-record',
      () => `${later.cluster.name}: ${ambiguity}`,
    );
  }
}

function newestView({ cluster }: Operator, name: string): StreamView | undefined {
  const replicas = cluster.partitionIds.flatMap((id) => cluster.nodes.flatMap((node) => replicaOn(node, id) ?? []));
  const holders = replicas.filter(({ machine }) => machine.streamByName(name) !== undefined);
  return holders.toSorted((one, other) => other.lsns.applied - one.lsns.applied)[0]?.machine.streamByName(name);
}
