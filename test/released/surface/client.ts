/**
 * The client library and `logboom/testing`, as their declarations describe them. Types are followed by structure, so that
 * renaming or moving a type that is not exported changes no fact.
 */
import ts from 'typescript';
import type { Build } from '../support/build.js';

/** Constructors that programs call, and how many of their parameters. The rest take internal parts. */
const publicParameters: Readonly<Record<string, number>> = { LogboomClient: 1, LogboomError: 3, ClientError: 3 };

/** Who makes a value: the program, the library, or either. */
type Maker = 'program' | 'library' | 'either';
const opposite = { program: 'library', library: 'program', either: 'either' } as const;

/** The files that declare `logboom`, `logboom/testing` and `logboom-client`. */
export type DeclarationFiles = Readonly<Record<'client' | 'testing' | 'clientAlone', string>>;

export async function clientFacts(build: Build, files: DeclarationFiles): Promise<string[]> {
  const library = await build.library();
  // One program serves all three, because the declarations of Node.js take most of its time.
  const program = ts.createProgram(Object.values(files), {
    strict: true,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts'],
    types: ['node'],
    typeRoots: [build.path('node_modules/@types')],
  });
  const reasons = Object.keys(library.errorRegistry);
  const client = exportsOf(program, files.client);
  const testing = exportsOf(program, files.testing);
  const declarations = new Declarations(program, [...client, ...testing], reasons);
  return [
    ...valueFacts('client', library),
    ...Object.entries(library.errorRegistry).map(
      ([reason, { status, retryable }]) => `error ${reason}: status ${status}, ${retryable ? 'retryable' : 'final'}`,
    ),
    ...declarations.factsOf(client).map((fact) => `client ${fact}`),
    ...declarations.factsOf(testing).map((fact) => `testing ${fact}`),
    // Its declarations are copies of the client's, so only their names are recorded again.
    ...exportsOf(program, files.clientAlone).map(([name]) => `logboom-client name ${name}`),
  ];
}

export const valueFacts = (entry: string, module: object): string[] =>
  Object.entries(module).map(([name, value]) => `${entry} export ${name}: ${typeof value}`);

type Export = readonly [name: string, symbol: ts.Symbol];

function exportsOf(program: ts.Program, file: string): Export[] {
  const checker = program.getTypeChecker();
  return checker
    .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)!)!)
    .map((symbol) => [symbol.name, symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol]);
}

class Declarations {
  readonly #checker: ts.TypeChecker;
  /** A class among these is named where it is used, and described once. */
  readonly #exports: readonly Export[];
  /** As literal types. Each is a fact of its own, which is not repeated wherever a reason is taken. */
  readonly #reasons: ReadonlySet<string>;
  readonly #facts: string[] = [];
  /** The types on the way to the present one: a type may contain itself. */
  readonly #open = new Set<ts.Type>();

  constructor(program: ts.Program, exports: readonly Export[], reasons: readonly string[]) {
    this.#checker = program.getTypeChecker();
    this.#exports = exports;
    this.#reasons = new Set(reasons.map((reason) => `"${reason}"`));
  }

  factsOf(exports: readonly Export[]): string[] {
    const checker = this.#checker;
    for (const [name, symbol] of exports) {
      this.#facts.push(`name ${name}`);
      // Its type has the explanations, which may be reworded.
      if (name === 'errorRegistry') continue;
      if (symbol.flags & ts.SymbolFlags.Class) {
        this.#members(name, checker.getDeclaredTypeOfSymbol(symbol), 'library');
        const count = publicParameters[name];
        const [signature] = checker.getTypeOfSymbol(symbol).getConstructSignatures();
        if (count !== undefined) this.#parameters(`new ${name}`, signature!.parameters.slice(0, count), 'program');
      } else if (symbol.flags & ts.SymbolFlags.Value) this.#type(name, checker.getTypeOfSymbol(symbol), 'library');
      else this.#type(name, checker.getDeclaredTypeOfSymbol(symbol), 'either');
    }
    return this.#facts.splice(0);
  }

  #type(place: string, type: ts.Type, maker: Maker): void {
    const checker = this.#checker;
    const symbol = type.getSymbol();
    const exported = this.#exports.find(([, one]) => one === symbol && one.flags & ts.SymbolFlags.Class);
    if (exported) return this.#is(place, exported[0]);
    if (this.#open.has(type)) return this.#is(place, 'as above');
    if (type.isUnion()) {
      this.#open.add(type);
      for (const one of type.types) if (!(one.flags & ts.TypeFlags.Undefined)) this.#type(place, one, maker);
      this.#open.delete(type);
      return;
    }
    if (type.flags & ts.TypeFlags.BooleanLiteral) return this.#is(place, 'boolean');
    if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) {
      return this.#is(place, checker.typeToString(type));
    }
    if (symbol && symbol.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.Class) && this.#isForeign(symbol)) {
      const name = symbol.name.replace('ReadonlyArray', 'Array');
      if (!/^(Array|Promise|Generator|(Async)?(Iterable|Iterator|Generator)+)$/.test(name))
        return this.#is(place, name);
      return this.#type(`${place}<${name}>`, checker.getTypeArguments(type as ts.TypeReference)[0]!, maker);
    }
    this.#open.add(type);
    for (const signature of type.getCallSignatures()) {
      this.#parameters(place, signature.parameters, opposite[maker]);
      this.#type(`${place}()`, signature.getReturnType(), maker);
    }
    this.#members(place, type, maker);
    this.#open.delete(type);
  }

  #members(place: string, type: ts.Type, maker: Maker): void {
    const checker = this.#checker;
    const required: string[] = [];
    for (const member of type.getProperties()) {
      // Of the members of Error and the like, only the iterator is the library's own.
      const name = member.name.replace(/^__@(\w+)@\d+$/, '[$1]');
      if (name.startsWith('#') || (this.#isForeign(member) && !name.startsWith('['))) continue;
      const memberType = checker.getTypeOfSymbol(member);
      if (!mayBeUndefined(memberType)) required.push(name);
      this.#type(`${place}.${name}`, memberType, maker);
    }
    const indexed = type.getStringIndexType();
    if (indexed) this.#type(`${place}.*`, indexed, maker);
    if (maker === 'library') this.#facts.push(...required.map((name) => `${place}.${name} is always there`));
    if (maker === 'program' && type.getProperties().length > 0) this.#needs(place, required);
  }

  #parameters(place: string, parameters: readonly ts.Symbol[], maker: Maker): void {
    const required: string[] = [];
    for (const [index, parameter] of parameters.entries()) {
      const type = this.#checker.getTypeOfSymbol(parameter);
      if (!mayBeUndefined(type)) required.push(`${index}`);
      this.#type(`${place}(${index})`, type, maker);
    }
    if (maker === 'program') this.#needs(`${place}(…)`, required);
  }

  #is(place: string, type: string): void {
    this.#facts.push(`${place}: ${this.#reasons.has(type) ? 'Reason' : type}`);
  }

  #needs(place: string, names: readonly string[]): void {
    this.#facts.push(`${place} needs [${names.toSorted().join(' ')}]`);
  }

  /** Declared by the language or by Node.js. */
  #isForeign({ declarations = [] }: ts.Symbol): boolean {
    return declarations.some((declaration) => declaration.getSourceFile().fileName.includes('/node_modules/'));
  }
}

const mayBeUndefined = (type: ts.Type): boolean =>
  type.isUnion() && type.types.some(({ flags }) => flags & ts.TypeFlags.Undefined);
