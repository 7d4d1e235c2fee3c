// Calls to the node's REST API (/openapi.json), and the session under which they are made.

/**
 * @typedef {"cluster" | "buckets" | "files" | "tables" | "search" | "access" | "own_keys"} Area
 * @typedef {object} Me The response of GET /api/me.
 * @property {string | null} user
 * @property {string | null} access_key
 * @property {string} [provider] The identity provider through which the user has logged in.
 * @property {string} [display_name] Their name there.
 * @property {boolean} administrator
 * @property {"off" | "optional" | "required"} authentication
 * @property {boolean} can_log_in
 * @property {string} node
 * @property {Record<Area, "yes" | "no" | "login">} areas
 * @property {Partial<Record<Area, string>>} notes
 * @property {string[]} actions
 * @property {{path: string, writable: boolean}[]} exports
 *
 * @typedef {object} Options
 * @property {unknown} [json] The body, to be sent as JSON.
 * @property {XMLHttpRequestBodyInit} [body]
 * @property {Record<string, string>} [headers]
 * @property {AbortSignal} [signal]
 * @property {(sentBytes: number) => void} [onProgress]
 */

const RETRIES_MAX = 3;
const RETRY_DELAY_MS_MAX = 5000;
const READ_TIMEOUT_MS = 60_000;

export const session = {
  /** Null until a login, if one is required. */
  me: /** @type {Me | null} */ (null),
  csrfToken: "none",
  /** Leaves the page, because the session has ended or now belongs to another user. */
  onExpired() {},
  /** Called after a 401. Resolves to whether the same user has logged in again. */
  renew: /** @type {(isChange: boolean) => Promise<boolean>} */ (async () => false),
};

/** The URL of a path of the node, which a reverse proxy may serve below a prefix. @param {string} path */
export const nodeUrl = (path) => new URL(`..${path}`, import.meta.url).href;

/** Whether the user has the permission on some resource. The server decides each request. @param {string} action */
export const may = (action) => session.me?.actions.includes(action) ?? false;

export class ApiError extends Error {
  /** @param {number} status 0 if there was no response. @param {string} message @param {any} [body] */
  constructor(status, message, body) {
    super(message);
    this.status = status;
    this.body = body;
  }
}

/** The server's refusal would name only the permission cluster:Internal. @param {string} what */
export function demandAdministrator(what) {
  if (!may("cluster:Internal")) throw new ApiError(403, `Only users with the role admin can see ${what}.`);
}

/** @param {unknown} error @param {number[]} statuses @returns {error is ApiError & {status: number, body: {}}} */
export const hasStatus = (error, ...statuses) => error instanceof ApiError && statuses.includes(error.status);

/** @param {unknown} error */
export const isAborted = (error) => error instanceof DOMException && error.name === "AbortError";

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** Resolves after `ms`, or as soon as the signal is aborted. @param {number} ms @param {AbortSignal} [signal] */
export function sleep(ms, signal) {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve(undefined);
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : ms);
    signal?.addEventListener("abort", wake);
  });
}

/**
 * Unlike fetch(), XMLHttpRequest reports the progress of uploads and parses XML.
 * @param {string} method @param {string} url @param {Options} options
 */
async function sendOnce(method, url, { json, body, headers = {}, signal, onProgress } = {}) {
  signal?.throwIfAborted();
  const request = new XMLHttpRequest();
  request.open(method, nodeUrl(url));
  const isRead = method === "GET" || method === "HEAD";
  if (isRead) request.timeout = READ_TIMEOUT_MS;
  else request.setRequestHeader("X-CSRF-Token", session.csrfToken);
  if (json !== undefined) request.setRequestHeader("Content-Type", "application/json");
  for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
  if (onProgress) request.upload.onprogress = (event) => onProgress(event.loaded);
  const abort = () => request.abort();
  signal?.addEventListener("abort", abort);
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(json === undefined ? body : JSON.stringify(json));
  });
  signal?.removeEventListener("abort", abort);
  signal?.throwIfAborted();
  if (request.status !== 0) return request;
  throw new ApiError(0, `The node did not respond.${isRead ? "" : " The change may or may not have been made."}`);
}

/**
 * Returns the response, whatever its status. A login or a key rotation in another tab replaces the session that all
 * tabs share. This tab then continues in the new session, but only if it belongs to the same user.
 * A request that finds the session ended waits for a new login, and is then sent again.
 * @param {string} method @param {string} url @param {Options} [options]
 * @returns {Promise<XMLHttpRequest>}
 */
export async function send(method, url, options = {}) {
  const { csrfToken, me } = session;
  const response = await sendOnce(method, url, options);
  if (response.status === 401 && session.me && url !== "/session" && url !== "/api/me") {
    const isRenewed = session.csrfToken !== csrfToken && session.me.user === me?.user;
    if (isRenewed || (await session.renew(method !== "GET" && method !== "HEAD"))) return send(method, url, options);
  }
  if (response.status !== 403 || method === "GET" || !response.responseText.includes("X-CSRF-Token")) return response;
  if ((await get("/session")).user !== session.me?.user) {
    session.onExpired();
    throw new ApiError(401, "Nothing was changed: another user has logged in from another tab.");
  }
  await loadSession();
  return sendOnce(method, url, options);
}

/** @param {XMLHttpRequest} response */
function errorOf(response) {
  let body;
  try {
    body = JSON.parse(response.responseText);
  } catch {
    body = {}; // A response to HEAD has no body, and a proxy's is not JSON.
  }
  const message = body.error?.root_cause?.[0]?.reason ?? body.error?.reason ?? body.error;
  return new ApiError(response.status, message ?? `HTTP ${response.status} ${response.statusText}`, body);
}

/**
 * Returns a successful response, or throws ApiError. Retries after 429, and reads also after 503.
 * @param {string} method @param {string} url @param {Options} [options]
 */
export async function call(method, url, options = {}) {
  for (let retries = 0; ; retries++) {
    const response = await send(method, url, options);
    const { status } = response;
    if (status < 300) return response;
    if (retries === RETRIES_MAX || !(status === 429 || (status === 503 && method === "GET"))) throw errorOf(response);
    const delayMs = 1000 * (Number(response.getResponseHeader("Retry-After")) || 1);
    await sleep(Math.min(delayMs, RETRY_DELAY_MS_MAX), options.signal);
  }
}

/** @param {string} method @param {string} url @param {Options} [options] @returns {Promise<any>} */
export const callJson = async (method, url, options) => JSON.parse((await call(method, url, options)).responseText);

/** @param {string} url @param {AbortSignal} [signal] */
export const get = (url, signal) => callJson("GET", url, { signal });

/** Turns a 404 into null. @template T @param {Promise<T>} request */
export const orNull = (request) => request.catch((error) => (hasStatus(error, 404) ? null : Promise.reject(error)));

/** Reads the session, or logs in with `key`. @param {{access_key: string, secret_key: string}} [key] */
export async function loadSession(key) {
  try {
    const state = await callJson(key ? "POST" : "GET", "/session", { json: key });
    session.csrfToken = state.csrf_token ?? "none";
    session.me = state.identities === "required" && !state.user ? null : await get("/api/me");
  } catch (error) {
    if (key || !hasStatus(error, 401)) throw error;
    session.me = null; // The browser still has the cookie of a key that was deleted or disabled.
  }
}
