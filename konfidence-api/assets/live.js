// Fetches the page again when something changes, and says when the connection is lost.

import { enableActions, updateDialog } from "./dialogs.js";
import { element, morph, part } from "./dom.js";
import { clock, instant, serverTime, setClock } from "./times.js";

/** Milliseconds without a connection after which the page says that it is out of date. */
const PATIENCE = 2000;
/** Milliseconds without an event after which the connection counts as lost. The server sends one every 4.5 s. */
const SILENCE = 10000;
/** Milliseconds between two attempts to connect. */
const RETRY = 1000;
/** Milliseconds after which a request for the page has failed. */
const TIMEOUT = 15000;

/** @type {EventSource | undefined} */
let stream;
/** @type {Date | undefined} */
export let outdatedSince;
let isSignedOut = false;
let isFetching = false;
let isDueAgain = false;
const timers = { outdated: 0, retry: 0, until: 0, silence: 0 };

/** Notes a failure. The page is declared out of date unless a refresh succeeds soon. */
export function lost() {
  const since = new Date(serverTime());
  timers.outdated ||= setTimeout(() => {
    outdatedSince = since;
    showConnection();
  }, PATIENCE);
  stream?.close();
  clearTimeout(timers.retry);
  timers.retry = setTimeout(connect, RETRY);
}

/** Shows the state of the connection. An open dialog covers the page's banner, so it has one of its own. */
export function showConnection() {
  const state = outdatedSince === undefined ? "Live" : isSignedOut ? "Signed out" : "Out of date";
  enableActions();
  if (part("live").textContent !== state) part("live").textContent = state;
  document.body.classList.toggle("offline", outdatedSince !== undefined);
  const remedy = isSignedOut ? "Your session has ended." : "Reconnecting…";
  const text = outdatedSince && `This page is out of date since ${instant(outdatedSince)}, and actions are disabled. ${remedy}`;
  for (const banner of document.querySelectorAll("#outdated, dialog .connection")) {
    if (banner.firstChild?.textContent === text) continue;
    banner.replaceChildren(...(text ? [element("span", "", text)] : []));
    if (text && isSignedOut) banner.append(Object.assign(element("a", "button", "Sign in"), { href: "/auth/login", target: "_blank" }));
  }
}

/**
 * @param {string} url
 * @returns {Promise<XMLHttpRequest>}
 */
function fetchPage(url) {
  // Unlike DOMParser, this parses HTML without a string passing through the script, so Trusted Types can forbid that.
  const request = new XMLHttpRequest();
  request.open("GET", url);
  Object.assign(request, { responseType: "document", timeout: TIMEOUT });
  request.send();
  return new Promise((resolve) => request.addEventListener("loadend", () => resolve(request)));
}

export async function refresh() {
  isDueAgain = isFetching;
  if (isFetching) return;
  isFetching = true;
  const url = location.href;
  const { status, responseXML: page } = await fetchPage(url);
  isFetching = false;
  isSignedOut = status === 401;
  if (status >= 500 || !page?.getElementById("app")) lost();
  else if (url === location.href) show(page);
  showConnection();
  if (isDueAgain) refresh();
}

/** @param {Document} page */
function show(page) {
  const focused = document.activeElement;
  setClock(page);
  document.title = page.title;
  morph(part("app"), part("app", page));
  // An element that had to move has lost the focus. One that is gone, like the button of a finished action, leaves it to the content.
  const heir = focused?.isConnected ? focused : part("content");
  if (heir instanceof HTMLElement && document.activeElement === document.body) heir.focus({ preventScroll: true });
  updateDialog(page);
  awaitUntil();
  if (stream?.readyState === EventSource.OPEN) {
    clearTimeout(timers.outdated);
    [timers.outdated, outdatedSince] = [0, undefined];
  }
}

/** Refreshes when a fact of the page changes by time alone. */
export function awaitUntil() {
  const left = (Date.parse(part("app").dataset.until ?? "") - serverTime()) / clock.speed;
  clearTimeout(timers.until);
  if (left < 2 ** 30) timers.until = setTimeout(refresh, Math.max(left, 0) + 250);
}

/** Notes a sign of life. A server that hangs keeps its connections open, so only silence shows it. */
function heard() {
  clearTimeout(timers.silence);
  if (!document.hidden) timers.silence = setTimeout(lost, SILENCE);
}

/** Opens the stream, unless the tab is hidden: HTTP/1.1 allows six connections to a host. */
export function connect() {
  stream?.close();
  clearTimeout(timers.retry);
  heard();
  if (document.hidden) return;
  stream = new EventSource(part("app").dataset.events ?? "");
  stream.addEventListener("changed", refresh);
  for (const name of ["changed", "alive"]) stream.addEventListener(name, heard);
  stream.addEventListener("error", () => {
    lost();
    // Only the page's status tells an ended session from a server that is away.
    refresh();
  });
}
