// The console's script. It fetches the page again when something changes, opens dialogs, sends their forms and formats
// times. All else is rendered by the server, and the URL holds all state.

/** Milliseconds without a connection after which the page says that it is out of date. */
const PATIENCE = 2000;
/** Milliseconds without an event after which the connection counts as lost. The server sends one every 4.5 s. */
const SILENCE = 10000;
/** Milliseconds between two attempts to connect. */
const RETRY = 1000;
/** Milliseconds after which a request for the page has failed. */
const TIMEOUT = 15000;

/**
 * Returns the element with this id, which the server renders into every page.
 * @param {string} id
 * @param {Document} page
 */
function part(id, page = document) {
  const found = page.getElementById(id);
  if (!found) throw new Error(`the page has no element #${id}`);
  return found;
}

/**
 * Creates an element with a text.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} name
 * @param {string} className
 * @param {string} text
 */
function element(name, className, text) {
  return Object.assign(document.createElement(name), { className, textContent: text });
}

// Times

/** The server's clock as it was last seen. In `konfidence dev` it may run faster than ours. */
const clock = { server: 0, seen: 0, speed: 1 };

/** @param {Document} page */
function setClock(page) {
  const { now = "", speed = "1" } = part("app", page).dataset;
  Object.assign(clock, { server: Date.parse(now), seen: performance.now(), speed: Number(speed) });
  formatTimes(page);
}

function serverTime() {
  return clock.server + (performance.now() - clock.seen) * clock.speed;
}

/**
 * @param {number} milliseconds
 * @param {boolean} isExact Whether the next smaller unit is shown too.
 */
function span(milliseconds, isExact) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  const [minutes, hours] = [Math.floor(seconds / 60), Math.floor(seconds / 3600)];
  if (seconds < 60) return `${seconds} s`;
  if (minutes < 60) return isExact ? `${minutes} min ${seconds % 60} s` : `${minutes} min`;
  if (hours < 48) return isExact ? `${hours} h ${minutes % 60} min` : `${hours} h`;
  return `${Math.floor(hours / 24)} days`;
}

/** @type {Intl.DateTimeFormatOptions} */
const HOUR = { hour: "2-digit", minute: "2-digit" };
const FORMATS = {
  today: new Intl.DateTimeFormat("en-GB", HOUR),
  year: new Intl.DateTimeFormat("en-GB", { ...HOUR, day: "numeric", month: "short" }),
  other: new Intl.DateTimeFormat("en-GB", { ...HOUR, day: "numeric", month: "short", year: "numeric" }),
  whole: new Intl.DateTimeFormat("en-GB", { dateStyle: "full", timeStyle: "long" }),
};

/** @param {Date} time */
function instant(time) {
  const now = new Date(serverTime());
  if (time.toDateString() === now.toDateString()) return FORMATS.today.format(time);
  return FORMATS[time.getFullYear() === now.getFullYear() ? "year" : "other"].format(time);
}

/** @param {Document} page */
function formatTimes(page) {
  for (const node of page.querySelectorAll("time")) {
    const time = new Date(node.dateTime);
    if (Number.isNaN(time.getTime())) continue;
    const ahead = time.getTime() - serverTime();
    const isCountdown = node.dataset.as === "left";
    const text = node.dataset.as === "at" ? instant(time) : span(isCountdown ? ahead : -ahead, isCountdown);
    if (node.textContent !== text) node.textContent = text;
    if (!node.title) node.title = FORMATS.whole.format(time);
  }
}

// Changing only what differs

/** @param {Node} node */
function keyOf(node) {
  if (!(node instanceof Element)) return node.nodeName;
  return `${node.nodeName} ${node.getAttribute("data-key") ?? (node.id || node.classList[0])}`;
}

/**
 * Makes `shown` equal to `wanted`. Nodes that stay are not replaced, so they keep focus, scroll position, selection
 * and typed text. An element with `data-own` belongs to this script.
 * @param {Node} shown
 * @param {Node} wanted
 */
function morph(shown, wanted) {
  if (!(shown instanceof Element && wanted instanceof Element)) {
    if (shown.nodeValue !== wanted.nodeValue) shown.nodeValue = wanted.nodeValue;
    return;
  }
  if (shown.hasAttribute("data-own") || shown.isEqualNode(wanted)) return;
  // What a field shows is the user's from the start.
  const isOurs = (/** @type {string} */ name) => !(shown.matches("input, option") && /^(value|checked|selected)$/.test(name));
  for (const name of shown.getAttributeNames().filter(isOurs)) {
    if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (isOurs(name) && shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }

  const unused = Map.groupBy(shown.childNodes, keyOf);
  const pairs = [...wanted.childNodes].map((child) => ({ child, kept: unused.get(keyOf(child))?.shift() }));
  // Removed first, so that the others need not move.
  for (const gone of [...unused.values()].flat()) gone.remove();
  let next = shown.firstChild;
  for (const { child, kept } of pairs) {
    if (kept && kept === next) next = next.nextSibling;
    else shown.insertBefore(kept ?? child, next);
    if (kept) morph(kept, child);
  }
}

// Dialogs

/** Whether a form is being sent. Its own effect must not be reported as a change by another user. */
let isSending = false;
/** Whether the open dialog is to take the server's next state, whatever its etag. */
let acceptsChange = false;

/**
 * Shows in the open dialog why its action is not done.
 * @param {...(string | Node)} content
 */
function objection(...content) {
  const box = part("refusal");
  box.lastElementChild?.replaceChildren(...content);
  box.hidden = false;
  box.dataset.own = "";
}

/**
 * Keeps the dialog as it is, text included, and disables its button: it would act on something that it did not show.
 * @param {HTMLDialogElement} dialog
 * @param {string} why
 */
function freeze(dialog, why) {
  if (dialog.dataset.frozen === why) return;
  dialog.dataset.frozen = why;
  const again = Object.assign(element("button", "button", "Show the present state"), { type: "button" });
  again.addEventListener("click", () => {
    acceptsChange = true;
    refresh();
  });
  objection(element("p", "", why), again);
}

/** @param {HTMLDialogElement} dialog */
function present(dialog) {
  dialog.open = false;
  dialog.showModal();
  // The focus in a comment would scroll the warnings out of sight.
  dialog.querySelector(":scope > .stack")?.scrollTo(0, 0);
  dialog.addEventListener("close", () => dismiss(dialog));
}

/** @param {HTMLDialogElement} dialog */
function dismiss(dialog) {
  if (!dialog.isConnected) return;
  dialog.close();
  dialog.remove();
  history.replaceState(null, "", dialog.dataset.back);
  // A dialog that a link from another page has opened has no opener to return to.
  if (document.activeElement === document.body) part("content").focus({ preventScroll: true });
  refresh();
}

/** @param {Document} page */
function updateDialog(page) {
  const [shown, wanted] = [document.querySelector("dialog"), page.querySelector("dialog")];
  const refusal = wanted?.querySelector("#refusal:not([hidden])")?.textContent;
  if (!shown || !new URLSearchParams(location.search).has("dialog") || (wanted && wanted.dataset.subject !== shown.dataset.subject)) {
    shown?.close();
    shown?.remove();
    if (wanted) present(document.body.appendChild(wanted));
  } else if (isSending) {
    return;
  } else if (!wanted) {
    freeze(shown, "This does not exist any more, or you may no longer read it.");
  } else if (acceptsChange) {
    delete part("refusal").dataset.own;
    morph(shown, wanted);
  } else if (refusal && shown.querySelector("[data-allowed]")) {
    freeze(shown, refusal);
  } else if (wanted.dataset.etag !== shown.dataset.etag) {
    freeze(shown, "This has changed since you opened the dialog. Look at it again before you decide.");
  } else if (shown.dataset.frozen === undefined) {
    morph(shown, wanted);
  }
  acceptsChange = false;
}

function enableActions() {
  const dialog = document.querySelector("dialog");
  const button = dialog?.querySelector("footer button");
  const isUsable = !isSending && outdatedSince === undefined && dialog?.dataset.frozen === undefined;
  button?.toggleAttribute("disabled", !(isUsable && button.hasAttribute("data-allowed")));
}

/**
 * Returns the body of the request that a form stands for.
 * @param {HTMLFormElement} form
 */
function bodyOf(form) {
  /** @type {Record<string, unknown>} */
  const body = JSON.parse(form.dataset.fixed ?? "{}");
  const fields = new FormData(form);
  for (const [name, value] of fields) {
    if (value !== "" && !name.includes(".")) body[name] = value;
  }
  for (const box of form.querySelectorAll("input")) {
    if (box.type === "checkbox" && !box.hasAttribute("value") && !box.name.includes(".")) body[box.name] = box.checked;
  }
  // The Order form has a box "after.order" and a field "soak.NAME" for each stage that it may run after.
  if (form.querySelector("[data-key=after]")) {
    body.after = fields.getAll("after.order").map((order) => ({ order, soakSeconds: Number(fields.get(`soak.${order}`)) }));
  }
  return body;
}

/** @param {HTMLFormElement} form */
async function post(form, path = form.dataset.post ?? "", etag = form.closest("dialog")?.dataset.etag) {
  // The token is asked for now: it is in no page, and another tab may have begun a new session.
  const me = await fetch("/konfidence/v1/me");
  if (!me.ok) return me;
  const headers = new Headers({ "Content-Type": "application/json", "X-CSRF-Token": (await me.json()).csrf ?? "" });
  if (etag) headers.set("If-Match", `"${etag}"`);
  return fetch(path, { method: "POST", headers, body: JSON.stringify(bodyOf(form)) });
}

/**
 * Sends the form to the path of each box that is ticked. One that is refused does not hold up the others.
 * @param {HTMLFormElement} form
 * @param {HTMLInputElement[]} boxes
 */
async function postEach(form, boxes) {
  const ticked = boxes.filter((box) => box.checked);
  const sent = ticked.map(async (box) => {
    const response = await post(form, box.value, box.dataset.etag);
    box.checked = !response.ok;
    return response.ok ? [] : [`${box.parentElement?.textContent}: ${(await response.json()).detail}`];
  });
  const refusals = (await Promise.all(sent)).flat();
  form.dataset.done = `${ticked.length - refusals.length} of ${boxes.length} approved.`;
  const detail = ticked.length === 0 ? "nothing is ticked" : `${refusals.join("; ")}. ${form.dataset.done}`;
  return Response.json({ detail }, { status: ticked.length > 0 && refusals.length === 0 ? 200 : 409 });
}

/** @param {HTMLFormElement} form */
async function send(form) {
  const dialog = form.closest("dialog");
  if (isSending || dialog?.querySelector("footer button:disabled")) return;
  isSending = true;
  enableActions();
  try {
    const boxes = [...form.querySelectorAll("input")].filter((box) => box.name === "each.promotion");
    const response = await (boxes.length > 0 ? postEach(form, boxes) : post(form));
    const answer = await response.json();
    const { then } = form.dataset;
    if (then !== undefined && (response.ok || !dialog)) {
      const page = dialog && then.endsWith("/") ? then + encodeURIComponent(answer.object.metadata.name) : then;
      location.assign(answer.location ?? page);
      return;
    }
    if (dialog && response.ok) {
      dismiss(dialog);
      announce(form.dataset);
    } else if (dialog?.isConnected) {
      // As on the pages, characters that are invisible or change the direction of text are shown as escapes.
      const why = `Not done: ${answer.detail}`.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (it) => `\\u{${it.codePointAt(0)?.toString(16)}}`);
      if (response.status === 412) freeze(dialog, why);
      else objection(why);
    }
  } catch {
    if (dialog?.isConnected) objection("The server did not answer, so the action may or may not have been done.");
  }
  isSending = false;
  enableActions();
  refresh();
}

/** @param {DOMStringMap} form What is `done`, and the address of the step that is still needed. */
function announce({ done = "", next }) {
  const message = element("p", "", done);
  if (next) message.append(" ", Object.assign(element("a", "", "Review…"), { href: next }));
  part("toast").replaceChildren(message);
  setTimeout(() => message.remove(), next ? 30000 : 5000);
}

// Staying up to date

/** @type {EventSource | undefined} */
let stream;
/** @type {Date | undefined} */
let outdatedSince;
let isSignedOut = false;
let isFetching = false;
let isDueAgain = false;
const timers = { outdated: 0, retry: 0, until: 0, silence: 0, typing: 0 };

/** Notes a failure. The page is declared out of date unless a refresh succeeds soon. */
function lost() {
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
function showConnection() {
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

async function refresh() {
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
function awaitUntil() {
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
function connect() {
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

// Input

/**
 * Shows the results of a search or a filter after a pause in the typing. The field stays, and so does its focus.
 * @param {Event} event
 */
function onInput(event) {
  const field = event.target;
  if (!(field instanceof HTMLInputElement) || !field.form?.hasAttribute("data-instant")) return;
  const url = new URL(`?${new URLSearchParams({ [field.name]: field.value })}`, field.form.action);
  clearTimeout(timers.typing);
  timers.typing = setTimeout(() => open(url.href, location.pathname === url.pathname), 200);
}

/** @param {string} url */
function open(url, replaces = document.querySelector("dialog") !== null) {
  if (outdatedSince !== undefined) return;
  history[replaces ? "replaceState" : "pushState"](null, "", url);
  refresh();
}

/** @param {MouseEvent} event */
function onClick(event) {
  const link = event.target instanceof Element ? event.target.closest("a[data-opens]") : null;
  if (!(link instanceof HTMLAnchorElement) || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  const dialog = link.closest("dialog");
  if (dialog && link.getAttribute("href") === dialog.dataset.back) dismiss(dialog);
  else open(link.href);
}

/** @param {SubmitEvent} event */
function onSubmit(event) {
  const form = event.target;
  if (!(form instanceof HTMLFormElement)) return;
  clearTimeout(timers.typing);
  const fields = [...new FormData(form, event.submitter)].map(([name, value]) => [name, String(value)]);
  if (form.dataset.post) {
    send(form);
  } else if (form.dataset.cookies !== undefined) {
    for (const [name, value = ""] of fields) {
      document.cookie = `${name}=${encodeURIComponent(value)}; Path=/; SameSite=Lax; Max-Age=31536000`;
    }
    location.reload();
  } else if (form.closest("dialog")) {
    open(`${form.getAttribute("action")}?${new URLSearchParams(fields)}`);
  } else {
    return;
  }
  event.preventDefault();
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const field = document.querySelector(".search input");
  if (event.key === "k" && (event.ctrlKey || event.metaKey) && field instanceof HTMLInputElement) {
    event.preventDefault();
    field.focus();
    field.select();
  }
}

function start() {
  const dialog = document.querySelector("dialog");
  if (dialog) present(dialog);
  setClock(document);
  showConnection();
  awaitUntil();
  connect();
  setInterval(() => formatTimes(document), 1000);
  document.addEventListener("click", onClick);
  document.addEventListener("submit", onSubmit);
  document.addEventListener("input", onInput);
  document.addEventListener("keydown", onKey);
  document.addEventListener("visibilitychange", connect);
  addEventListener("popstate", refresh);
  addEventListener("offline", lost);
}

if (document.getElementById("app")) start();
