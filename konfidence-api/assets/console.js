// The entry of the console's script: it handles the user's input and starts the other modules.
// The server renders every page, and the URL holds all state.

import { dismiss, present, returning } from "./dialogs.js";
import { preview, send, tieSoak } from "./forms.js";
import { awaitUntil, connect, lost, outdatedSince, refresh, showConnection } from "./live.js";
import { announceKept } from "./results.js";
import { formatTimes, setClock } from "./times.js";

let typingTimer = 0;

/**
 * Shows the results of a search or a filter after a pause in the typing. The field stays, and so does its focus.
 * @param {Event} event
 */
function onInput(event) {
  const field = event.target;
  if (field instanceof HTMLInputElement) tieSoak(field);
  if (!(field instanceof HTMLInputElement) || !field.form?.hasAttribute("data-instant")) return;
  const fields = Array.from(field.form.querySelectorAll("input"), ({ name, value }) => [name, value]);
  const url = new URL(`?${new URLSearchParams(fields)}`, field.form.action);
  clearTimeout(typingTimer);
  typingTimer = setTimeout(() => open(url.href, location.pathname === url.pathname), 200);
}

/**
 * A dialog gets one step in the history, so that Back closes it. Its state names the page that has opened it.
 * @param {string} url
 */
async function open(url, replaces = false) {
  if (outdatedSince !== undefined) return;
  await returning;
  if (replaces || new URLSearchParams(location.search).has("dialog")) history.replaceState(history.state, "", url);
  else history.pushState({ opener: location.pathname }, "", url);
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
  clearTimeout(typingTimer);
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
  announceKept();
  setClock(document);
  showConnection();
  awaitUntil();
  connect();
  setInterval(() => formatTimes(document), 1000);
  document.addEventListener("click", onClick);
  document.addEventListener("submit", onSubmit);
  document.addEventListener("input", onInput);
  document.addEventListener("change", preview);
  document.addEventListener("keydown", onKey);
  document.addEventListener("visibilitychange", connect);
  addEventListener("popstate", refresh);
  addEventListener("offline", lost);
}

if (document.getElementById("app")) start();
