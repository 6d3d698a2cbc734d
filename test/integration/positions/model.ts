/** What was written to the topic of one holder, and what has become of each record. */

/**
 * The records are written in this order. A backup has the `early` ones. A holder that is resumed has stopped after the `seen` ones.
 * The `new` ones follow the event, and the `last` ones follow the holder's return.
 */
export type Phase = 'early' | 'seen' | 'missed' | 'new' | 'last';

/**
 * An `undone` record has left its stream's history, and a `deleted` one has gone with its topic. One that has `expired` or was
 * `erased` is still part of the history.
 */
export type Fate = 'kept' | 'undone' | 'deleted' | 'expired' | 'erased';

export interface Entry {
  /** It is unique in the topic, as in `seen-1`. */
  readonly text: string;
  readonly phase: Phase;
  readonly shard: number;
  fate: Fate;
  /** False while a writer has not sent it. */
  isStored: boolean;
  /** The holder had it before the event. */
  wasHeld: boolean;
}

/** The new records reach beyond every old position, even in a topic that begins again. */
const counts: Readonly<Record<Phase, number>> = { early: 2, seen: 2, missed: 2, new: 8, last: 2 };

export class Model {
  readonly entries: Entry[] = [];
  shardCount = 1;

  add(phase: Phase): Entry[] {
    const added = Array.from({ length: counts[phase] }, (_, at): Entry => {
      return {
        text: `${phase}-${at}`,
        phase,
        shard: at % this.shardCount,
        fate: 'kept',
        isStored: false,
        wasHeld: false,
      };
    });
    this.entries.push(...added);
    return added;
  }

  /** Gives the fate to the stored records that match. */
  lose(fate: Fate, texts: RegExp): void {
    for (const entry of this.entries) if (entry.isStored && texts.test(entry.text)) entry.fate = fate;
  }

  texts(isWanted: (entry: Entry) => boolean): string[] {
    return this.inShards(this.entries.filter(isWanted).map(({ text }) => text));
  }

  /** Sorts by shard and keeps the order within each, because shards have no common order. */
  inShards(texts: readonly string[]): string[] {
    const shardOf = (text: string): number => this.entries.find((entry) => entry.text === text)?.shard ?? 0;
    return texts.toSorted((a, b) => shardOf(a) - shardOf(b));
  }
}

const isInHistory = ({ fate }: Entry): boolean => fate !== 'undone' && fate !== 'deleted';

/** Says which records a holder must have in the end, each once and in order. */
export const owed = {
  /** A reader keeps what it has got, and gets every other record that exists. */
  reader: ({ fate, wasHeld }: Entry): boolean => fate === 'kept' || wasHeld,
  /** An archive is a reader that leaves out what has left the history. */
  archive: (entry: Entry): boolean => entry.fate === 'kept' || (entry.wasHeld && isInHistory(entry)),
  /** A state is the result of its stream's whole history. */
  state: isInHistory,
  /** A writer's topic has each line of the source. It sends again what was undone, and not what was removed on purpose. */
  writer: ({ fate }: Entry): boolean => fate === 'kept' || fate === 'undone',
};
