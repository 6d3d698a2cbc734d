export const shortRunFlags: string[];
