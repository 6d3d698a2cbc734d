/** Compiles the selector and the stages of a log query. */
import { messageFieldKey } from '../../../lib/base/marks.js';
import type { Labels, PipelineEntry, QueryPipeline, RecordView, Requirements } from '../common/records.js';
import type { LogQuery, Stage } from '../common/syntax.js';
import { bothVerdicts, compileMatcher, type CompiledMatcher } from './matcher.js';
import { SentValues } from './sent-values.js';
import { compileDecolorize } from './decolorize.js';
import { detectedLevelLabel } from './detected-level.js';
import { compileDropOrKeep } from './drop-keep.js';
import { compileFieldFilter } from './field-filter.js';
import { compileLabelFormat, compileLineFormat } from './format.js';
import { impliedNamesOf, type ImpliedNames } from './implied.js';
import { jsonExtractor, jsonParser, unpackParser } from './json.js';
import { compileLabelFilterStage } from './label-filter.js';
import { compileLineFilter } from './line-filter.js';
import { logfmtParser } from './logfmt.js';
import { parserStage, type StageParser } from './parser.js';
import { patternParser } from './pattern.js';
import { StoredView, ViewEntry } from './plain-entry.js';
import { planOf, type Plan } from './plan.js';
import { regexpParser } from './regexp-parser.js';
import { requirementsOf } from './requirements.js';
import {
  compilationOf,
  errorDetailsLabel,
  errorLabel,
  extractedSuffix,
  isErrorLabel,
  type Compilation,
  type CompiledStage,
  type Known,
  type MatchVerdict,
  type StagePosition,
  type View,
} from './stage.js';

/**
 * @param text the query, for the positions in errors
 * @param query must be the same object for all parts of a metric query
 * @throws LogboomError QUERY_INVALID, QUERY_NOT_SUPPORTED
 */
export function compilePipeline(
  text: string,
  log: LogQuery,
  query = compilationOf(text),
  plan = planOf(log),
): QueryPipeline {
  return new CompiledPipeline(query, log, plan, impliedNamesOf(text, log.selector));
}

const parserTypes: readonly Stage['type'][] = ['json', 'logfmt', 'regexp', 'pattern', 'unpack'];

class CompiledPipeline implements QueryPipeline {
  readonly requirements: Requirements;
  readonly #implied: ImpliedNames | undefined;
  readonly #hasParser: boolean;
  readonly #stored: StoredView;
  readonly #sent = new SentValues();
  /** The selector and the planned stages, in the order of the query. */
  readonly #stages: CompiledStage[];
  /** The same in the order of the plan: those that decide whether a record passes, and those that only shape its entry. */
  readonly #deciding: readonly CompiledStage[];
  readonly #shaping: readonly CompiledStage[];
  #isShaped = false;
  readonly #entry: PipelineEntry;

  constructor(query: Compilation, { selector, stages }: LogQuery, plan: Plan, implied: ImpliedNames | undefined) {
    this.#implied = implied;
    this.#hasParser = plan.stages.some((stage) => parserTypes.includes(stage.type));
    this.#stored = new StoredView(this.#implied);
    let view: View = this.#stored;
    this.#stages = [compileSelector(selector, query, view)];
    // Views keep the order of the query, and with it the order of errors. A filter that is entered before an earlier
    // stage reads only labels that the stage's view passes through.
    const planned = [...this.#stages];
    const literals = new Map<Stage, CompiledStage['literals']>();
    const compile = (stage: Stage): CompiledStage => {
      const place = { ...query, position: stage.position };
      const compiled =
        stage.type === 'label-filter'
          ? compileLabelFilterStage(stage.filter, place, view, (operand) =>
              operand.type === 'line' ? compile(operand.stage) : compileFieldFilter(operand, place, view, this.#sent),
            )
          : compileStage(stage, place, view, this.#implied, this.#sent);
      literals.set(stage, compiled.literals);
      return compiled;
    };
    for (const stage of stages) {
      // A stage that the plan leaves out is still compiled, which checks it.
      const compiled = compile(stage);
      if (!plan.stages.includes(stage)) continue;
      planned[1 + plan.stages.indexOf(stage)] = compiled;
      this.#stages.push(compiled);
      view = compiled.output ?? view;
    }
    this.#deciding = planned.slice(0, 1 + plan.decidingCount);
    this.#shaping = planned.slice(1 + plan.decidingCount);
    this.#entry = new ViewEntry(view, this.#shaping.length === 0 ? undefined : this.#shape, implied !== undefined);
    this.requirements = requirementsOf(query, { selector, stages: plan.stages }, implied !== undefined, (stage) =>
      literals.get(stage),
    );
  }

  judge(
    labels: Labels,
    mayHaveAttribute: (name: string) => boolean,
    mayHaveInLine: (name: string) => boolean = () => true,
  ): MatchVerdict {
    const mayHaveBesideLabels = (name: string): boolean =>
      mayHaveInLine(name) ||
      [name, name + extractedSuffix, name + extractedSuffix.repeat(2), messageFieldKey].some(mayHaveAttribute);
    let known: Known = (name) => {
      if (isErrorLabel(name)) return '';
      const stored = labels.get(name);
      if (stored !== undefined || name === detectedLevelLabel || mayHaveAttribute(name)) return stored;
      if (this.#implied === undefined) return '';
      const implied = this.#implied.ofSource(labels, name, mayHaveAttribute);
      return implied !== '' && this.#hasParser && !this.#implied.isFirm(name) ? undefined : implied;
    };
    // A stored error label is hidden. That changes the record, so the verdict cannot be `all`.
    let verdict: MatchVerdict = labels.has(errorLabel) || labels.has(errorDetailsLabel) ? 'some' : 'all';
    for (const stage of this.#stages) {
      verdict = bothVerdicts(verdict, stage.judge(known, { labels, mayHaveBesideLabels }));
      if (verdict === 'none') break;
      known = stage.knownAfter?.(known) ?? known;
    }
    return verdict;
  }

  run(record: RecordView): PipelineEntry | undefined {
    this.#stored.show(record);
    this.#sent.forget();
    for (const stage of this.#deciding) if (!stage.enter()) return undefined;
    this.#isShaped = false;
    return this.#entry;
  }

  readonly #shape = (): void => {
    if (this.#isShaped) return;
    for (const stage of this.#shaping) stage.enter();
    this.#isShaped = true;
  };
}

function compileStage(
  stage: Exclude<Stage, { readonly type: 'label-filter' }>,
  place: StagePosition,
  input: View,
  implied: ImpliedNames | undefined,
  sent: SentValues,
): CompiledStage {
  switch (stage.type) {
    case 'line-filter':
      return compileLineFilter(stage, place, input);
    case 'decolorize':
      return compileDecolorize(input);
    case 'drop':
    case 'keep':
      return compileDropOrKeep(stage, place, input);
    case 'line-format':
      return compileLineFormat(stage.template, place, input);
    case 'label-format':
      return compileLabelFormat(stage.assignments, place, input, sent);
    default:
      return parserStage(parserOf(stage, place), input, implied);
  }
}

/** @param stage must be a parser */
export function parserOf(stage: Stage, place: StagePosition): StageParser {
  switch (stage.type) {
    case 'json':
      return stage.extractions.length > 0 ? jsonExtractor(stage.extractions, place) : jsonParser(place);
    case 'logfmt':
      return logfmtParser(stage);
    case 'regexp':
      return regexpParser(stage.expression, place);
    case 'pattern':
      return patternParser(stage.expression, place);
    default:
      return unpackParser();
  }
}

/** Implements `{name="value", ...}`, which matches labels and attributes. */
function compileSelector(selector: LogQuery['selector'], query: Compilation, input: View): CompiledStage {
  const matchers = selector.map((matcher) => compileMatcher(matcher, { ...query, position: matcher.position }));
  /**
   * For each label set, the matchers that must still be tested on each record, or false if the set already fails a
   * matcher.
   */
  const remaining = new WeakMap<Labels, readonly CompiledMatcher[] | false>();
  let lastLabels: Labels | undefined;
  let lastRemaining: readonly CompiledMatcher[] | false = false;

  function remainingFor(labels: Labels): readonly CompiledMatcher[] | false {
    const known = (name: string): string | undefined => (isErrorLabel(name) ? '' : labels.get(name));
    const verdicts = matchers.map((matcher) => matcher.judge(known));
    const result = !verdicts.includes('none') && matchers.filter((_, index) => verdicts[index] === 'some');
    remaining.set(labels, result);
    return result;
  }

  return {
    enter() {
      const { labels } = input.record();
      if (labels !== lastLabels) {
        lastLabels = labels;
        lastRemaining = remaining.get(labels) ?? remainingFor(labels);
      }
      if (lastRemaining === false) return false;
      for (const matcher of lastRemaining) if (!matcher.matches(input.label(matcher.name))) return false;
      return true;
    },
    judge: (known) =>
      matchers.reduce<MatchVerdict>((verdict, matcher) => bothVerdicts(verdict, matcher.judge(known)), 'all'),
  };
}
