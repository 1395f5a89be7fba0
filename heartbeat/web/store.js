// What the page knows: the stream of `vmha watch`, and the answers of other commands.
// A screen asks for what it shows, so nothing is read for a screen that is not open.

import { run } from "./vmha.js";

const SILENT_MS = 12_000; // `vmha watch` gives a sign of life every 5 s
const RETRY_MS = { first: 1_000, last: 15_000 };
const PAUSE_MS = 2_000; // between two runs of one query
const SETTLED_MS = 45_000; // a started guest has an address, the ledger has the outage
const BRIDGED_MS = 4_000; // an answer is marked as old if the next one takes longer
const OLDEST_MS = 600_000;
const MOST_QUERIES = 200;

export const store = {
  /** @type {Cluster | null} */
  cluster: null,
  /** Why `cluster` may be out of date. @type {Result | null} */
  failure: null,
  /** The node's time of the last sign of life. */
  heard_s: 0,
  render: () => {},
};
let revision = 0;
/** The queries of this drawing, and of the one before. @type {Set<Query>} */
let shown = new Set();
let shownBefore = shown;
let frame = 0;
let silence = 0;
let settling = 0;

export function redraw() {
  frame ||= requestAnimationFrame(() => {
    frame = 0;
    shownBefore = shown;
    shown = new Set();
    store.render();
  });
}

/** Have the open screen read its answers again. */
export function outdate() {
  revision += 1;
  redraw();
}

/** A hidden page is not drawn, so what it has read counts as old when it returns. */
export function noteVisibility() {
  shown = new Set();
  outdate();
}

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Follow the cluster for as long as the page is open. */
export async function watch() {
  setInterval(outdate, OLDEST_MS);
  for (let wait = RETRY_MS.first; ; wait = Math.min(2 * wait, RETRY_MS.last)) {
    const before = store.heard_s;
    let isShutDown = false;
    const result = await run(["watch"], (event) => {
      isShutDown ||= Boolean(event.facts.shut_down);
      heard(event);
    });
    store.failure = isShutDown ? { ...result, code: "shut-down" } : result;
    clearTimeout(silence);
    redraw();
    const isCheap = store.failure.code === "access-denied";
    if (isCheap || store.heard_s !== before) wait = RETRY_MS.first;
    await pause(wait);
  }
}

/** @param {VmhaEvent} event */
function heard({ code, facts, at_s }) {
  if (!facts.answer && !(code === "working" && facts.unchanged)) return;
  if (facts.answer && facts.answer.revision !== store.cluster?.revision) {
    outdate();
    clearTimeout(settling);
    if (store.cluster) settling = setTimeout(outdate, SETTLED_MS);
  }
  if (store.failure) outdate();
  else if (facts.answer) redraw();
  Object.assign(store, { cluster: facts.answer ?? store.cluster, failure: null });
  store.heard_s = at_s;
  clearTimeout(silence);
  silence = setTimeout(() => {
    store.failure = { code: "silent", text: "", answer: null };
    redraw();
  }, SILENT_MS);
}

/** @type {Map<string, Query>} */
const queries = new Map();

/**
 * The last result of a command that only reads; it is run again after a change.
 * @param {...string} words
 */
export const query = (...words) => polled(Infinity, ...words);

/**
 * A query that is also repeated at intervals, while it is shown on a visible page.
 * @param {number} every_s @param {...string} words
 */
export function polled(every_s, ...words) {
  const entry = entryOf(words);
  if (store.failure || cockpit.hidden) return entry;
  shown.add(entry);
  if (entry.revision === revision) return entry;
  if (entry.result && !shownBefore.has(entry)) entry.isOld = true;
  if (!entry.isBusy) refresh(entry, words, every_s);
  return entry;
}

/**
 * A costly query whose answer never changes. A failure is tried again at the next visit.
 * @param {...string} words
 */
export function queryOnce(...words) {
  const entry = entryOf(words);
  const isReturning = !shownBefore.has(entry) && !shown.has(entry);
  if (store.failure || cockpit.hidden) return entry;
  shown.add(entry);
  if (isReturning && !entry.isBusy && !entry.result?.answer) {
    entry.result = null;
    refresh(entry, words, Infinity);
  }
  return entry;
}

/** The node's time of the oldest outdated answer in this drawing, if it has one. */
export function oldestShown() {
  const times = [...shown].filter(({ isOld }) => isOld).map(({ at_s }) => at_s);
  return times.length ? Math.min(...times) : null;
}

/** The query that was unused for the longest time makes room. @param {string[]} words */
function entryOf(words) {
  const key = JSON.stringify(words);
  const entry = queries.get(key) ?? {
    result: null,
    notices: [],
    working: "",
    revision: -1,
    isBusy: false,
    isOld: false,
    at_s: 0,
    timer: 0,
  };
  queries.delete(key);
  queries.set(key, entry);
  const [[oldest, unused]] = queries;
  const isInUse = shown.has(unused) || shownBefore.has(unused);
  if (queries.size > MOST_QUERIES && !isInUse) queries.delete(oldest);
  return entry;
}

/** @param {Query} entry @param {string[]} words @param {number} every_s */
async function refresh(entry, words, every_s) {
  Object.assign(entry, { isBusy: true, revision, working: "" });
  clearTimeout(entry.timer);
  const late = setTimeout(() => {
    entry.isOld = Boolean(entry.result);
    redraw();
  }, BRIDGED_MS);
  /** @type {string[]} */
  const notices = [];
  const result = await run(words, ({ code, text }) => {
    if (code === "notice") notices.push(text);
    if (code !== "working" || entry.result) return;
    entry.working = text;
    redraw();
  });
  clearTimeout(late);
  Object.assign(entry, { result, notices, isOld: false, at_s: store.heard_s });
  if (every_s < Infinity) entry.timer = setTimeout(expire, 1000 * every_s, entry);
  redraw();
  await pause(PAUSE_MS);
  entry.isBusy = false;
  if (entry.revision !== revision) redraw();
}

/** @param {Query} entry */
function expire(entry) {
  entry.revision = -1;
  if (shown.has(entry)) redraw();
}
