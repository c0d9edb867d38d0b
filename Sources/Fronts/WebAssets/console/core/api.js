// The client of the admin API, which /api/v1/openapi.json describes.

import { ROOT, withQuery } from "./url.js";

/** @typedef {import("./url.js").Query} Query */

// Longer than the longest long poll, so that it only ends requests that the network has lost.
const TIMEOUT_MS = 60_000;
const MAX_SCAN_REQUESTS = 10;
const events = new EventTarget();

/** A failed request. `status` is 0 if there was no response. */
export class APIError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   * @param {import("../ui/dialog.js").Plan} [plan] The plan, if it was refused for its risks.
   */
  constructor(status, message, plan) {
    super(message);
    this.status = status;
    this.plan = plan;
  }

  /** Whether the node or the cluster was unavailable, as opposed to rejecting the request. */
  get isTransient() {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }
}

/**
 * Calls `listener` when the server stops accepting the session.
 * @param {() => void} listener
 * @param {AbortSignal} signal
 */
export function onUnauthenticated(listener, signal) {
  events.addEventListener("unauthenticated", listener, { signal });
}

async function request(method, path, { query, body, signal, read = readJSON }) {
  // Browsers resolve these segments even if they are percent-encoded, which would change the route.
  if (/\/\.\.?(\/|$)/.test(path)) {
    throw new APIError(400, "A browser cannot address a resource named “.” or “..”. Use the CLI.");
  }
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const response = await fetch(withQuery(`${ROOT}api/v1${path}`, query), {
      method,
      headers: body && { "Content-Type": "application/json" },
      // A string is JSON already.
      body: typeof body === "string" ? body : body && JSON.stringify(body),
      signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
      cache: "no-store",
    });
    if (!response.ok) throw await responseError(response);
    const result = await read(response);
    signal?.throwIfAborted();
    return result;
  } catch (error) {
    signal?.throwIfAborted();
    if (!(error instanceof APIError)) throw new APIError(0, "The node did not respond.");
    if (error.status === 401) events.dispatchEvent(new Event("unauthenticated"));
    throw error;
  }
}

function readJSON(response) {
  return response.status === 204 ? undefined : response.json();
}

async function responseError(response) {
  // A proxy's error page is not JSON.
  const body = await response.json().catch(() => null);
  const message = body?.message ?? `HTTP status ${response.status}`;
  return new APIError(response.status, message, body?.plan);
}

/** Changes take no signal: leaving a page must not abandon one halfway. */
export const api = {
  /** @type {(path: string, query?: Query, signal?: AbortSignal) => Promise<any>} */
  get: (path, query, signal) => request("GET", path, { query, signal }),
  /** @type {(path: string, body: object | string, query?: Query) => Promise<any>} */
  post: (path, body, query) => request("POST", path, { body, query }),
  /** @type {(path: string, body: object | string, query?: Query) => Promise<any>} */
  put: (path, body, query) => request("PUT", path, { body, query }),
  /** @type {(path: string, body: object, query?: Query) => Promise<any>} */
  patch: (path, body, query) => request("PATCH", path, { body, query }),
  /** @type {(path: string, query?: Query) => Promise<any>} */
  delete: (path, query) => request("DELETE", path, { query }),
  /** @type {(path: string) => Promise<Blob>} */
  blob: (path) => request("GET", path, { read: (response) => response.blob() }),
};

/**
 * Reads a page of a filtered log. One request scans a bounded amount and may find nothing, so this
 * follows the cursor a few times to fill the page.
 * @param {string} path
 * @param {Query & {limit: number}} query
 * @param {AbortSignal} signal
 * @returns {Promise<any>} The first response, extended by the later ones.
 */
export async function scan(path, query, signal) {
  const page = await api.get(path, query, signal);
  for (let requests = 1; requests < MAX_SCAN_REQUESTS; requests++) {
    const limit = query.limit - page.items.length;
    if (!page.next_cursor || limit <= 0) break;
    const more = await api.get(path, { ...query, limit, cursor: page.next_cursor }, signal);
    page.items.push(...more.items);
    page.next_cursor = more.next_cursor;
    if (more.scanned) page.scanned += more.scanned;
  }
  return page;
}
