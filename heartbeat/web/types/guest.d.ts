// One guest: the answers of show, backup and snapshot, and xterm.js.

interface ListedGuest {
  state: string;
  node: string | null;
  activity: string | null;
  kind: string | null;
  has_serial: boolean | null;
  unplugged: string[] | null;
  tags: string[];
  /** Why a command is ruled out now. */
  obstacles: Record<string, string | undefined>;
}
interface ShownGuest extends ListedGuest {
  hardware: GuestHardware | null;
  hardware_problem: string;
  next_start: string[] | null;
  lockstep?: { label: string };
  policy: { guest_class: string | null; priority: number; recovery: string };
  backup_settings: BackupSettings | null;
  storage: string | null;
  storage_move: { storage: string; has_switched: boolean } | null;
  entry: Record<string, unknown> | null;
  class_limits: Record<string, Record<string, number | string>>;
}
interface GuestHardware {
  machine: string;
  cpu_model: string;
  current_memory_mib: number | null;
  firmware: string;
  can_secure_boot: boolean;
  has_tpm: boolean;
  boot_order: string[];
  disks: GuestDisk[];
  interfaces: GuestInterface[];
  removed_disks: Record<string, string>;
}
interface GuestDisk {
  target: string;
  device: string;
  source: string;
  bus: string;
  format: string;
  is_read_only: boolean;
  size_bytes: number | null;
  used_bytes: number | null;
  problem: string;
}
interface GuestInterface {
  mac: string;
  model: string;
  type: string;
  source: string;
  vlans: number[];
  is_connected: boolean;
}
type KeepRule = "last" | "daily" | "weekly" | "monthly";
interface BackupSettings extends Record<`keep_${KeepRule}`, number> {
  folder: string;
  every_h: number;
  interval_h: number;
  at: string;
  rpo_h: number;
  offsite_file: string;
  compression: string;
}
interface Backup {
  kept: string;
}
type GuestSnapshot = Snapshot & {
  problem: string;
  is_copy: boolean;
  has_memory: boolean;
};
interface BackupFile {
  path: string;
  kind: string;
  size_bytes: number;
  modified_s: number;
  target: string;
}
interface BackupFolder {
  copy: string;
  entries: BackupFile[];
  filesystems: {
    name: string;
    kind: string;
    size_bytes: number;
    label: string;
    path: string;
  }[];
  unreadable: Record<string, string>;
}
type BackupPlace = { guest: string; at: string; filesystem: string; path: string };

/** What 3.8 and 5.3 have in common; `on` is of the one, `onData` of the other. */
interface Xterm {
  open(element: HTMLElement): void;
  write(text: string): void;
  focus(): void;
  dispose(): void;
  attachCustomKeyEventHandler(isForGuest: (event: KeyboardEvent) => boolean): void;
  on?(name: "data", send: (keys: string) => void): void;
  onData?(send: (keys: string) => void): void;
}

/** What each tab gets; `shown` is the answer of `reading`, once there is one. */
type GuestPage = { cluster: Cluster; guest: Guest; reading: Query; shown?: ShownGuest };
