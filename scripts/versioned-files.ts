// The version is set in package.json alone. These files must repeat it, because their readers cannot look there.
import { readFileSync } from 'node:fs';
import path from 'node:path';

const places: Readonly<Record<string, RegExp>> = {
  'package-lock.json': /(?<="name": "logboom",\s+"version": ")[^"]+/g,
  Dockerfile: /(?<=image\.version=")[^"]+/g,
  'deploy/helm/logboom/Chart.yaml': /(?<=^version: |^appVersion: ')[\w.-]+/gm,
  // The chart's default image tag is its appVersion.
  'docs/operate/kubernetes.md': /(?<=registry\.example\/logboom:)[\w.-]+/g,
};

/** Answers the path of each file from the root of the checkout, and its content with the present version. */
export function versionedFiles(root: string): [file: string, text: string][] {
  const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');
  const { version } = JSON.parse(read('package.json')) as { version: string };
  return Object.entries(places).map(([file, pattern]) => {
    const text = read(file);
    if (text.search(pattern) < 0)
      throw new Error(`${file} has no version where scripts/versioned-files.ts looks; correct its pattern`);
    return [file, text.replace(pattern, version)];
  });
}
