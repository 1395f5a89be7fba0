// Types for the checks only; they are not installed.

// Cockpit, as far as the page uses it.
type SpawnError = { problem?: string | null; message?: string };
interface Spawned {
  stream(onChunk: (chunk: any) => void): void;
  input(data?: string | Uint8Array | null, isMoreComing?: boolean): void;
  close(problem?: string): void;
  then(onExit: () => void, onFailure: (error: SpawnError) => void): void;
}
declare const cockpit: Cockpit;
interface Cockpit {
  spawn(words: string[], options: object): Spawned;
  addEventListener(name: string, listener: () => void): void;
  hidden: boolean;
  location: { path: string[] };
  manifests?: Record<string, { menu?: object | null }>;
  transport: { csrf_token: string; uri(path: string): string };
}

// noVNC
interface Rfb {
  disconnect(): void;
  focus(): void;
  sendCtrlAltDel(): void;
  sendKey(keysym: number, code: string | null, isDown?: boolean): void;
}

// dom.js
type Props = Record<string, any>;
type Description = { tag: string; props: Props; children: View[] };
type View = Description | string | number | false | null | undefined | View[];
type Typed = { target: HTMLInputElement };
type Absent = false | null | undefined | "";
type Rendered = { node: ChildNode; props: Props; unmount?: () => void };

// Runs of vmha
interface VmhaEvent {
  event: "plan" | "refusal" | "progress" | "result";
  code: string;
  text: string;
  facts: Record<string, any>;
  at_s: number;
}
type Result = { code: string; text: string; answer: any };
type Progress = { events: VmhaEvent[]; working: string; result: Result | null };
type Rehearsal = Progress & { basis: string; at_ms: number };
interface Query {
  result: Result | null;
  notices: string[];
  revision: number;
  working: string;
  isBusy: boolean;
  /** The result is out of date, and a new one is being read. */
  isOld: boolean;
  at_s: number;
  timer: number;
}

// Widgets
interface Meter {
  label: string;
  value: number | null | undefined;
  max: number | null | undefined;
  /** Instead of the percentage. */
  text?: string;
  tone?: string | Absent;
  /** For a cell: the label is not shown. */
  compact?: boolean;
}
type MenuAction = Pick<Operation, "verb" | "title" | "why" | "isDanger"> & {
  act(): void;
};
type MenuEntry = Operation | MenuAction | "-" | Absent;
type MenuEntries = MenuEntry[] | (() => MenuEntry[]);
interface Column<Row> {
  label: string;
  /** What is sorted, searched and, without `cell`, shown. */
  value?: (row: Row) => string | number | null | undefined;
  cell?: (row: Row) => View;
  /** The first click puts the largest first. */
  descending?: boolean;
  phone?: "labelled" | "bare" | "hidden";
  /** It is left out in a narrow window. */
  minor?: boolean;
}
interface List<Row> {
  id: string;
  rows: Row[];
  key: (row: Row) => string;
  columns: (Column<Row> | Absent)[];
  empty: View;
  /** The label of the column that is sorted at first; "" keeps the order of `rows`. */
  sort?: string;
  descending?: boolean;
  /** More text in which a search looks. */
  search?: (row: Row) => string;
  filters?: {
    label: string;
    all: string;
    of: (row: Row) => string | string[] | Absent;
  }[];
  /** The buttons for the selected rows. */
  selected?: (rows: Row[]) => View;
}
interface ListState {
  search: string;
  filters: Map<string, string>;
  sort: string;
  descending: boolean;
  selection: Set<string>;
  count: number;
}

// Operations
type Values = Record<string, string>;
type SetValues = (changes: Values) => void;
type Form = { entered: Values; units: Map<string, string> };
type Control = (field: Field, props: Props, set: SetValues, form: Form) => View;
type Choice = {
  value: string;
  label: string;
  hint?: string | Absent;
  why?: string | Absent;
};
type FieldKind =
  | "text"
  | "time"
  | "number"
  | "size"
  | "choice"
  | "cards"
  | "radio"
  | "checkbox"
  | "lines";
interface Field {
  name: string;
  label: string;
  kind?: FieldKind;
  hint?: View;
  value?: string;
  /** An array is value, label and hint. */
  choices?: (string[] | Choice)[];
  suggestions?: string[];
  /** A control of its own. The label belongs to the id `field-NAME`. */
  view?: (values: Values, set: SetValues) => View;
  /** While this is false, the field is hidden and its value is empty. */
  when?: (values: Values) => unknown;
  /** Why the form cannot be sent. */
  problem?: string | Absent;
  section?: string;
  /** Its section is closed at first. */
  folded?: boolean;
  wide?: boolean;
  unit?: string;
  rows?: number;
  required?: boolean;
  disabled?: boolean;
  placeholder?: string;
  pattern?: string;
  inputmode?: string;
  min?: number;
  max?: number;
  step?: number | "any";
}
interface Operation {
  verb: string;
  title: string;
  /** Why it is not possible now. */
  why?: string | Absent;
  /** What to show until the present values are read; nothing once they are. */
  ready?: () => View;
  intro?: View;
  fields?: (Field | Absent)[] | ((values: Values) => (Field | Absent)[]);
  words(values: Values): string[];
  /** Whether the form has only the present values; it cannot be sent then. */
  isUnchanged?: (values: Values) => boolean;
  /** Asked just before the start: why it could overwrite an unseen value, or "". */
  conflict?: () => Promise<string>;
  /** The text of the button that consents, if it is not the verb. */
  consent?: string;
  isDanger?: boolean;
  /** It gets --yes only for a question that was shown, and its form ages with its plan. */
  isGrave?: boolean;
  worksWithoutCluster?: boolean;
  /** What to offer after its success. */
  next?: (values: Values, answer: any) => View;
  /** It has no --yes, or one that means more than consent. */
  asksNothing?: boolean;
  /** What to say of one that has no dry run, because its plan was agreed before. */
  unplanned?: string;
}
interface Dialog {
  operation: Operation;
  step: "unready" | "form" | "plan" | "task";
  form: Form;
  values: Values;
  words: string[];
  /** The refusals that were shown, by the flag that overrides them. */
  risks: Map<string, Set<string>>;
  accepted: Set<string>;
  plan: Rehearsal | null;
  task: string;
  remark: string;
}

// vmha watch
interface Cluster {
  cluster: string;
  node: string;
  revision: string;
  configuration: string;
  verdict: "healthy" | "problems" | "unknown";
  sentence: string;
  problems: { text: string; remedy: string }[];
  warnings: Cluster["problems"];
  replicas?: Replica[];
  services?: {
    guest: string;
    answers: string;
    state: string;
    since_s: number | null;
    why: string;
  }[];
  mirrors?: Mirror[];
  nodes: ClusterNode[];
  guests: Guest[];
  losses: Record<string, Loss> | null;
  failover: { at_s: number; sentence: string } | null;
  fencing: { name: string; targets: string[]; is_well: boolean; answer: string }[];
  unfenced: string[];
  remote_hosts?: Record<string, string | null>;
  proofs: Record<string, { holds: boolean; at_s: number | null; text: string }>;
  maintenance: Maintenance[];
  addresses: Record<string, string[]>;
}
interface ClusterNode {
  name: string;
  state: string;
  guests: number;
  cpu_used: number;
  cpu: number | null;
  memory_used_mib: number;
  memory_mib: number | null;
  health: { word: string; reasons: string[]; unknown: string[]; stays: string };
}
interface Guest {
  name: string;
  state: string;
  activity?: string | null;
  node: string | null;
  why: string;
}
type Maintenance = { node: string; phase: string; command: string; problem: string };
interface Loss {
  holds: boolean;
  sentence: string;
  notes: string[];
  arrivals: Record<string, string>;
  down: string[];
  outage_s: Record<string, number>;
  added: Record<string, { cpu: number; memory_mib: number }>;
}

// The answers of other commands
interface ListedGuest {
  name: string;
  title: string | null;
  description: string | null;
  cpu: number | null;
  memory_mib: number | null;
  addresses: string[] | null;
  has_screen: boolean | null;
  backup: string;
  backup_at_s: number | null;
  problem: string;
}
type GuestRow = { guest: Guest; listed?: ListedGuest; load?: Load };
interface Mirror {
  guest: string;
  protected: boolean;
  label: string;
}
interface Replica {
  guest: string;
  site: string;
  state: string;
  lag_s: number | null;
  labels: { place: string; behind: string; drilled: string };
}

interface Backup {
  name: string;
  at_s: number;
  parent: string;
  left_out: string;
  size_bytes: number;
  offsite_s: number;
  flaw: string;
}
type Snapshot = { name: string; made_s: number; ends_s: number; missing: string[] };
type Times = "period_s" | "unplanned_s" | "planned_s" | "unknown_s" | "left_s";
interface Availability {
  days: number;
  target: number;
  is_stale: boolean;
  guests: ({ verdict: string } & Record<Times, number>)[];
}
type Stage = { at_s: number; text: string; source: string; error_s: number };
interface Incident {
  at_s: number;
  kind: string;
  sentence: string;
  cause: string;
  is_over: boolean;
  stages: Stage[];
  outages: { planned: boolean }[];
}
interface IncidentList {
  operations?: { at_s: number; sentence: string }[];
  incidents: Incident[];
  unasked: Record<string, string>;
  unread: Record<string, string>;
}
interface Drill {
  began_s: number;
  fault: string;
  subject: string;
  result: string;
  differences: { subject: string; text: string }[];
}
interface Task {
  id: string;
  command: string[];
  state: string;
  started_s: number;
  ended_s: number | null;
  user?: string;
}
