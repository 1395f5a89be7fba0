"""The fork server: runs actions of ``VirtualMachine`` without loading the agent again.

Started by the listener, with which it ends; actions under way continue. It has one
thread, and no connection to libvirt. For each request (``vm.delegation``) it forks a
supervisor with a process group of its own, and that forks the agent.
"""

from __future__ import annotations

import fcntl
import gc
import importlib
import os
import select
import signal
import socket
import sys
import time
from contextlib import suppress
from typing import NoReturn

from vmha.agents.vm import delegation, main

LOADED = (
    *(
        "json",
        "subprocess",
        "vmha.agents.protocol.events",
    ),
    *(f"vmha.agents.cib.{name}" for name in ("excerpt", "host_groups", "stopped")),
    *(f"vmha.agents.domainxml.{name}" for name in ("devices", "document", "identity")),
    *(
        f"vmha.agents.vm.{name}"
        for name in ("firmware", "start", "stop", "utilization")
    ),
    *(f"vmha.agents.vm.migration.{name}" for name in ("migrate_from", "migrate_to")),
)
MOST_REQUEST = 1 << 17  # bytes; with more, the agent runs the action itself
REQUEST_S = 5.0
LOADS_S = 1.0  # a file that is younger may have been replaced while it was loaded
BACKLOG = 128
F_SETSIG = 10  # fcntl(2); not in every Python's fcntl


def serve(path: str = delegation.SOCKET) -> None:
    """Serve requests until standard input ends.

    After an upgrade it starts itself again, so an action never runs replaced code.
    """
    began_ns = time.time_ns() - int(LOADS_S * 1e9)
    for name in LOADED:
        importlib.import_module(name)
    modules = list(sys.modules.values())
    files = [file for one in modules if (file := getattr(one, "__file__", ""))]
    loaded = _versions(files)
    is_mixed = not loaded or max(changed for _, changed in loaded) > began_ns
    gc.freeze()  # else the first collection in each fork copies all pages
    signal.signal(signal.SIGCHLD, _reap)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as end:
        if os.path.lexists(path):
            os.unlink(path)
        end.bind(path)
        end.listen(BACKLOG)
        while 0 not in select.select([0, end.fileno()], [], [])[0]:
            with end.accept()[0] as caller:
                if is_mixed or _versions(files) != loaded:
                    os.execv(sys.argv[0], sys.argv)  # noqa: S606 - ourselves
                if not os.fork():
                    end.close()
                    _supervise(caller)


def _reap(*_: object) -> None:
    """Collect ended supervisors; SIG_IGN would hide their processor time."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            continue


def _versions(files: list[str]) -> list[tuple[int, int]]:
    """Return what changes if a package replaces these files; nothing if one is gone."""
    try:
        return [(one.st_ino, one.st_ctime_ns) for one in map(os.stat, files)]
    except OSError:
        return []


def _supervise(caller: socket.socket) -> NoReturn:
    """Run the caller's action in a child, and send its exit code when it has ended."""
    try:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.setsid()
        caller.settimeout(REQUEST_S)
        request = caller.recv(MOST_REQUEST)
        source, action, *pairs = request.split(b"\0")
        if len(request) >= MOST_REQUEST or os.fsdecode(source) != delegation.__file__:
            os._exit(0)
        caller.send(delegation.READY)
        caller.settimeout(None)  # after GO the caller relies on us, however late
        word, given, _, _ = socket.recv_fds(caller, len(delegation.GO), 4)
        if word != delegation.GO:
            os._exit(0)
        *streams, lifeline = given
        _die_with(lifeline)
        if select.select([lifeline], [], [], 0)[0]:  # the caller has died since
            os._exit(0)
        try:
            agent = os.fork()
        except OSError:
            caller.send(delegation.NOT_BEGUN)
            raise
        if not agent:
            caller.close()
            os.set_inheritable(lifeline, False)
            _act(os.fsdecode(action), pairs, streams)
        code = os.waitstatus_to_exitcode(os.waitpid(agent, 0)[1])
        if code >= 0:
            caller.send(b"%d" % code)
    finally:
        os._exit(0)


def _die_with(lifeline: int) -> None:
    """Have the kernel kill this process group when the pipe's writer closes it.

    That happens during the writer's exit, so before Pacemaker sees that it has ended.
    """
    fcntl.fcntl(lifeline, fcntl.F_SETOWN, -os.getpid())
    fcntl.fcntl(lifeline, F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)


def _act(action: str, pairs: list[bytes], streams: list[int]) -> None:
    """Become the caller's agent; that ends the process with its exit code."""
    try:
        for number, stream in enumerate(streams):
            os.dup2(stream, number)
            os.close(stream)
        os.environb.clear()
        os.environb.update(pair.partition(b"=")[::2] for pair in pairs)
        sys.argv[1:] = [action]
        main.main()
    finally:
        os._exit(1)  # never 0: a stop must not seem to have succeeded
