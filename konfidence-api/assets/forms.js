// Sends a form to the API, and reports the result.

import { dismiss, freeze, isSending, objection, setSending } from "./dialogs.js";
import { element, part } from "./dom.js";
import { refresh } from "./live.js";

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
async function post(form, path = form.dataset.post ?? "", etag = form.closest("dialog")?.dataset.etag, body = bodyOf(form)) {
  // The token is asked for now: it is in no page, and another tab may have begun a new session.
  const me = await fetch("/konfidence/v1/me");
  if (!me.ok) return me;
  const headers = new Headers({ "Content-Type": "application/json", "X-CSRF-Token": (await me.json()).csrf ?? "" });
  if (etag) headers.set("If-Match", `"${etag}"`);
  return fetch(path, { method: "POST", headers, body: JSON.stringify(body) });
}

/**
 * Sends the form to the path of each box that is ticked. One that is refused does not hold up the others.
 * @param {HTMLFormElement} form
 * @param {HTMLInputElement[]} boxes
 */
async function postEach(form, boxes) {
  const ticked = boxes.filter((box) => box.checked);
  const sent = ticked.map(async (box) => {
    const response = await post(form, box.value, box.dataset.etag, { ...bodyOf(form), version: box.dataset.version });
    box.checked = !response.ok;
    return response.ok ? [] : [`${box.parentElement?.textContent}: ${(await response.json()).detail}`];
  });
  const refusals = (await Promise.all(sent)).flat();
  form.dataset.done = `${ticked.length - refusals.length} of ${boxes.length} approved.`;
  const detail = ticked.length === 0 ? "nothing is ticked" : `${refusals.join("; ")}. ${form.dataset.done}`;
  return Response.json({ detail }, { status: ticked.length > 0 && refusals.length === 0 ? 200 : 409 });
}

/** @param {HTMLFormElement} form */
export async function send(form) {
  const dialog = form.closest("dialog");
  if (isSending || dialog?.querySelector("footer button:disabled")) return;
  setSending(true);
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
      announce(form.dataset, answer.warnings ?? []);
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

/**
 * As on the pages, characters that are invisible or change the direction of text are shown as escapes.
 * @param {string} text
 */
function escaped(text) {
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (it) => `\\u{${it.codePointAt(0)?.toString(16)}}`);
}

/**
 * @param {DOMStringMap} form What is `done`, and the address of the step that is still needed.
 * @param {string[]} warnings
 */
function announce({ done = "", next }, warnings) {
  const message = element("p", "", [done, ...warnings.map((warning) => escaped(`Warning: ${warning}.`))].join(" "));
  if (next) message.append(" ", Object.assign(element("a", "", "Review…"), { href: next }));
  part("toast").replaceChildren(message);
  setTimeout(() => message.remove(), next || warnings.length > 0 ? 30000 : 5000);
}
