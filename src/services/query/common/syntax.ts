/** The syntax tree of a LogQL query. The tree is plain data, because it passes between threads. */

export type MatchOperator = '=' | '!=' | '=~' | '!~';
export type Comparison = '==' | '!=' | '>' | '>=' | '<' | '<=';

/** A missing label has the value ''. A regular expression must match the whole value. */
export interface Matcher {
  readonly name: string;
  readonly operator: MatchOperator;
  readonly value: string;
}

export interface QuantityFilter {
  readonly type: 'number' | 'duration' | 'bytes';
  readonly name: string;
  readonly operator: Comparison;
  /** It is in seconds for a duration. */
  readonly value: number;
  /** The value as a decimal. It is present only if `String(value)` is another number. */
  readonly exact?: string;
}

export const lineName = '__line__';

/** `__line__ =~ anywhere "regexp"` is the line filter `|~ anywhere "regexp"` as an operand of `and` and `or`. */
export interface LineCondition {
  readonly type: 'line';
  readonly name: typeof lineName;
  readonly stage: Stage & { readonly type: 'line-filter' };
}

export interface FieldName {
  /** The sender gave the field this name. */
  readonly key: string;
  /** LogQL has this name for the key. */
  readonly name: string;
}

/**
 * `field("a.b") = "x"` tests the values that the record's sender gave this name, and holds if one of them passes. `!=`, `!~`
 * and `not field(…)` negate that as a whole.
 */
export interface FieldCondition extends FieldName {
  readonly type: 'field';
  readonly isNegated: boolean;
  /** The test is never a negated one, such as `!=`. */
  readonly test: ({ readonly type: 'text' } & Matcher) | QuantityFilter | IpFilter | EmptyTest;
}

/** This filter is written `name = ip("10.0.0.0/8")`. */
export interface IpFilter {
  readonly type: 'ip';
  readonly name: string;
  readonly isNegated: boolean;
  readonly network: string;
}

/** `field("a") = empty()` asks for an empty value, which every other test takes for a missing one. */
interface EmptyTest {
  readonly type: 'empty';
}

export type LabelFilter =
  | ({ readonly type: 'text' } & Matcher)
  | QuantityFilter
  | LineCondition
  | FieldCondition
  | IpFilter
  | { readonly type: 'and' | 'or'; readonly left: LabelFilter; readonly right: LabelFilter };

/** `name="expression"` after `json` or `logfmt`; a bare name is its own expression. */
export interface Extraction {
  readonly name: string;
  readonly expression: string;
}

export type LabelAssignment =
  | { readonly name: string; readonly from: string }
  | { readonly name: string; readonly template: string }
  /** `name=field("a.b")` takes the field's first value. */
  | { readonly name: string; readonly field: FieldName };

/**
 * Widens a line filter to the line without its escapes, or to that and the record's labels and attributes. `everywhere` is always
 * plain, and adds the names of those fields, and the fields that `anywhere` skips.
 */
export const filterScopes = ['decoded', 'anywhere', 'everywhere'] as const;
export type FilterScope = (typeof filterScopes)[number];

export const looksAtFields = (scope: FilterScope | undefined): boolean => scope !== undefined && scope !== 'decoded';

export type StageKind =
  /** `values` are the alternatives of `|= "a" or "b"`. A negated filter passes lines that match none of them. */
  | {
      readonly type: 'line-filter';
      readonly kind: 'text' | 'regexp' | 'pattern';
      readonly isNegated: boolean;
      readonly scope?: FilterScope;
      /** `plain` stands before the scope, so each form of the line is also searched without its colour codes. */
      readonly isPlain?: true;
      readonly values: readonly string[];
      /** The alternatives that are written `ip("10.0.0.0/8")`. */
      readonly networks?: readonly string[];
    }
  | { readonly type: 'json'; readonly extractions: readonly Extraction[] }
  | {
      readonly type: 'logfmt';
      readonly extractions: readonly Extraction[];
      readonly isStrict: boolean;
      readonly keepsEmpty: boolean;
    }
  | { readonly type: 'regexp' | 'pattern'; readonly expression: string }
  | { readonly type: 'unpack' | 'decolorize' }
  | { readonly type: 'label-filter'; readonly filter: LabelFilter }
  | { readonly type: 'drop' | 'keep'; readonly labels: readonly (string | Matcher)[] }
  | { readonly type: 'line-format'; readonly template: string }
  | { readonly type: 'label-format'; readonly assignments: readonly LabelAssignment[] };

/** The offset at which a node begins in the query's text, in UTF-16 units from 0. */
export interface Placed {
  readonly position: number;
}

export type Stage = StageKind & Placed;

export interface LogQuery {
  readonly type: 'log';
  readonly selector: readonly (Matcher & Placed)[];
  readonly stages: readonly Stage[];
}

export interface Grouping {
  readonly mode: 'by' | 'without';
  readonly names: readonly string[];
}

export interface Unwrap {
  readonly name: string;
  readonly conversion: 'number' | 'duration' | 'bytes';
  /** The label filters after `unwrap`, which see its `__error__`. */
  readonly filters: readonly (Stage & { readonly type: 'label-filter' })[];
}

export type RangeOperation =
  | 'count_over_time'
  | 'rate'
  | 'bytes_over_time'
  | 'bytes_rate'
  | 'absent_over_time'
  | 'rate_counter'
  | `${'sum' | 'avg' | 'min' | 'max' | 'first' | 'last' | 'stdvar' | 'stddev' | 'quantile'}_over_time`;

/** At time T the aggregation covers the records in (T - offset - range, T - offset]. */
export interface RangeAggregation extends Placed {
  readonly type: 'range';
  readonly operation: RangeOperation;
  readonly log: LogQuery;
  readonly unwrap?: Unwrap | undefined;
  readonly rangeNanos: bigint;
  readonly offsetNanos: bigint;
  /** The quantile of `quantile_over_time`. */
  readonly parameter?: number | undefined;
  readonly grouping?: Grouping | undefined;
}

export type VectorOperation =
  'sum' | 'avg' | 'min' | 'max' | 'count' | 'stddev' | 'stdvar' | 'topk' | 'bottomk' | 'sort' | 'sort_desc';

export interface VectorAggregation extends Placed {
  readonly type: 'aggregation';
  readonly operation: VectorOperation;
  readonly operand: MetricQuery;
  /** The k of `topk` and `bottomk`. */
  readonly parameter?: number | undefined;
  readonly grouping?: Grouping | undefined;
}

export interface VectorMatching {
  readonly mode: 'on' | 'ignoring';
  readonly names: readonly string[];
  /** The modifier `group_left(names)` or `group_right(names)`. */
  readonly group?: { readonly side: 'left' | 'right'; readonly names: readonly string[] } | undefined;
}

export interface BinaryOperation extends Placed {
  readonly type: 'binary';
  readonly operator: '+' | '-' | '*' | '/' | '%' | '^' | Comparison | 'and' | 'or' | 'unless';
  readonly left: MetricQuery;
  readonly right: MetricQuery;
  readonly returnsBool: boolean;
  readonly matching?: VectorMatching | undefined;
}

export interface LabelReplace extends Placed {
  readonly type: 'label-replace';
  readonly operand: MetricQuery;
  readonly target: string;
  readonly replacement: string;
  readonly source: string;
  readonly regexp: string;
}

export type MetricQuery =
  | RangeAggregation
  | VectorAggregation
  | BinaryOperation
  | LabelReplace
  | { readonly type: 'literal' | 'vector'; readonly value: number };

export type Query = LogQuery | MetricQuery;

/** Returns the parts of a metric query that read records, from left to right. */
export function leavesOf(query: MetricQuery): RangeAggregation[] {
  switch (query.type) {
    case 'range':
      return [query];
    case 'aggregation':
    case 'label-replace':
      return leavesOf(query.operand);
    case 'binary':
      return [...leavesOf(query.left), ...leavesOf(query.right)];
    case 'literal':
    case 'vector':
      return [];
  }
}
