// Shows times in the browser's zone, and counts by the server's clock.

import { part } from "./dom.js";

/** The server's clock as it was last seen. In `konfidence dev` it may run faster than ours. */
export const clock = { server: 0, seen: 0, speed: 1 };

/** @param {Document} page */
export function setClock(page) {
  const { now = "", speed = "1" } = part("app", page).dataset;
  Object.assign(clock, { server: Date.parse(now), seen: performance.now(), speed: Number(speed) });
  formatTimes(page);
}

export function serverTime() {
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
export function instant(time) {
  const now = new Date(serverTime());
  if (time.toDateString() === now.toDateString()) return FORMATS.today.format(time);
  return FORMATS[time.getFullYear() === now.getFullYear() ? "year" : "other"].format(time);
}

/** @param {Document} page */
export function formatTimes(page) {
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
