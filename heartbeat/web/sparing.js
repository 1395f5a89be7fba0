// A query that asks all nodes about something that changes slowly. A failover changes
// the cluster every second, and must not wait for the processors because of it.

import { query, store } from "./store.js";

const REST_S = 45;
/** @type {Map<string, Query>} */
const asked = new Map();

/** @param {string} subcommand */
export function sparingQuery(subcommand) {
  const last = asked.get(subcommand);
  if (last?.result && Math.abs(store.heard_s - last.at_s) < REST_S) return last;
  const entry = query(subcommand);
  asked.set(subcommand, entry);
  return entry;
}
