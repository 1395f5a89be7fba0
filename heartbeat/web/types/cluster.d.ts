// The answers behind the screens for the cluster as a whole.

interface Cluster {
  forecast: string;
  fenced: { node: string; at_s: number } | null;
  shutdown: { phase: string } | null;
  dc: string;
  watchdogs?: string[];
}
interface ClusterNode {
  is_maintained: boolean;
}
type Versioned = "vmha" | "pacemaker" | "libvirt" | "qemu" | "kernel" | "system";
type NodeVersions = { name: string } & Record<Versioned | "processor", string | null>;
type VersionList = { nodes: NodeVersions[]; unknown: Record<string, string> };

type Finding = Record<
  | "check"
  | "severity"
  | "subject"
  | "text"
  | "title"
  | "explanation"
  | "remedy"
  | "manual",
  string
>;
interface Examination {
  checks: number;
  findings: Finding[];
  unknown: { check: string; subject: string; reason: string }[];
  unasked: Record<string, string>;
  passed_over: { check: string; reason: string }[];
}

interface SpaceGlance {
  kind: string;
  name: string;
  storages: string[];
  nodes: string[];
  is_shared: boolean;
  used_bytes: number;
  free_bytes: number;
  full_in_s: number | null;
  stage: string;
}
interface StorageGlance {
  storage: SpaceGlance[];
  unknown: Record<string, string[]>;
  unmeasured: string[];
  missing: string[];
}

interface Mirror {
  state: string;
  sides: Record<string, string>;
}
type RepairChoice = { action: string; node: string; text: string };
interface MirrorCopies {
  guest: string;
  state: string;
  protected: boolean;
  label: string;
  text: string;
  percent: number | null;
  verified_s: number | null;
  sides: Record<string, string>;
  copies: Record<
    string,
    { problem?: string; in_use?: boolean; out_of_sync_kib?: number }
  >;
  repairs: RepairChoice[];
}

interface Replica {
  is_here: boolean;
  why: string;
  lacks: string[];
  unsent: string[];
}
type SiteStatus = { sites: string[]; replicas: Replica[]; problems: string[] };

interface Incident {
  guests?: string[];
  nodes?: string[];
}
