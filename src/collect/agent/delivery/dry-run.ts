import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Labels, Loss, RecordOutput, AgentSource, SourceRegistry } from '../common/source.js';
import { defaultLimits, recordLimitsOf } from './limits.js';

export interface PrintedRecord {
  readonly topic: string;
  readonly labels: Labels;
  readonly value: Buffer;
  readonly attributes: readonly { readonly key: string; readonly value: string }[];
  readonly timeNanos: bigint | undefined;
}

export interface Printer {
  record(record: PrintedRecord): void;
  loss(loss: Loss): void;
  /** This is awaited after each slice, so that a slow reader of the output applies backpressure. */
  ready?(): Promise<void>;
}

export interface PrintingRegistry extends SourceRegistry {
  /**
   * Reads each added source to its end, and closes it.
   * @returns the problem of each source that could not be read, by id
   */
  drain(): Promise<ReadonlyMap<string, string>>;
}

const sliceRecords = 1000;

/** A registry for a dry run: it has no server and no state. */
export function printingRegistry(printer: Printer): PrintingRegistry {
  const waiting = new Map<AgentSource, string>();
  return {
    add(source, topic) {
      waiting.set(source, topic);
      return { wake: () => {}, remove: async () => (waiting.delete(source) ? source.close() : undefined) };
    },
    saved: () => Promise.resolve(new Map()),
    forget: () => {},
    loss: (loss) => printer.loss(loss),
    async drain() {
      const problems = new Map<string, string>();
      // Collectors add some sources only after `saved` has resolved.
      await nextTurn();
      for (const [source, topic] of waiting) {
        const problem = await print(source, topic, printer).catch((error: Error) => error.message);
        if (problem !== undefined) problems.set(source.id, problem);
        if (waiting.delete(source)) await source.close();
      }
      return problems;
    },
  };
}

async function print(source: AgentSource, topic: string, printer: Printer): Promise<string | undefined> {
  let attributes: { key: string; value: string }[] = [];
  let records = 0;
  const out: RecordOutput = {
    get isFull() {
      return records >= sliceRecords;
    },
    write(labels, value, start, end, timeNanos) {
      printer.record({ topic, labels, value: Buffer.from(value.subarray(start, end)), attributes, timeNanos });
      attributes = [];
      records += 1;
    },
    attribute: (key, value, start, end) => void attributes.push({ key, value: value.toString('utf8', start, end) }),
    loss: (loss) => printer.loss(loss),
  };
  await source.restore(new Map(), recordLimitsOf(defaultLimits));
  source.finish?.();
  for (let outcome = 'more'; outcome === 'more'; records = 0) {
    outcome = await source.read(out);
    source.stored?.(source.checkpoint());
    await printer.ready?.();
  }
  return source.status().problem;
}
