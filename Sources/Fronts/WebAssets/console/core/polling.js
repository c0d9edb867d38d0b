// Timers and loops that end with an AbortSignal, so that nothing outlives its page.

import { APIError } from "./api.js";

const MIN_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 15_000;

/** How long a long poll waits. Proxies commonly close a connection that is idle for 30 s. */
export const LONG_POLL_MS = 20_000;

/**
 * Returns a function that aborts the signal it last returned, and returns a new one. That drops
 * the response to a request which a later request has replaced.
 * @param {AbortSignal} parent Aborts all of them.
 * @returns {() => AbortSignal}
 */
export function latestOnly(parent) {
  let current;
  parent.addEventListener("abort", () => current?.abort());
  return () => {
    current?.abort();
    current = new AbortController();
    if (parent.aborted) current.abort();
    return current.signal;
  };
}

/**
 * Resolves after a delay, or as soon as `signal` aborts.
 * @param {number} milliseconds
 * @param {AbortSignal} signal
 * @returns {Promise<void>}
 */
export function sleep(milliseconds, signal) {
  return waitFor(signal, (done) => {
    const timer = setTimeout(done, milliseconds);
    return () => clearTimeout(timer);
  });
}

function visibilityChange(signal) {
  return waitFor(signal, (done) => {
    document.addEventListener("visibilitychange", done);
    return () => document.removeEventListener("visibilitychange", done);
  });
}

/** Resolves when `start` calls back or `signal` aborts. `start` returns its own cancellation. */
function waitFor(signal, start) {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const cancel = start(done);
    signal.addEventListener("abort", done);
    function done() {
      cancel();
      signal.removeEventListener("abort", done);
      resolve();
    }
  });
}

/**
 * Runs `task` now and then repeatedly, never twice at once. It pauses while the tab is hidden,
 * and retries failures with jittered exponential backoff.
 * @param {object} options
 * @param {AbortSignal} options.signal
 * @param {number} [options.every] Milliseconds between runs; if omitted, one success ends the loop.
 * @param {() => Promise<void>} options.task
 * @param {(error: Error) => void} options.onError
 * @returns {Promise<void>}
 */
export async function poll({ signal, every, task, onError }) {
  let backoff = MIN_BACKOFF_MS;
  while (!signal.aborted) {
    try {
      await task();
      if (every === undefined) return;
      backoff = MIN_BACKOFF_MS;
      await sleep(every, signal);
    } catch (error) {
      if (signal.aborted) return;
      if (!(error instanceof APIError)) reportError(error);
      onError(error);
      if (!isRetried(error)) return;
      await sleep(backoff * (1 + Math.random() / 2), signal);
      backoff = Math.min(backoff * 2, MAX_BACKOFF_MS);
    }
    if (document.hidden) await visibilityChange(signal);
  }
}

// A resource that was just created can be missing on this node for a moment. A denial is not
// retried, because each one is written to the audit log.
function isRetried(error) {
  return error.isTransient || error.status === 404;
}
