"""A recorded cluster whose guest web1 on node1 serves a real socket on loopback.

The members look in turn, on a held clock. Those in ``cut`` get timeouts instead.
"""

import copy
import socket
from types import SimpleNamespace

from lxml import etree

from lab.clusters.context import FakeContext
from lab.operations.drill import RECORDED, _state
from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import services
from vmha.heartbeat.domain.running import ActiveGuest
from vmha.heartbeat.operation.tasks import Task, TaskReport
from vmha.heartbeat.service import look as api

GUEST = "web1"


def put(owner, tag, name, value):
    """Set a pair in an element's set; None removes it."""
    if owner.find(tag) is None:
        etree.SubElement(owner, tag, id=f"{owner.get('id')}-{tag}")
    pairs = owner.find(tag)
    for old in pairs.findall(f"nvpair[@name='{name}']"):
        pairs.remove(old)
    if value is not None:
        ident = f"{pairs.get('id')}-{name}"
        etree.SubElement(pairs, "nvpair", id=ident, name=name, value=value)


def set_meta(cib, guest, name, value):
    put(cib.find(f".//primitive[@id='{guest}']"), "meta_attributes", name, value)


def set_attribute(cib, node, name, value):
    state = cib.find(f"status/node_state[@uname='{node}']")
    if state.find("transient_attributes") is None:
        etree.SubElement(state, "transient_attributes", id=f"status-{node}")
    put(state.find("transient_attributes"), "instance_attributes", name, value)


def observe(cib, guest, text, result, since_s):
    """Give a running guest a service, and its host's observation."""
    set_meta(cib, guest, services.META, text)
    run = services.runs(Configuration(cib))[guest]
    seen = services.Observation(services.digest(text), run.id, result, since_s)
    set_attribute(cib, run.node, services.ATTRIBUTE + guest, seen.text())


class Served(FakeContext):
    def __init__(self, folder, monkeypatch):
        self.cib = etree.parse(RECORDED).getroot()
        cluster = SimpleNamespace(
            read=lambda _: copy.deepcopy(self.cib), is_idle=lambda _: self.is_idle
        )
        tools = SimpleNamespace(
            set_attribute=self._write,
            remove_attribute=lambda name, limit: self._write(name, None, limit),
            attribute_of_all=lambda *_: self.operations,
            report_failure=lambda guest, node, _: self.failures.append((guest, node)),
        )
        super().__init__(cluster, SimpleNamespace(own=""), _state(), tools)
        self.members = ["node1", "node2", "node3"]
        self.is_idle = True
        self.domain = ActiveGuest(GUEST, "node1", "")
        self.cut, self.gateways, self.operations = set(), {}, {}
        self.failures, self.moves = [], []
        self.server = socket.create_server(("127.0.0.1", 0), backlog=1024)
        self.port = self.server.getsockname()[1]
        self.set(services.META, f"tcp/127.0.0.1:{self.port}")
        self._folder, self._patch = folder, monkeypatch.setattr
        self._real_connect = socket.create_connection
        self._patch(socket, "create_connection", self._connect)
        self._patch(api.network, "gateway_state", self._gateway)
        self._patch(api.running, "find", lambda *_: self.domain)
        self._patch(api.tasks, "listed", lambda: TaskReport([]))
        self._patch(api.tasks, "start", self._start)

    @property
    def service(self):
        return services.of(Configuration(self.cib))[GUEST]

    def set(self, name, value):
        set_meta(self.cib, GUEST, name, value)

    def run_for(self, seconds, step_s=30):
        for _ in range(seconds // step_s):
            self.sleep(step_s)
            for node in self.members:
                self.nodes.own = node
                self._patch(api.notes, "PATH", str(self._folder / node))
                api.look(self, Configuration(self.cluster.read(None)))

    def arrive(self, node, operation):
        """Record a start or a migrate_from there, and a stop elsewhere."""
        for action in self.cib.iterfind(f".//lrm_rsc_op[@id='{GUEST}_last_0']"):
            is_there = action.get("on_node") == node
            action.set("operation", operation if is_there else "stop")
            action.set("rc-code", "0")
            action.set("call-id", str(int(action.get("call-id")) + 100))

    def _write(self, name, value, _deadline):
        self.effect(value)
        set_attribute(self.cib, self.nodes.own, name, value)

    def _connect(self, *given):
        if self.nodes.own in self.cut:
            raise TimeoutError("timed out")
        return self._real_connect(*given)

    def _gateway(self, *_):
        return self.gateways.get(self.nodes.own, "")

    def _start(self, _nodes, _program, command, user):
        self.moves.append(command)
        return Task("node1:00000001", command, "/", self.time_s, user=user)
