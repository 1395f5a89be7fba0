"""Limits of a guest's processors, disks and network cards in its XML. Pure.

Limits are numbers with libvirt's names, by the place for which they hold: "cpu",
"disk vda", "card 52:54:00:12:34:56". A place without any limit is there as well. Source
of the format: libvirt's domain XML, "CPU Tuning", "Hard drives" (``iotune``), "Quality
of service" (``bandwidth``).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from lxml import etree

from vmha.agents.domainxml.document import text_of
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests.resize import layout
from vmha.heartbeat.render.model import Limits as Wanted

Limits = Mapping[str, Mapping[str, int]]

CPU, DISK, CARD = "cpu", "disk", "card"
SHARES, QUOTA = "shares", "quota"
PERIOD_US = 100_000
"""The time in which a virtual processor may use its quota; libvirt's default."""
ENDLESS_US = 10**12  # libvirt says 17592186044415 for no limit
KBYTE_S = 125  # in one Mbit/s, as libvirt counts a bandwidth
MIB = 1024 * 1024
_WAYS = ("inbound", "outbound")


def read(root: etree._Element) -> dict[str, dict[str, int]]:
    """Return the limits in a definition, or of a running guest."""
    found = {CPU: _of_cpu(root)}
    for place, element in _places(root).items():
        is_disk = place.startswith(DISK)
        found[place] = _of_disk(element) if is_disk else _of_card(element)
    return found


def wanted(by_class: Wanted, now: Limits) -> dict[str, dict[str, int]]:
    """Return the limits that a class gives to each place of a guest, and no others."""
    rate = by_class.network_mbit_s * KBYTE_S
    values = {
        CPU: {SHARES: by_class.cpu_weight, QUOTA: quota_us(by_class.cpu_percent)},
        DISK: {
            "total_bytes_sec": by_class.disk_mib_s * MIB,
            "total_iops_sec": by_class.disk_iops,
        },
        CARD: {f"{way}.average": rate for way in _WAYS},
    }
    return {place: set_only(values[place.partition(" ")[0]]) for place in now}


def quota_us(percent: int) -> int:
    """Return the share of a processor in microseconds of each period."""
    return percent * PERIOD_US // 100


def set_only(values: Mapping[str, int]) -> dict[str, int]:
    """Return the values that limit something."""
    return {name: value for name, value in values.items() if value > 0}


def effective(limits: Limits) -> dict[str, dict[str, int]]:
    """Return the places that have a limit."""
    return {place: dict(values) for place, values in limits.items() if values}


def are_between(now: Limits, before: Limits, after: Limits) -> bool:
    """Return whether each place has the limits before a step, or those after it."""
    places = {*now, *before, *after}
    return all(now.get(p, {}) in (before.get(p, {}), after.get(p, {})) for p in places)


def differing(one: Limits, other: Limits) -> set[str]:
    """Return the places that have different limits."""
    return {p for p in {*one, *other} if one.get(p, {}) != other.get(p, {})}


def put(root: etree._Element, limits: Limits) -> None:
    """Give a definition these limits; what has them already stays untouched."""
    now = read(root)
    places = _places(root)
    for place, values in limits.items():
        if place not in now or now[place] == values:
            continue
        if place == CPU:
            _put_cpu(root, values)
        elif place.startswith(DISK):
            _put_disk(places[place], values)
        else:
            _put_card(places[place], values)


def _places(root: etree._Element) -> dict[str, etree._Element]:
    """Return the disks and cards that can have limits."""
    found = {}
    definition = Definition(root)
    for disk in definition.disks:
        if disk.has_source and disk.target and not disk.is_medium:
            found[f"{DISK} {disk.target}"] = disk.element
    for number, card in enumerate(definition.interfaces):
        found[f"{CARD} {card.mac or number}"] = card.element
    return found


def _of_cpu(root: etree._Element) -> dict[str, int]:
    shares, quota, period = (
        _number(text_of(root.find(f"cputune/{tag}")))
        for tag in (SHARES, QUOTA, "period")
    )
    return scheduled(shares, quota, period)


def scheduled(shares: int, quota_us: int, period_us: int) -> dict[str, int]:
    """Return the limits of processors from those of a control group."""
    return set_only({SHARES: shares, QUOTA: _normal(quota_us, period_us)})


def _normal(quota_us: int, period_us: int) -> int:
    """Return a quota for the usual period; 0 for none."""
    if not 0 < quota_us < ENDLESS_US:
        return 0
    return quota_us * PERIOD_US // (period_us or PERIOD_US)


def _of_disk(disk: etree._Element) -> dict[str, int]:
    children = disk.iterfind("iotune/*")
    return set_only({str(one.tag): _number(text_of(one)) for one in children})


def _of_card(card: etree._Element) -> dict[str, int]:
    found = {
        f"{way}.{name}": _number(one.get(name))
        for way in _WAYS
        for one in card.iterfind(f"bandwidth/{way}")
        for name in map(str, one.attrib)
    }
    return set_only(found)


def _number(text: str | None) -> int:
    plain = (text or "").strip()
    return int(plain) if plain.isdecimal() else 0


def _put_cpu(root: etree._Element, values: Mapping[str, int]) -> None:
    written = dict(values)
    if QUOTA in written:
        written["period"] = PERIOD_US
    _put_children(root, "cputune", (SHARES, QUOTA, "period"), written)


def _put_disk(disk: etree._Element, values: Mapping[str, int]) -> None:
    _put_children(disk, "iotune", tuple(_of_disk(disk)), values)


def _put_children(
    parent: etree._Element, tag: str, old: tuple[str, ...], new: Mapping[str, int]
) -> None:
    """Replace the children of an element that have a number; it goes with the last."""
    element = parent.find(tag)
    if element is None:
        element = etree.Element(tag)
        layout.append(parent, element)
    for name in old:
        for one in element.findall(name):
            layout.remove(one)
    for name, value in new.items():
        made = etree.Element(name)
        made.text = str(value)
        layout.append(element, made)
    if not len(element):
        layout.remove(element)


def _put_card(card: etree._Element, values: Mapping[str, int]) -> None:
    for one in card.findall("bandwidth"):
        layout.remove(one)
    if values:
        made = etree.Element("bandwidth")
        for way, attributes in _by_way(values):
            etree.SubElement(made, way, attributes)
        layout.append(card, made)


def _by_way(values: Mapping[str, int]) -> Iterator[tuple[str, dict[str, str]]]:
    for way in _WAYS:
        found = {
            name.partition(".")[2]: str(value)
            for name, value in values.items()
            if name.startswith(f"{way}.")
        }
        if found:
            yield way, found
