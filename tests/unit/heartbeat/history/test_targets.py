"""Messages arrive by mail, webhook and command, and no secret leaves its file."""

from __future__ import annotations

import json
from email import message_from_string, policy
from pathlib import Path

import pytest
from lab.controllers.redfish.authority import Authority
from unit.heartbeat.history.servers import Hook, Mailbox, serving

from vmha.agents.protocol.errors import BadOnThisNode, Refused, Unreachable
from vmha.heartbeat.history.alerts import targets
from vmha.heartbeat.history.alerts.message import Message
from vmha.heartbeat.render.model import Alerts

MESSAGE = Message("[shop] node2 failed: é\r\nBcc: x@y.example", "Act now.\n.\n", True)
SECRET = "s3cr3t"


def private(path: Path, text: str, mode: int = 0o600) -> str:
    path.write_text(text, encoding="utf-8")
    path.chmod(mode)
    return str(path)


def test_a_mail_has_the_verdict_and_no_forged_header() -> None:
    mailbox = Mailbox()
    server = f"localhost:{mailbox.server_address[1]}"
    with serving(mailbox):
        alerts = Alerts(("a@shop.example", "no@shop.example"), mail_server=server)
        answer = targets.send("mail", alerts, MESSAGE, "node1")
        assert "no@shop.example" in answer
        nobody = Alerts(("no@shop.example",), mail_server=server)
        with pytest.raises(Refused):
            targets.send("mail", nobody, MESSAGE, "node1")
    (text,) = mailbox.letters
    letter = message_from_string(text, policy=policy.default)
    assert "é" in str(letter["Subject"])
    assert letter["Bcc"] is None
    assert letter["Importance"] == "high"
    assert "Act now." in letter.get_content()


def test_a_mail_server_that_is_down_is_unreachable() -> None:
    mailbox = Mailbox()
    port = mailbox.server_address[1]
    mailbox.server_close()
    alerts = Alerts(("a@shop.example",), mail_server=f"127.0.0.1:{port}")
    with pytest.raises(Unreachable):
        targets.send("mail", alerts, MESSAGE, "node1")


def test_a_login_is_sent_only_with_encryption(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(targets, "LOCAL", ())
    mailbox = Mailbox()
    login = private(tmp_path / "login", f"me\n{SECRET}\n")
    server = f"127.0.0.1:{mailbox.server_address[1]}"
    alerts = Alerts(("a@b.example",), mail_server=server, mail_login_file=login)
    with serving(mailbox), pytest.raises(Refused) as refused:
        targets.send("mail", alerts, MESSAGE, "node1")
    assert mailbox.letters == []
    assert SECRET not in str(refused.value)


@pytest.mark.parametrize("name", ["localhost", "another.example"])
def test_a_login_is_sent_only_to_the_right_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    authority = Authority(tmp_path, conforming=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(authority.path))
    mailbox = Mailbox(tls=authority.context(name))
    monkeypatch.setattr(mailbox, "handle_error", lambda *_: None)
    login = private(tmp_path / "login", f"me\n{SECRET}\n")
    server = f"localhost:{mailbox.server_address[1]}"
    alerts = Alerts(("a@b.example",), mail_server=server, mail_login_file=login)
    with serving(mailbox):
        if name == "localhost":
            targets.send("mail", alerts, MESSAGE, "node1")
        else:
            with pytest.raises(Unreachable):
                targets.send("mail", alerts, MESSAGE, "node1")
    assert len(mailbox.logins) == len(mailbox.letters) == (name == "localhost")


def test_a_webhook_gets_json(tmp_path: Path) -> None:
    hook = Hook()
    url = f"http://localhost:{hook.server_address[1]}/{SECRET}"
    alerts = Alerts(webhook_file=private(tmp_path / "url", f"{url}\n"))
    with serving(hook):
        targets.send("webhook", alerts, MESSAGE, "node1")
        for code in (302, 404, 500):
            hook.code = code
            with pytest.raises(Refused) as refused:
                targets.send("webhook", alerts, MESSAGE, "node1")
            assert SECRET not in str(refused.value)
    content = json.loads(hook.posts[0])
    assert content["urgent"] is True
    assert "Act now." in content["text"]
    assert b"GET" not in hook.posts
    with pytest.raises(Unreachable) as unreachable:
        targets.send("webhook", alerts, MESSAGE, "node1")
    assert SECRET not in str(unreachable.value)


@pytest.mark.parametrize(
    ("text", "mode"),
    [("http://x.example/", 0o644), ("file:///etc/passwd", 0o600), ("\n", 0o600)],
)
def test_a_bad_file_is_refused(tmp_path: Path, text: str, mode: int) -> None:
    alerts = Alerts(webhook_file=private(tmp_path / "url", text, mode))
    with pytest.raises(BadOnThisNode):
        targets.send("webhook", alerts, MESSAGE, "node1")


def test_a_command_gets_the_text_on_standard_input(tmp_path: Path) -> None:
    got = tmp_path / "got"
    script = f"#!/bin/sh\ncat > {got}\necho $VMHA_URGENT >> {got}\n"
    command = private(tmp_path / "page", script, 0o700)
    targets.send("command", Alerts(command=command), MESSAGE, "node1")
    assert got.read_text("utf-8").endswith("Act now.\n.\nyes\n")
    fails = private(tmp_path / "fails", "#!/bin/sh\nexit 3\n", 0o700)
    with pytest.raises(Refused):
        targets.send("command", Alerts(command=fails), MESSAGE, "node1")


def post(tmp_path, text):
    alerts = Alerts(webhook_file=private(tmp_path / "url", text))
    return targets.send("webhook", alerts, MESSAGE, "node1")


def test_the_login_in_a_url_is_basic_authentication(tmp_path):
    hook = Hook()
    with serving(hook):
        post(tmp_path, f"http://Aladdin:open%20sesame@127.0.0.1:{hook.server_port}/t?a")
    ((path, headers),) = hook.heads
    assert path == "/t?a"
    assert headers["Authorization"] == "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="  # RFC 7617


@pytest.mark.parametrize(
    "form",
    [
        "http://{at}/a {secret}",
        "http://{at}/é{secret}",
        "http://USER:{secret}/x@{at}/",
        "http://[{secret}@{at}/",
        "http://{at}/\nproxy=socks5://me:{secret}@{at}",
        "http://{at}/{secret}",  # its answer is not HTTP
    ],
)
def test_a_webhook_that_cannot_work_is_an_error_without_the_secret(tmp_path, form):
    hook = Hook()
    hook.code = 0
    with serving(hook), pytest.raises((BadOnThisNode, Unreachable)) as error:
        post(tmp_path, form.format(at=f"127.0.0.1:{hook.server_port}", secret=SECRET))
    assert SECRET not in str(error.value)


def test_only_the_file_names_a_proxy(tmp_path, monkeypatch):
    hook, proxy = Hook(), Hook()
    there, through = (f"127.0.0.1:{one.server_port}" for one in (hook, proxy))
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("http_proxy", f"http://{through}")
    with serving(hook), serving(proxy):
        post(tmp_path, f"http://{there}/t")
        assert (len(hook.posts), proxy.posts) == (1, [])
        monkeypatch.setenv("no_proxy", "*")
        post(tmp_path, f"http://{there}/t\nproxy=http://A:B@{through}")
        with pytest.raises(Unreachable, match="403"):
            post(tmp_path, f"https://USER:pw@{there}/t\nproxy=http://A:B@{through}")
    assert [
        (path, headers["Proxy-Authorization"], headers["Authorization"])
        for path, headers in proxy.heads
    ] == [(f"http://{there}/t", "Basic QTpC", None), (there, "Basic QTpC", None)]


def test_the_url_that_a_command_prints_is_not_in_the_error(tmp_path):
    script = f"#!/bin/sh\necho cannot reach tgram://{SECRET}/1 >&2\nexit 1\n"
    alerts = Alerts(command=private(tmp_path / "page", script, 0o700))
    with pytest.raises(Refused, match="cannot reach") as error:
        targets.send("command", alerts, MESSAGE, "node1")
    assert SECRET not in str(error.value)
