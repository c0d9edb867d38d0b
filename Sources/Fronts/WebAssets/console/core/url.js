// Builds the URLs of API requests and of the console's own pages.

/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

/** The node's root, with the path under which a proxy serves it. It ends with a slash. */
export const ROOT = new URL("../../", import.meta.url).href;
export const LOGO = `${ROOT}console/favicon.svg`;

/**
 * A template tag that percent-encodes what it interpolates, as in path`/topics/${name}`.
 * @param {TemplateStringsArray} literals
 * @param {...(string | number)} values
 * @returns {string}
 */
export function path(literals, ...values) {
  return String.raw(literals, ...values.map(encodeURIComponent));
}

/**
 * Appends the parameters that have a value.
 * @param {string} base
 * @param {Query} [query]
 * @returns {string}
 */
export function withQuery(base, query = {}) {
  const pairs = Object.entries(query)
    .filter(([, value]) => (value ?? "") !== "")
    .map(([name, value]) => `${encodeURIComponent(name)}=${encodeURIComponent(value)}`);
  return pairs.length ? `${base}?${pairs.join("&")}` : base;
}

/**
 * The link to a page of the console.
 * @param {string} route
 * @param {Query} [query]
 * @returns {string}
 */
export function href(route, query) {
  return withQuery(`#${route}`, query);
}
