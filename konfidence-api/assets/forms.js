// Sends a form to the API.

import { dismiss, freeze, isSending, leave, objection, setSending } from "./dialogs.js";
import { part } from "./dom.js";
import { refresh } from "./live.js";
import { announce, escaped, keep, waits, warningsOf } from "./results.js";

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

/**
 * Keeps a stage's box and its soak in step, because a soak counts only while its box is ticked.
 * @param {HTMLInputElement} field
 */
export function tieSoak(field) {
  const [box, soak] = field.closest(".upstream-choice")?.querySelectorAll("input") ?? [];
  if (!box || !soak) return;
  // What the user is typing stays as it is: the form refuses a soak that is not valid.
  if (field === soak) box.checked ||= soak.valueAsNumber > 0;
  else if (!box.checked) soak.value = "0";
}

/**
 * Asks the server what a form would do after this edit.
 * @param {Event} event
 */
export function preview({ target }) {
  const form = target instanceof Element ? target.closest("form[data-previews]") : null;
  if (!(form instanceof HTMLFormElement) || !form.isConnected) return;
  // The last refusal was about other values.
  if (form.closest("dialog")?.dataset.frozen === undefined) delete part("refusal").dataset.own;
  const url = new URL(location.href);
  url.searchParams.set("with", JSON.stringify(bodyOf(form)));
  history.replaceState(history.state, "", url);
  refresh();
}

/**
 * @param {string} path
 * @param {DOMStringMap} shown The `etag` and the digest `expect` of what the user has decided on.
 * @param {object} body
 */
async function post(path, { etag, expect }, body) {
  // The token is asked for now: it is in no page, and another tab may have begun a new session.
  const me = await fetch("/konfidence/v1/me");
  if (!me.ok) return me;
  const headers = new Headers({ "Content-Type": "application/json", "X-CSRF-Token": (await me.json()).csrf ?? "" });
  if (etag) headers.set("If-Match", `"${etag}"`);
  if (expect) headers.set("Konfidence-Expect", expect);
  return fetch(path, { method: "POST", headers, body: JSON.stringify(body) });
}

/**
 * Sends the form to the path of each box that is ticked. One that is refused does not hold up the others.
 * @param {HTMLFormElement} form
 * @param {HTMLInputElement[]} boxes
 */
async function postEach(form, boxes) {
  const sent = boxes.map(async ({ checked, disabled, value, dataset }) => {
    const line = (/** @type {string} */ text) => `${dataset.name}: ${text}`;
    if (!checked || disabled) return { lines: [line(`Left out: ${dataset.because ?? "not ticked"}.`)] };
    const response = await post(value, dataset, { ...bodyOf(form), version: dataset.version });
    const answer = await response.json();
    if (!response.ok) return { lines: [line(`Not done: ${answer.detail}.`)], refusal: line(answer.detail) };
    const isDone = !waits(answer);
    return { lines: [...(isDone ? [] : [answer.message]), ...warningsOf(answer)].map(line), isRecorded: true, isDone };
  });
  const results = await Promise.all(sent);
  if (!results.some((result) => result.isRecorded)) {
    const detail = results.flatMap((result) => result.refusal ?? []).join("; ") || "nothing is ticked";
    return Response.json({ detail }, { status: 409 });
  }
  const done = results.filter((result) => result.isDone).length;
  const message = ["No release starts yet.", "Done; 1 release starts."][done] ?? `Done; ${done} releases start.`;
  return Response.json({ message, lines: results.flatMap((result) => result.lines) });
}

/** @param {HTMLFormElement} form */
export async function send(form) {
  const dialog = form.closest("dialog");
  if (isSending || dialog?.querySelector("footer button:disabled")) return;
  setSending(true);
  try {
    const boxes = [...form.querySelectorAll("input")].filter((box) => box.name === "each.promotion");
    const { post: path = "", then } = form.dataset;
    const response = await (boxes.length > 0 ? postEach(form, boxes) : post(path, dialog?.dataset ?? {}, bodyOf(form)));
    const [answer, title] = [await response.json(), dialog?.querySelector("h2")?.textContent ?? ""];
    if (then !== undefined && (response.ok || !dialog)) {
      const page = dialog && then.endsWith("/") ? then + encodeURIComponent(answer.object.metadata.name) : then;
      if (dialog) keep(title, { ...answer, object: undefined });
      // Back then returns to the page, and not to its dialog.
      location[dialog && leave(dialog) ? "replace" : "assign"](answer.location ?? page);
      return;
    }
    if (dialog && response.ok) {
      dismiss(dialog);
      announce(title, answer);
    } else if (dialog?.isConnected) {
      const why = escaped(`Not done: ${answer.detail}`);
      if (response.status === 412) freeze(dialog, why);
      else objection(why);
    }
  } catch {
    if (dialog?.isConnected) objection("The server did not answer, so the action may or may not have been done.");
  }
  setSending(false);
  refresh();
}
