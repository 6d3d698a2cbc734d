/** The source mutant that this code was bundled with. The bundler patches this line along with the mutant's own. */
export const patchedMutant: string | undefined = undefined;
