/**
 * Limits what a pipeline may read. Permission to write central pipelines must not give access to every file of every
 * machine.
 */
import { realpath } from 'node:fs/promises';
import path from 'node:path';
import { systemJournalDirectories, type PipelineSpec } from '../../server/pipelines/pipeline.js';
import { escapeGlob } from '../../server/pipelines/values.js';
import type { AgentSettings } from './config/settings.js';
import { globMatcher, Globs, isWithin } from './files/globs.js';

export interface ReadPolicy {
  /** Policies with equal keys make the same decisions. */
  readonly key: string;
  /** @param what a real path, `container:stdout`, `container:PATH` or `listen:HOST:PORT` */
  readonly mayRead: (what: string) => boolean;
  /** @throws when the pipeline could read nothing at all */
  check(pipeline: PipelineSpec): Promise<void>;
}

/** Allows everything except the agent's own state and secrets. */
export async function localPolicy(settings: AgentSettings): Promise<ReadPolicy> {
  const { stateDir, tokenFile, tls, containers, listeners } = settings;
  const own = [stateDir, tokenFile, tls?.keyFile, containers.tokenFile, listeners.keyFile];
  const denied = await Promise.all(own.filter((file) => file !== undefined).map(realOrIntended));
  return {
    key: JSON.stringify(denied),
    // An agent in a container finds itself among the containers.
    mayRead: (what) => !denied.some((place) => isWithin(what.replace(/^container:/, ''), place)),
    check: () => Promise.resolve(),
  };
}

/** Narrows `local` to what `allowedPaths` names. A directory stands for all below it. */
export async function centralPolicy(local: ReadPolicy, allowedPaths: readonly string[]): Promise<ReadPolicy> {
  const having = (prefix: string): string[] =>
    allowedPaths.filter((entry) => entry.startsWith(prefix)).map((entry) => entry.slice(prefix.length));
  const hostGlobs = await Promise.all(allowedPaths.filter((entry) => entry.startsWith('/')).map(realGlob));
  const inContainers = having('container:').flatMap((entry) => (/^\*+$/.test(entry) ? ['stdout', '/'] : [entry]));
  const containerGlobs = inContainers.filter((entry) => entry.startsWith('/'));
  const hostFiles = matcher(hostGlobs);
  const containerFiles = matcher(containerGlobs);
  const ports = having('listen:').map(
    (entry) => new RegExp(`^${entry.replaceAll(/[^\w*]/g, '\\$&').replaceAll('*', '.*')}$`),
  );

  const mayRead = (what: string): boolean => {
    if (what === 'container:stdout') return inContainers.includes('stdout');
    if (what.startsWith('container:')) return containerFiles(what.slice('container:'.length)) && local.mayRead(what);
    if (what.startsWith('listen:')) return ports.some((port) => port.test(what.slice('listen:'.length)));
    return hostFiles(what) && local.mayRead(what);
  };
  const refused = async ({ source }: PipelineSpec): Promise<string | undefined> => {
    if ('listen' in source) return mayRead(`listen:${source.listen}`) ? undefined : `listen:${source.listen}`;
    if (source.type === 'containers') {
      if (source.paths.length === 0) return mayRead('container:stdout') ? undefined : 'container:stdout';
      // A file in a bind mount is judged by its path on the host, which is not known yet.
      return containerGlobs.length + hostGlobs.length > 0 ? undefined : `container:${source.paths[0]}`;
    }
    if (source.type === 'journald') {
      // The source also asks about each file, which may be a link to somewhere else.
      const directories = source.directory === undefined ? systemJournalDirectories : [source.directory];
      const real = await Promise.all(directories.map(realOrIntended));
      return real.find((directory) => !mayRead(path.join(directory, 'system.journal')));
    }
    for (const glob of source.paths) {
      const real = await realGlob(glob);
      const [base, rest] = splitGlob(real);
      const globs = new Globs([real]);
      const mayOverlap = (allowed: string): boolean => {
        const [other] = splitGlob(allowed);
        return isWithin(base, other) || globs.leadsTo(other) || globs.matches(other);
      };
      if (rest === '' ? !mayRead(base) : !hostGlobs.some(mayOverlap)) return real;
    }
    return undefined;
  };
  return {
    key: JSON.stringify([local.key, hostGlobs, allowedPaths]),
    mayRead,
    async check(pipeline) {
      const what = await refused(pipeline);
      if (what === undefined) return;
      throw new Error(
        `${what} is not allowed for central pipelines; add it to allowedPaths (--allow-path) of the agent`,
      );
    },
  };
}

function matcher(allowed: readonly string[]): (file: string) => boolean {
  return globMatcher(allowed.flatMap((glob) => [glob, path.join(glob, '**')]));
}

/** Splits a glob into its literal prefix and the rest, which starts at the first name with a wildcard. */
function splitGlob(glob: string): [string, string] {
  const names = glob.split('/').filter((name) => name !== '');
  const first = names.findIndex((name) => /[*?[{(]/.test(name.replaceAll(/\\./g, '')));
  const literal = first < 0 ? names : names.slice(0, first);
  return [`/${literal.join('/').replaceAll(/\\(.)/g, '$1')}`, names.slice(literal.length).join('/')];
}

/** Files are judged by their real paths, so the directory that a glob begins with must be real too. */
async function realGlob(glob: string): Promise<string> {
  const [base, rest] = splitGlob(glob);
  return path.join(escapeGlob(await realOrIntended(base)), rest);
}

/** Returns the real path, or the one that the file will have once it is created. */
async function realOrIntended(file: string): Promise<string> {
  return realpath(file).catch(async () => path.join(await realOrIntended(path.dirname(file)), path.basename(file)));
}
