/** The derived version of the segment that is being built. docs/formats/segments.md says what each one has. */
export let derivedVersion = 0;

export function setDerivedVersion(version: i32): void {
  derivedVersion = version;
}
