/**
 * Resolves symbolic links among the runtime's logs. Their targets are paths of the host, which an agent in a container
 * has below `hostRoot`.
 */
import { readlink, stat } from 'node:fs/promises';
import path from 'node:path';
import { isAbsence } from '../../tailer/common/paths.js';

const linksMax = 40;

/** Returns the host path with all links resolved. Components that do not exist are kept as written. */
export async function followHostLinks(hostRoot: string, given: string): Promise<string> {
  const names = given.split('/');
  let real = '/';
  let links = 0;
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const next = path.join(real, name);
    const mayFollow = next !== real && links < linksMax;
    const target = mayFollow ? await readlink(path.join(hostRoot, next)).catch(() => undefined) : undefined;
    if (target === undefined) real = next;
    else {
      links += 1;
      if (path.isAbsolute(target)) real = '/';
      names.unshift(...target.split('/'));
    }
  }
  return real;
}

export const isMissing = (at: string): Promise<boolean> => stat(at).then(() => false, isAbsence);

/** `link` and `target` are host paths. */
export function danglingLinkProblem(hostRoot: string, link: string, target: string): string {
  // Docker has a directory for each container.
  const directory = /^(.*\/containers)\/[^/]+\/[^/]+-json\.log$/.exec(target)?.[1] ?? path.dirname(target);
  const remedy = `an agent in a container needs ${directory} mounted at ${path.join(hostRoot, directory)}`;
  return `${link} is a link to ${target}, which the agent does not find; ${remedy} (Helm: agent.linkedLogDirectories)`;
}

/** An SELinux denial looks like any missing permission, which would leave a root user guessing. */
export function withAdviceOnDenial({ message, code }: NodeJS.ErrnoException): string {
  if (code !== 'EACCES') return message;
  return `${message}; run the agent as root, and under SELinux give its container the type spc_t`;
}
