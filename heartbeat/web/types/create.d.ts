// vmha image list
type ImageKind = "iso" | "image" | "foreign" | "part";
interface ListedImage {
  name: string;
  path: string;
  kind: ImageKind;
  storage: string;
  size_bytes: number;
  modified_s: number;
  nodes: string[] | null;
  guests: string[];
  is_added: boolean;
}
interface ImageFolder {
  name: string;
  library: string;
  is_shared: boolean;
  room_bytes: number | null;
  problem: string;
}
interface ImageList {
  images: ListedImage[];
  folders: ImageFolder[];
  unknown: string[];
  unread: string[];
}

// vmha choices
interface StorageChoice {
  name: string;
  kind: string;
  is_default: boolean;
  size_bytes: number | null;
  free_bytes: number | null;
  problem: string;
}
interface NewGuestChoices {
  storages: StorageChoice[];
  classes: string[] | null;
  host_groups: Record<string, string[]>;
}

// vmha storage
interface StorageSpace {
  kind: string;
  name: string;
  used_bytes: number;
  free_bytes: number;
  is_shared: boolean;
  guests: string[];
  full_in_s: number | null;
  stage: string;
  storages: string[];
  nodes: string[];
}
interface StorageList {
  storage: StorageSpace[];
  unknown: Record<string, string[]>;
  missing: string[];
  named: { name: string; is_default: boolean }[];
  unmeasured: string[];
}

// vmha networks
interface NetworkCard {
  guest: string;
  mac: string;
  model: string;
  vlan: number | null;
  is_connected: boolean;
}
interface ListedNetwork {
  name: string;
  kind: string;
  nodes: Record<string, Record<string, string>>;
  missing: string[];
  is_offered: boolean;
  is_default: boolean;
  is_internal: boolean;
  takes_vlan: boolean;
  cards: NetworkCard[];
}
interface NetworkList {
  networks: ListedNetwork[];
  unknown: Record<string, string>;
  unread: string[];
}

// upload.js
interface Transfer {
  name: string;
  /** The form that has begun it. */
  owner: string;
  working: string;
  done_bytes: number;
  size_bytes: number | null;
  notices: string[];
  command: Spawned | null;
  result: Result | null;
}
