// Types for the checks only; they are not installed.

// Cockpit, as far as the page uses it.
type SpawnError = { problem?: string | null; message?: string };
declare const cockpit: {
  spawn(
    words: string[],
    options: object,
  ): {
    stream(onChunk: (chunk: string) => void): void;
    then(onExit: () => void, onFailure: (error: SpawnError) => void): void;
  };
  addEventListener(name: string, listener: () => void): void;
  hidden: boolean;
  location: { path: string[] };
  manifests?: Record<string, { menu?: object | null }>;
  transport: { csrf_token: string; uri(path: string): string };
};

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
  isBusy: boolean;
  at_ms: number;
}

// Operations
interface Field {
  name: string;
  label: string;
  hint?: string;
  value?: string;
  required?: boolean;
  /** Pairs of value and text. */
  choices?: string[][];
  when?: (values: Record<string, string>) => boolean;
}
interface Operation {
  verb: string;
  title: string;
  fields?: Field[];
  words(values: Record<string, string>): string[];
  /** It has no --yes, or one that means more than consent. */
  asksNothing?: boolean;
  /** What to say of one that has no dry run, because its plan was agreed before. */
  unplanned?: string;
}
interface Dialog {
  operation: Operation;
  step: "form" | "plan" | "task";
  values: Record<string, string>;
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
  mirrors?: { guest: string; protected: boolean; label: string }[];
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
type Guest = {
  name: string;
  state: string;
  activity?: string | null;
  node: string | null;
  why: string;
};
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
interface CheckReport {
  checks: number;
  findings: { severity: string; subject: string; text: string; remedy: string }[];
  unknown: { check: string; subject: string; reason: string }[];
  unasked: Record<string, string>;
}
