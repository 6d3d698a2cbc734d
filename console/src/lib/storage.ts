/** The browser's storage. Where the user has blocked it, every access throws, and the console does without. */
type Area = 'localStorage' | 'sessionStorage';

export function stored(area: Area, key: string): string | undefined {
  try {
    return window[area].getItem(`logboom.${key}`) ?? undefined;
  } catch {
    return undefined;
  }
}

export function store(area: Area, key: string, value: string | undefined): void {
  try {
    if (value === undefined) window[area].removeItem(`logboom.${key}`);
    else window[area].setItem(`logboom.${key}`, value);
  } catch {
    // The value then lasts until the page is loaded again.
  }
}
