// The answers of `vmha load`; null is unknown.

type LoadQuantity =
  | "cpus"
  | "cpu_percent"
  | "memory_bytes"
  | "memory_total_bytes"
  | "read_bytes_s"
  | "written_bytes_s"
  | "received_bytes_s"
  | "sent_bytes_s";

interface Load extends Record<LoadQuantity, number | null> {
  node: string;
  uptime_s: number | null;
}

interface LoadNow {
  guests: Record<string, Load | undefined>;
  nodes: Record<string, Load | undefined>;
  unknown: Record<string, string>;
  isRead: boolean;
}

interface LoadPast {
  name: string;
  period: "hour" | "day" | "month";
  start_s: number;
  step_s: number;
  nodes: (string | null)[];
  moves: { at_s: number; source: string; target: string }[];
  series: Record<LoadQuantity, (number | null)[]>;
  unknown: Record<string, string>;
}

interface Graph {
  title: string;
  lines: [LoadQuantity, label: string][];
  /** What there is in all; a dashed line. */
  limit?: LoadQuantity;
  /** The end of the axis for the highest value. */
  top: (highest: number) => number;
  text: (value: number) => string;
  /** Why it is empty while the others are not. */
  uncounted?: string;
}
