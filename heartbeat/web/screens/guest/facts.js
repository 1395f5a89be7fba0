// Values with the operation that changes each.

import { offer } from "../../dialog.js";
import { h } from "../../dom.js";

/** A row without value and operation is left out.
 * @param {[label: string, value: View, edit?: Operation | Absent][]} rows */
export const facts = (rows) =>
  h(
    "dl.guest-facts",
    null,
    rows
      .filter(([, value, edit]) => value || edit)
      .map(([label, value, edit]) =>
        h(
          "div",
          { key: label },
          h("dt", null, label),
          h(
            "dd",
            null,
            h("div", null, value || h("span.note", null, "None")),
            edit && offer(edit, { class: "quiet" }),
          ),
        ),
      ),
  );
