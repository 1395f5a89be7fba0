// A guest's downtime, and what has happened to it.

import { query } from "../../store.js";
import { duration } from "../../text.js";
import { answered, badge, card, details, message } from "../../widgets.js";
import { timeline } from "../history.js";

/** @param {GuestPage} page */
export function historyTab({ guest: { name } }) {
  /** @param {Availability} answer */
  const show = ({ days, target, is_stale, guests: [account] }) => [
    is_stale &&
      message(
        "warning",
        "Recent outages may be missing: see journalctl -u vmha-ledger.",
      ),
    details([
      [`${target} % in ${days} days`, badge(account.verdict)],
      ["Unplanned", duration(account.unplanned_s)],
      ["Planned", duration(account.planned_s)],
      ["Not watched", duration(account.unknown_s)],
      ["Still allowed", duration(account.left_s)],
      ["Recorded for", duration(account.period_s)],
    ]),
  ];
  return [
    card("Downtime and SLA", null, answered(query("sla", name), show)),
    card("The last 7 days", null, answered(query("history", name), timeline)),
  ];
}
