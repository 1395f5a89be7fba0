"""A cluster file as people type it means what a clean one means, or says why not."""

import tracemalloc
from pathlib import Path

import jsonschema
import pytest
import yaml
from unit.heartbeat.clusterfile.test_errors import problems
from unit.heartbeat.clusterfile.texts import ADDED, BASE, NODE_ADDED, NODES

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import saved
from vmha.heartbeat.clusterfile import bounds, reading, schema

GUEST = BASE + "  d: {cpu: 1, memory_mib: 512, %s}\n"
MEMORY = BASE + "  d: {cpu: 1, memory_mib: %s}\n"
NODE = NODES + "  n2: {capacity: {cpu: 8, memory_mib: 8192}, %s}\n"
DEVICE = NODES + "  n2:\n    fencing:\n    - - agent: fence_vmha_%s\n        %s\n"


def read(text):
    return reading.parse(text, "vmha.yaml")


@pytest.mark.parametrize(
    ("form", "typed", "plain"),
    [
        *((MEMORY, size, 4096) for size in ("4G", "4GB", "4 GiB", "4096M")),
        (MEMORY, "1.5g", 1536),
        (NODES.replace("8192", "%s"), "1T", 1048576),
        (NODE % "reserve: {memory_mib: %s}", "2G", 2048),
        (NODE % "cpu_ratio: %s", ".5", 0.5),
        (BASE + "policy: {guest_overhead_mib: %s}", ".25G", 256),
        (BASE + "quorum: {tie_break_s: %s}", "30s", 30),
        (BASE.replace("demo", "demo, detection_ms: %s"), "2.3s", 2300),
        (BASE.replace("demo", "demo, token_ms: %s"), "3s", 3000),
        (BASE.replace(": 3", ": 3, limits: {disk_mib_s: %s}"), "1G", 1024),
        (GUEST % "start: {delay_s: %s}", "1m30s", 90),
        (GUEST % "backup: {folder: /b, every_h: %s}", "7d", 168),
        (GUEST % "backup: {folder: /b, rpo_h: %s}", "2 days", 48),
        ("# %s\n" + BASE, "- " * 50 + "[{" * 50, ""),
        ("%s\n" + BASE, "x-rule: {pin: [a]}", ""),
        ("x-big: &big 4G\n" + MEMORY, "*big", 4096),
    ],
)
def test_it_means_the_same_as_the_plain_form_also_to_an_editor(form, typed, plain):
    assert read(form % typed) == read(form % plain)
    jsonschema.Draft7Validator(schema.load()).validate(yaml.safe_load(form % typed))


@pytest.mark.parametrize(
    ("text", "line", "word"),
    [
        *((MEMORY % v, ADDED, v) for v in ("30s", "4K", "0G", "9999T", "1.5")),
        (GUEST % "backup: {folder: /b, every_h: 90m}", ADDED, "whole hours"),
        (BASE + "quorum: {tie_break_s: 1h}", ADDED, "1h is not"),
        (BASE + "\td: {}\n", ADDED, "tab"),
        ("```yaml\n" + BASE, 1, "Markdown"),
        (BASE + "  d:\n    cpu:\xa01\n    ha: no\n", ADDED + 2, "no-break space"),
        (MEMORY % '"512"', ADDED, "in quotes"),
        (GUEST % r'domain: "a\uFFFE"', ADDED, "control character"),
        (GUEST % "x-cpu: 1", ADDED, "unknown key"),
        (BASE + "x-a: 1\nguest: 1", ADDED + 1, "'guest'"),
        (BASE + "x-bmc: {password: hunter2}", ADDED, "secret"),
        (BASE + "  secret-db: {cpu: -1, memory_mib: 512}", ADDED, "-1"),
        (BASE + "  password: hunter2", ADDED, "mapping"),
        (BASE + "rules: [{pin: a, to: [n1]}]", ADDED, "a list"),
        (NODES + "classes: {secret: {priority: high}}", NODE_ADDED, "high"),
        *(
            (NODE % f'addresses: ["{address}"]', NODE_ADDED, address)
            for address in ("192.0.2.300", "192.0.2", "192.0.2.010", "a..b", "n2:5405")
        ),
        (BASE + "quorum: {qdevice: {host: 'fd00:::1'}}", ADDED, "fd00"),
        (BASE + "alerts: {mail: [a], mail_server: '1.2.3.456:25'}", ADDED, "456"),
        (GUEST % "hypervisor: qemu", ADDED, "URI"),
        (GUEST % "options: {stateless: true}", ADDED, "stateless"),
        (GUEST % "options: {migrate_options: --tunnelled --tls}", ADDED, "tunnel"),
        *(
            (DEVICE % (agent, entry), NODE_ADDED + 3, word)
            for agent, entry, word in (
                ("redfish", "ip: https://bmc.example", "https"),
                ("redfish", "ip: https://bmc.example:443", "https"),
                ("redfish", "ip: bmc:99999", "ipport"),
                ("redfish", "ip: admin:hunter2@bmc", "address"),
                ("redfish", "options: {systems-uri: one}", "path"),
                ("ipmi", "ip: bmc:623", "address"),
                ("ipmi", "options: {cipher: 8}", "17"),
                ("ipmi", "options: {ipaddr: bmc, login: seventeen-letters}", "16"),
                ("ipmi", "options: {ipaddr: bmc, delay: 50}", "no time"),
                ("ipmi", "options: {ipaddr: bmc, hexadecimal_kg: hunter2}", "secret"),
            )
        ),
    ],
    ids=lambda value: str(value)[-40:],
)
def test_what_cannot_work_is_refused_once_at_its_line(text, line, word):
    (problem,) = problems(text)
    assert problem.line == line
    assert word in problem.message
    assert "hunter2" not in problem.message


@pytest.mark.parametrize(
    ("agent", "entries"),
    [
        ("redfish", "ip: 'bmc.example.org.:8443', username: a"),
        ("redfish", "ip: 'fe80::1%eth0', username: 'lrm://'"),
        ("ipmi", "ip: '[fd00::1]'"),
        ("ipmi", "ip: 192.0.002.001"),
        ("ipmi", "plug: 192.0.2.1, options: {port_as_ip: true}"),
        ("ipmi", "plug: 192.0.2.1, options: {pcmk_host_argument: ip}"),
        ("ipmi", "options: {hosts: n2=192.0.2.1}"),
    ],
)
def test_a_device_that_can_work_is_accepted(agent, entries):
    text = NODE % f"fencing: [[{{agent: fence_vmha_{agent}, {entries}}}]]"
    assert read(text).warnings == ()


def test_a_device_without_an_address_gets_a_warning():
    (warning,) = read(NODE % "fencing: [[{agent: fence_vmha_ipmi}]]").warnings
    assert "ip is missing" in warning


def test_memory_that_looks_like_gib_gets_a_warning_unless_it_is_confirmed(tmp_path):
    for text in (MEMORY % 4, NODE % "reserve: {memory_mib: 4}"):
        (warning,) = read(text).warnings
        assert "write 4G" in warning
    config = tmp_path / "d.xml"
    config.write_text("<domain><memory unit='M'>4</memory></domain>")
    assert read(MEMORY % f"8, config: {config}").warnings
    assert not read(MEMORY % f"4, config: {config}").warnings
    assert not read(MEMORY % "4M").warnings


def test_deep_indentation_is_not_blamed_on_aliases():
    (problem,) = problems("".join(f"{' ' * n}a:\n" for n in range(500)))
    assert problem.line == bounds.DEEPEST + 1
    assert "alias" not in problem.message


def test_a_long_list_is_refused_before_it_is_built(monkeypatch):
    monkeypatch.setattr(bounds, "MOST_VALUES", 1000)
    text = "rules:\n" + "- a\n" * 100_000
    tracemalloc.start()
    try:
        (problem,) = problems(text)
        assert tracemalloc.get_traced_memory()[1] < 10 * len(text)
    finally:
        tracemalloc.stop()
    assert "1000 keys and values" in problem.message


@pytest.mark.parametrize(("key", "most"), bounds.MOST.items())
def test_too_large_a_cluster_gets_one_error(key, most):
    text = f"{key}:\n" + "".join(f"  a{n}:\n" for n in range(most + 1))
    assert [problem.path for problem in problems(text)] == [key]


def test_a_flood_of_errors_is_cut(monkeypatch):
    monkeypatch.setattr(schema, "MOST_ERRORS", 5)
    assert len(problems(BASE + "storage:\n" + "- 1\n" * 50)) == 6


def test_thirty_nodes_with_three_thousand_guests_are_accepted():
    nodes = "".join(f"  m{n}: {{}}\n" for n in range(29))
    entry = "{cpu: 2, memory_mib: 4G, prefer: [m1, m2], start: {order: 1}}"
    guests = "".join(f"  g{n}: {entry}\n" for n in range(3000))
    file = read(f"{NODES}{nodes}guests:\n{guests}")
    assert (len(file.nodes), len(file.guests)) == (30, 3000)


def test_a_saved_cib_with_too_many_tags_is_refused(tmp_path):
    (tmp_path / "cib.xml").write_text(f"<cib>{'<a/>' * saved.MOST_TAGS}</cib>")
    with pytest.raises(saved.Unusable, match="tags"):
        saved.text(str(tmp_path / "cib.xml"), Deadline(300))


def test_the_manual_states_the_limits():
    page = (Path(__file__).parents[4] / "docs/reference/limits.md").read_text("utf-8")
    assert f"{bounds.LARGEST_BYTES >> 20} MiB; {bounds.MOST_VALUES} keys" in page
    assert f"{bounds.DEEPEST} levels" in page
    assert "{nodes} nodes, {guests} guests".format(**bounds.MOST) in page
    assert f"{saved.LARGEST_BYTES >> 20} MiB, {saved.MOST_TAGS} XML tags" in page


def test_facts_of_many_small_values_are_refused_before_they_fill_the_memory(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(saved, "MOST_VALUES", 100)
    (tmp_path / "facts.json").write_text(f"[{'[],' * 50}0]")
    with pytest.raises(saved.Unusable, match="more than 100 values"):
        saved.text(str(tmp_path / "facts.json"), Deadline(60))
