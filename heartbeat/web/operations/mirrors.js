// The repairs of mirrors. The page never chooses between two copies.

/** @param {string[]} guests none for all @returns {Operation} */
export const verify = (guests) => ({
  verb: "Verify",
  title: guests.length
    ? `Verify the mirror of ${guests.join(", ")}`
    : "Verify all mirrors",
  asksNothing: true,
  words: () => ["mirror", "verify", ...guests],
});

/** It does not queue: after a wait, --yes would agree to a loss that nobody has seen.
 * @param {string} guest @param {RepairChoice} choice @returns {Operation} */
export const keep = (guest, { node, text }) => ({
  verb: `Keep the copy on ${node}`,
  title: `Keep the copy on ${node} for ${guest}`,
  isDanger: true,
  isGrave: true,
  intro: text,
  fields: ({ kept }) => [
    {
      name: "kept",
      label: "Type the name of the node whose copy you keep",
      hint: "This cannot be undone.",
      wide: true,
      required: true,
      problem: kept && kept !== node && `This keeps the copy on ${node}.`,
    },
  ],
  words: () => ["mirror", "keep", guest, node, "--no-queue"],
});

/** @param {string} node @returns {Operation} */
export const rebuild = (node) => ({
  verb: `Rebuild ${node}`,
  title: `Rebuild ${node} from the other node`,
  isGrave: true,
  words: () => ["mirror", "rebuild", node, "--no-queue"],
});
