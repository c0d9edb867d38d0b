// What the browser keeps between visits. Privacy settings can block that, and then nothing is kept.

/** @type {(key: string) => string | undefined} */
export function load(key) {
  return withStorage((storage) => storage.getItem(key) ?? undefined);
}

/** @type {(key: string, text?: string) => void} Without a text, it removes the key. */
export function save(key, text) {
  withStorage((storage) => (text ? storage.setItem(key, text) : storage.removeItem(key)));
}

function withStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return undefined;
  }
}
