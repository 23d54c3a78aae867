// Opens and closes dialogs, and disables one whose subject has changed.

import { element, morph, part } from "./dom.js";
import { outdatedSince, refresh } from "./live.js";

/** Whether a form is being sent. Its own effect must not be reported as a change by another user. */
export let isSending = false;
/** Whether the open dialog is to take the server's next state, whatever its etag. */
let acceptsChange = false;
/**
 * Resolves once the history has left the step of the last dialog.
 * @type {Promise<unknown> | undefined}
 */
export let returning;

/**
 * Shows in the open dialog why its action is not done.
 * @param {...(string | Node)} content
 */
export function objection(...content) {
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
export function freeze(dialog, why) {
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
export function present(dialog) {
  dialog.open = false;
  dialog.showModal();
  // The focus in a comment would scroll the warnings out of sight.
  dialog.querySelector(":scope > .stack")?.scrollTo(0, 0);
  dialog.addEventListener("close", () => dismiss(dialog));
}

/**
 * Takes the dialog out of the address. Returns whether it had a step of its own in the history, which is now a dead one.
 * @param {HTMLDialogElement} dialog
 */
export function leave(dialog) {
  const hasStep = history.state?.opener === location.pathname;
  history.replaceState(null, "", dialog.dataset.back);
  return hasStep;
}

/** @param {HTMLDialogElement} dialog */
export function dismiss(dialog) {
  if (!dialog.isConnected) return;
  dialog.close();
  dialog.remove();
  if (leave(dialog)) {
    returning = new Promise((resolve) => addEventListener("popstate", resolve, { once: true }));
    history.back();
  }
  // A dialog that a link from another page has opened has no opener to return to.
  if (document.activeElement === document.body) part("content").focus({ preventScroll: true });
  refresh();
}

/** @param {Document} page */
export function updateDialog(page) {
  const [shown, wanted] = [document.querySelector("dialog"), page.querySelector("dialog")];
  const refusal = wanted?.querySelector("#refusal:not([hidden])")?.textContent;
  if (!shown || !new URLSearchParams(location.search).has("dialog") || (wanted && wanted.dataset.subject !== shown.dataset.subject)) {
    shown?.close();
    shown?.remove();
    if (wanted) present(document.body.appendChild(wanted));
    // The user has chosen another decision about the same thing.
    const [typed, note] = [shown, wanted].map((dialog) => dialog?.querySelector("textarea"));
    if (typed && note) note.value = typed.value;
  } else if (isSending) {
    return;
  } else if (!wanted) {
    freeze(shown, "This does not exist any more, or you may no longer read it.");
  } else if (acceptsChange) {
    delete part("refusal").dataset.own;
    morph(shown, wanted);
  } else if (refusal && shown.querySelector("[data-allowed]")) {
    freeze(shown, refusal);
  } else if (wanted.dataset.etag !== shown.dataset.etag || wanted.dataset.expect !== shown.dataset.expect) {
    freeze(shown, "This has changed since you opened the dialog. Look at it again before you decide.");
  } else if (shown.dataset.frozen === undefined) {
    morph(shown, wanted);
  }
  acceptsChange = false;
}

export function enableActions() {
  const dialog = document.querySelector("dialog");
  const button = dialog?.querySelector("footer button");
  const isUsable = !isSending && outdatedSince === undefined && dialog?.dataset.frozen === undefined;
  button?.toggleAttribute("disabled", !(isUsable && button.hasAttribute("data-allowed")));
}

/** @param {boolean} value */
export function setSending(value) {
  isSending = value;
  enableActions();
}
