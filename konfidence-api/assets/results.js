// Shows the result of an action, in the server's words.

import { element, part } from "./dom.js";

/** Milliseconds for which a result is shown if it leaves nothing to do or to know. */
const GLANCE = 5000;

/**
 * @typedef {object} Result
 * @property {string} message
 * @property {{topic: string, text: string}[]} [effects]
 * @property {string[]} [warnings]
 * @property {string} [next] The page of the approval that is still needed.
 * @property {string[]} [lines] Of several actions, those that are not simply done.
 */

/**
 * As on the pages, characters that are invisible or change the direction of text are shown as escapes.
 * @param {string} text
 */
export function escaped(text) {
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (it) => `\\u{${it.codePointAt(0)?.toString(16)}}`);
}

/** @param {Result} result */
export function waits({ effects = [] }) {
  return effects.some((effect) => effect.topic === "wait");
}

/** @param {Result} result */
export function warningsOf({ effects = [], warnings = [] }) {
  const foreseen = effects.filter((effect) => effect.topic === "warning").map((effect) => effect.text);
  return [...new Set([...warnings, ...foreseen])].map((warning) => `Warning: ${warning}.`);
}

/**
 * @param {string} title
 * @param {Result} result
 */
export function announce(title, result) {
  const { message, next, lines = warningsOf(result) } = result;
  const box = element("div", "", "");
  box.append(element("p", "subject", title), ...[message, ...lines].map((line) => element("p", "", escaped(line))));
  if (next) box.append(Object.assign(element("a", "button", "Review…"), { href: next }));
  if (waits(result) || lines.length > 0) {
    box.appendChild(element("button", "button", "Close")).addEventListener("click", () => box.remove());
  } else {
    setTimeout(() => box.remove(), GLANCE);
  }
  part("toast").replaceChildren(box);
}

/**
 * Keeps a result for the next page of this tab.
 * @param {string} title
 * @param {Result} result
 */
export function keep(title, result) {
  sessionStorage.setItem("result", JSON.stringify({ title, result }));
}

export function announceKept() {
  const kept = JSON.parse(sessionStorage.getItem("result") ?? "null");
  sessionStorage.removeItem("result");
  if (kept) announce(kept.title, kept.result);
}
