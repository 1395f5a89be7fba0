// The page's only way to the cluster: `vmha … --json-lines` as root, without a shell.
// docs/reference/scripting.md describes the events.

// In the user's home folder, a ./vmha.yaml would be taken for the cluster file.
export const AS_ROOT = { superuser: "require", directory: "/", err: "message" };
/** @type {Record<string, string>} */
const PROBLEMS = {
  "access-denied": "This needs administrative access.",
  "not-found": "The command vmha is not installed on this node.",
};

/** Flags go before a user's command. @param {string[]} words @param {...string} flags */
export function withFlags(words, ...flags) {
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  return [...words.slice(0, end), ...flags, ...words.slice(end)];
}

/** A value is joined to its option with "=", so that no text can become an option.
 * @param {Values} values empty ones are left out */
export const options = (values) =>
  Object.entries(values)
    .filter(([, value]) => value)
    .map(([name, value]) => `--${name}=${value}`);

/** The line that does the same in a shell. @param {string[]} words */
export function commandLine(words) {
  const quoted = words.map((word) =>
    /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`,
  );
  return ["vmha", ...quoted].join(" ");
}

/**
 * Never rejects. Without vmha's own result, the code is Cockpit's problem or "lost".
 * @param {string[]} words
 * @param {(event: VmhaEvent) => void} [onEvent] gets all events but the result
 * @param {(command: Spawned) => void} [onSpawn] to send it bytes, or to end it
 * @returns {Promise<Result>}
 */
export function run(words, onEvent, onSpawn) {
  const argv = ["vmha", ...withFlags(words, "--json-lines")];
  const command = cockpit.spawn(argv, onSpawn ? { ...AS_ROOT, binary: true } : AS_ROOT);
  const decoder = onSpawn && new TextDecoder();
  onSpawn?.(command);
  /** @type {Result | undefined} */
  let result;
  let rest = "";
  command.stream((chunk) => {
    const text = decoder ? decoder.decode(chunk, { stream: true }) : chunk;
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const event of lines.map(parsed)) {
      if (event.event !== "result") onEvent?.(event);
      else result = resultOf(event);
    }
  });
  return new Promise((resolve) => {
    command.then(
      () => resolve(result ?? lost({})),
      (error) => resolve(result ?? lost(error)),
    );
  });
}

/** @param {string} line @returns {VmhaEvent} */
function parsed(line) {
  try {
    // Keys are users' names: "constructor" must not be found in every table.
    return JSON.parse(line, (_, value) =>
      value && typeof value === "object" && !Array.isArray(value)
        ? Object.setPrototypeOf(value, null)
        : value,
    );
  } catch {
    return { event: "progress", code: "notice", text: line, facts: {}, at_s: 0 };
  }
}

/** @param {VmhaEvent} event @returns {Result} */
function resultOf({ code, text, facts }) {
  /** @type {{message: string}[] | undefined} */
  const errors = facts.answer?.errors;
  if (!errors) return { code, text: text.trim(), answer: facts.answer };
  return { code, text: errors.map((error) => error.message).join("\n"), answer: null };
}

/** @param {SpawnError} error @returns {Result} */
function lost({ problem, message }) {
  const code = problem && problem in PROBLEMS ? problem : "lost";
  const reason = message ? ` (${message})` : "";
  const text = PROBLEMS[code] ?? `The command ended without a result${reason}.`;
  return { code, text, answer: null };
}

/** A WebSocket address that carries the guest's screen. @param {string} guest */
export function screenAddress(guest) {
  const spawn = ["vmha", "console", guest, "--vnc", "--stdio"];
  const query = JSON.stringify({ ...AS_ROOT, payload: "stream", binary: "raw", spawn });
  const bytes = String.fromCharCode(...new TextEncoder().encode(query));
  const channel = cockpit.transport.uri(`channel/${cockpit.transport.csrf_token}`);
  return `${channel}?${btoa(bytes)}`;
}
