// What the browser keeps between visits. It may refuse to: nothing depends on it.

export function recall(name: string): string | null {
  try {
    return localStorage.getItem(`cairn ${name}`);
  } catch {
    return null;
  }
}

export function remember(name: string, value: string | null): void {
  try {
    if (value === null) localStorage.removeItem(`cairn ${name}`);
    else localStorage.setItem(`cairn ${name}`, value);
  } catch {
    // It is full, or switched off.
  }
}
