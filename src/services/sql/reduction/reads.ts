/** Finds what one SELECT reads of its table: inputs, periods of time, and columns as they are. */
import type { Grouping, RowInput } from '../../query/for-tasks.js';
import { cutsMax, inputsMax } from '../common/messages.js';
import { childrenOf, folded, nodesOf, plainCallOf, type SqlNode } from '../syntax/tree.js';
import { inputOf, plainUsage, usageWithin, type Scope, type Usage } from './inputs.js';
import { commonGrain, cutsOf, grainOf } from './times.js';

/** `ALL` is parsed as `COLUMNS(*)`. With a list, such as that of `EXCLUDE`, the star means the columns of the table. */
const isAll = (node: SqlNode): boolean =>
  node.columns === true && !node.expr && !Object.values(node).some((value) => Array.isArray(value) && value.length > 0);

/** Returns the parts of a SELECT that are evaluated on its rows, which `ORDER BY ALL` and `ORDER BY alias` are not. */
export function clausesOf(select: SqlNode): SqlNode[] {
  const aliases = (select.select_list ?? []).map(({ alias = '' }) => folded(alias));
  const isOfResult = ({ expression = {} }: SqlNode): boolean =>
    isAll(expression) ||
    (expression.column_names?.length === 1 && aliases.includes(folded(expression.column_names.join())));
  return childrenOf(select)
    .filter((child) => child !== select.from_table && child !== select.cte_map)
    .flatMap((child) =>
      child.type === 'ORDER_MODIFIER' ? childrenOf(child).filter((order) => !isOfResult(order)) : [child],
    );
}

export class TableReads {
  /** Attributes come first. They mostly hold for a whole source, and a scan then groups by them once for all its rows. */
  readonly inputs: RowInput[] = [];
  /** The expressions that are inputs. */
  readonly expressions = new Map<SqlNode, RowInput>();
  /** The columns whose exact values are needed. */
  readonly columns = new Set<string>();
  readonly #scope: Scope;
  readonly #cutsMs: number[] = [];
  #grainMs = 0;
  #hasExtremes = false;

  constructor(select: SqlNode, scope: Scope) {
    this.#scope = scope;
    for (const clause of clausesOf(select)) this.#visit(clause, plainUsage);
  }

  /** This is undefined if the SELECT can tell nearly all rows apart. */
  get grouping(): Grouping | undefined {
    if ([...this.columns].some((name) => name !== 'shard') || this.#cutsMs.length > cutsMax) return undefined;
    return { grainMs: this.#grainMs, cutsMs: this.#cutsMs, hasExtremes: this.#hasExtremes };
  }

  #visit(node: SqlNode, usage: Usage): void {
    if (this.#addInput(node, usage) || this.#addTime(node)) return;
    // Within a lambda, the name of a column may mean a parameter.
    const isLambda = node.class === 'LAMBDA';
    for (const each of isLambda ? nodesOf(node) : [node]) {
      const column = this.#scope.columnOf(each);
      if (column !== undefined) this.columns.add(column);
    }
    const inner = node.class === undefined ? usage : usageWithin(node, usage);
    if (!isLambda) for (const child of childrenOf(node)) if (child !== node.subquery) this.#visit(child, inner);
  }

  #addInput(node: SqlNode, usage: Usage): boolean {
    const input = inputOf(node, usage, this.#scope);
    if (input === undefined) return false;
    const known = this.inputs.find((other) => JSON.stringify(other) === JSON.stringify(input));
    if (known === undefined && this.inputs.length === inputsMax) return false;
    if (known === undefined) this.inputs.splice(input.kind === 'attribute' ? 0 : this.inputs.length, 0, input);
    this.expressions.set(node, known ?? input);
    return true;
  }

  #addTime(node: SqlNode): boolean {
    const { name = '', operands = [] } = plainCallOf(node) ?? {};
    if (['min', 'max', 'count'].includes(name) && !node.distinct && !node.order_bys?.orders?.length) {
      if (operands.length !== 1 || this.#scope.columnOf(operands[0]) !== 'time') return false;
      this.#hasExtremes ||= name !== 'count';
      this.#visit(node.filter ?? {}, plainUsage);
      return true;
    }
    const grainMs = grainOf(node, this.#scope);
    const cutsMs = cutsOf(node, this.#scope);
    this.#grainMs = commonGrain(this.#grainMs, grainMs ?? 0);
    this.#cutsMs.push(...(cutsMs ?? []));
    return grainMs !== undefined || cutsMs !== undefined;
  }
}
