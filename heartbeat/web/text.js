// Sizes, durations and times, in the units that the command prints.

/** @param {number} value */
const short = (value) => Number(value.toFixed(Math.abs(value) < 10 ? 1 : 0));

/** @param {number} bytes */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return `${short(bytes / 1024 ** power)} ${units[power]}`;
}

/** The value of a size field, in the largest unit that is exact. @param {number} bytes */
export function sizeValue(bytes) {
  const power = [4, 3, 2].find((power) => bytes % 1024 ** power === 0) ?? 1;
  return `${bytes / 1024 ** power}${"KMGT"[power - 1]}`;
}

/** @param {number} count */
export const mib = (count) => (count ? size(count * 1024 ** 2) : "0");

/** @param {number} seconds */
export function duration(seconds) {
  const length = Math.abs(seconds);
  if (length < 120) return `${short(seconds)} s`;
  if (length < 7200) return `${short(seconds / 60)} min`;
  if (length < 172800) return `${short(seconds / 3600)} h`;
  return `${short(seconds / 86400)} days`;
}

/** The browser's time with its offset, so that vmha reads it back. @param {number} at_s */
export function moment(at_s) {
  const offset = -new Date(at_s * 1000).getTimezoneOffset();
  const local = new Date((at_s + offset * 60) * 1000).toISOString();
  const zone = new Date(Math.abs(offset) * 60_000).toISOString().slice(11, 16);
  return `${local.slice(0, 10)} ${local.slice(11, 19)}${offset < 0 ? "-" : "+"}${zone}`;
}

/** @param {number} count @param {string} noun */
export const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
