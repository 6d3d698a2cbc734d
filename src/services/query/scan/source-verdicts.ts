/**
 * Remembers what a query makes of each source by its labels, because most sources are in many segments. A segment whose
 * sources all fail is then passed over without a look at its blocks.
 */
import type { IndexCondition, QueryPipeline } from '../common/records.js';
import { isHash } from '../filter/value-keys.js';
import type { LabelSets } from '../segment/label-sets.js';
import { clusterBytesMax } from '../segment/overview.js';
import type { SegmentFile } from '../segment/segment-file.js';
import { summaryOf, type Summary } from '../segment/summary.js';

export const verdictCodes = { unjudged: 0, none: 1, some: 2, all: 3 } as const;

interface Judged {
  /** The verdicts by the numbers of the sources. */
  codes: Uint8Array;
  /** The verdicts hold in every segment whose summary gives the same answers for these names. */
  readonly inAttributes: Map<string, boolean>;
  readonly inLines: Map<string, boolean>;
}

export class SourceVerdicts {
  readonly #judge: QueryPipeline['judge'];
  readonly #judged = new WeakMap<LabelSets, Judged>();

  constructor(judge: QueryPipeline['judge']) {
    this.#judge = judge;
  }

  /** Returns the codes by the numbers of the sources. They hold for the summary's sources, until the next call. */
  of(summary: Summary): Uint8Array {
    const { labelSets, sources } = summary.totals;
    const judged = this.#judgedFor(summary);
    const { codes } = judged;
    for (let at = 0; at < sources.length; at += 1) {
      const source = sources[at] as number;
      if (codes[source] !== verdictCodes.unjudged) continue;
      const verdict = this.#judge(
        labelSets.at(source),
        (name) => noted(judged.inAttributes, name, summary.mayHaveAttribute),
        (name) => noted(judged.inLines, name, summary.mayHaveInLine),
      );
      codes[source] = verdictCodes[verdict];
    }
    return codes;
  }

  #judgedFor({ totals: { labelSets }, mayHaveAttribute, mayHaveInLine }: Summary): Judged {
    let judged = this.#judged.get(labelSets);
    if (
      judged === undefined ||
      !agrees(judged.inAttributes, mayHaveAttribute) ||
      !agrees(judged.inLines, mayHaveInLine)
    ) {
      judged = { codes: new Uint8Array(labelSets.size), inAttributes: new Map(), inLines: new Map() };
      this.#judged.set(labelSets, judged);
    }
    if (judged.codes.length < labelSets.size) {
      const codes = new Uint8Array(2 * labelSets.size);
      codes.set(judged.codes);
      judged.codes = codes;
    }
    return judged;
  }
}

/** The verdicts last as long as the compiled query does, so that each task need not find them anew. */
const verdictsByPipeline = new WeakMap<QueryPipeline, SourceVerdicts>();
/** A task reads no further summary when this many in a row have not ruled out their segments. */
const triesMax = 4;

/** Rules out the segments of one task by their summaries. */
export class SourceFilter {
  readonly #verdicts: SourceVerdicts;
  readonly #condition: IndexCondition;
  /** The summaries of so many further local files are read, unless one of them rules out its segment. */
  #triesLeft = triesMax;

  constructor(pipeline: QueryPipeline) {
    this.#condition = pipeline.requirements.condition;
    this.#verdicts = verdictsByPipeline.get(pipeline) ?? new SourceVerdicts(pipeline.judge.bind(pipeline));
    verdictsByPipeline.set(pipeline, this.#verdicts);
  }

  /** Returns true if the file's summary shows that no source passes. @throws SegmentUnreadable, RangesNeeded */
  rulesOut(file: SegmentFile, topic: string): boolean {
    const mayPay = file.isLocal ? this.#triesLeft > 0 : savesRequests(file, this.#condition);
    // The summary of a shared file has the sources of other topics too.
    const summary = mayPay && !file.hasManyTopics && summaryOf(file, topic);
    if (!summary) return false;
    const codes = this.#verdicts.of(summary);
    const fails = (source: number): boolean => codes[source] === verdictCodes.none;
    const { sources } = summary.totals;
    if (sources.every(fails)) {
      this.#triesLeft = triesMax;
      return true;
    }
    // A query that fails no source most likely does not ask for labels.
    this.#triesLeft = sources.some(fails) ? this.#triesLeft - 1 : 0;
    return false;
  }
}

/**
 * Whether to fetch the summary before the filters. A search such as `pod:web-1` also looks for its field in the text, so the
 * filters take up to six requests where the summary takes one. The summary saves nothing for a hash or a UUID, which the
 * filters rule out with one request, or if it is too old to say which names the lines have.
 */
function savesRequests({ directory }: SegmentFile, condition: IndexCondition): boolean {
  if (directory.derivedVersion < 3 || directory.summary.length > clusterBytesMax) return false;
  const leaves = leavesOf(condition);
  return (
    leaves.some(({ type }) => type === 'text') &&
    leaves.some((leaf) => leaf.type === 'value' && !isHash(leaf.value.replaceAll('-', '')))
  );
}

const leavesOf = (condition: IndexCondition): IndexCondition[] =>
  'parts' in condition ? condition.parts.flatMap(leavesOf) : [condition];

function noted(answers: Map<string, boolean>, name: string, ask: (name: string) => boolean): boolean {
  const answer = ask(name);
  answers.set(name, answer);
  return answer;
}

function agrees(answers: ReadonlyMap<string, boolean>, ask: (name: string) => boolean): boolean {
  for (const [name, answer] of answers) if (ask(name) !== answer) return false;
  return true;
}
