/** What JSON schemas describe: the HTTP API, the tools of `mcp`, the values of the chart, and the custom resource. */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { Build } from '../support/build.js';

type ByName<Value> = Readonly<Record<string, Value>>;

interface Reference {
  readonly $ref?: string;
}

interface Schema extends Reference {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly default?: unknown;
  readonly required?: readonly string[];
  readonly properties?: ByName<Schema>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
}

/** Who must supply the required fields. The chart's own values do so for its users. */
type Supplier = 'user' | 'server' | 'chart';

/** A YAML or JSON file whose parts refer to each other. */
class Document<Root> {
  readonly root: Root;

  constructor(root: Root) {
    this.root = root;
  }

  static read<Root>(build: Build, file: string): Document<Root> {
    return new Document(parse(readFileSync(build.path(file), 'utf8')) as Root);
  }

  resolve<Part extends Reference>(part: Part): Part {
    const keys = part.$ref?.split('/').slice(1);
    return keys ? (keys.reduce<unknown>((outer, key) => (outer as ByName<unknown>)[key], this.root) as Part) : part;
  }

  facts(place: string, given: Schema | boolean | undefined, supplier: Supplier): string[] {
    if (typeof given !== 'object') return [];
    const schema = this.resolve(given);
    const { type = [], properties, required = [] } = schema;
    const kinds = [type, Object.keys(schema).filter((key) => key.startsWith('x-kubernetes-'))].flat();
    return [
      ...(kinds.length > 0 ? kinds.map((kind) => `${place}: ${kind}`) : [place]),
      ...(schema.enum ?? []).map((value) => `${place} may be ${JSON.stringify(value)}`),
      ...defaultFacts(place, schema.default),
      ...(supplier === 'user' && properties ? [needs(place, required)] : []),
      ...(supplier === 'server' ? required.map((name) => `${place}.${name} is always there`) : []),
      ...Object.entries(properties ?? {}).flatMap(([name, inner]) => this.facts(`${place}.${name}`, inner, supplier)),
      ...this.facts(`${place}.*`, schema.additionalProperties, supplier),
      ...this.facts(`${place}[]`, schema.items, supplier),
      ...(schema.oneOf ?? []).flatMap((one) => this.facts(place, one, supplier)),
    ];
  }
}

export const inputFacts = (place: string, schema: object): string[] =>
  new Document(schema).facts(place, schema, 'user');

const needs = (place: string, names: readonly string[]): string => `${place} needs [${names.toSorted().join(' ')}]`;

function defaultFacts(place: string, value: unknown): string[] {
  if (value === undefined) return [];
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return [`${place} is by default ${JSON.stringify(value)}`];
  return Object.entries(value).flatMap(([name, inner]) => defaultFacts(`${place}.${name}`, inner));
}

interface Parameter extends Reference {
  readonly name: string;
  readonly in: string;
  readonly required?: boolean;
  readonly schema: Schema;
}

interface Body extends Reference {
  readonly content?: ByName<{ readonly schema?: Schema }>;
}

interface Operation {
  readonly operationId: string;
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: Body;
  readonly responses: ByName<Body>;
}

type OpenApi = Document<{ readonly paths: ByName<ByName<Operation> & Pick<Operation, 'parameters'>> }>;

const openApiOf = (build: Build): OpenApi => Document.read(build, 'proto/openapi.yaml');

function operationsOf({ root }: OpenApi): [route: string, Operation][] {
  return Object.entries(root.paths).flatMap(([path, { parameters = [], ...methods }]) =>
    Object.entries(methods).map(([method, operation]): [string, Operation] => [
      `${method.toUpperCase()} ${path}`,
      { ...operation, parameters: [...parameters, ...(operation.parameters ?? [])] },
    ]),
  );
}

/** Each is written as `GET /v1/topics/{topic}`. */
export const openApiRoutes = (build: Build): string[] => operationsOf(openApiOf(build)).map(([route]) => route);

export function openApiFacts(build: Build): string[] {
  const document = openApiOf(build);
  const bodyFacts = (place: string, body: Body, supplier: Supplier): string[] =>
    Object.entries(document.resolve(body).content ?? {}).flatMap(([type, { schema = {} }]) =>
      document.facts(`${place} ${type} `, schema, supplier),
    );
  return operationsOf(document).flatMap(([route, operation]) => {
    const place = `openapi ${operation.operationId}`;
    const parameters = (operation.parameters ?? []).map((parameter) => document.resolve(parameter));
    const required = parameters.filter((one) => one.required).map(({ name }) => name);
    return [
      `${place}: ${route}`,
      needs(place, required),
      ...parameters.flatMap((one) => document.facts(`${place} ${one.in} ${one.name}`, one.schema, 'user')),
      ...bodyFacts(`${place} takes`, operation.requestBody ?? {}, 'user'),
      // All routes refuse in the same form, which is noted once.
      ...Object.entries(operation.responses).flatMap(([status, body]) => [
        `${place} ${status}`,
        ...bodyFacts(body.$ref && /^[45]/.test(status) ? 'openapi refusal' : `${place} ${status}`, body, 'server'),
      ]),
    ].map((fact) => fact.trimEnd());
  });
}

export function chartFacts(build: Build): string[] {
  const schema = Document.read<Schema>(build, 'deploy/helm/logboom/values.schema.json');
  const values = Document.read(build, 'deploy/helm/logboom/values.yaml');
  return [...schema.facts('chart values', schema.root, 'chart'), ...defaultFacts('chart values', values.root)];
}

interface ResourceDefinition {
  readonly group: string;
  readonly scope: string;
  readonly names: ByName<string>;
  readonly versions: readonly {
    readonly name: string;
    readonly served: boolean;
    readonly schema: { readonly openAPIV3Schema: Schema };
  }[];
}

export function customResourceFacts(build: Build): string[] {
  const document = Document.read<{ spec: ResourceDefinition }>(build, 'deploy/helm/logboom/crds/logpipelines.yaml');
  const { group, scope, names, versions } = document.root.spec;
  return versions
    .filter(({ served }) => served)
    .flatMap(({ name, schema }) => {
      const place = `resource ${group}/${name}`;
      const { spec, status } = schema.openAPIV3Schema.properties ?? {};
      return [
        ...Object.entries({ ...names, scope }).map(([key, value]) => `${place} ${key}: ${value}`),
        ...document.facts(`${place} spec`, spec, 'user'),
        ...document.facts(`${place} status`, status, 'server'),
      ];
    });
}
