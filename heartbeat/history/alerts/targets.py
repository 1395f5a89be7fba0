"""Where messages go: mail, a webhook, any command. One try each, within its time.

Called by the sender and by ``vmha alerts --test``. Passwords and URLs are read from
files that only root can read, and are never in an error or on a command line.
"""

from __future__ import annotations

import base64
import http.client
import json
import re
import smtplib
import ssl
import urllib.error
import urllib.request
from contextlib import suppress
from email.message import EmailMessage
from email.utils import formatdate, make_msgid
from urllib.parse import unquote_to_bytes, urlsplit

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import BadOnThisNode, Refused, Unreachable
from vmha.agents.protocol.text import one_line
from vmha.heartbeat.cluster import private

TYPE_CHECKING = False
if TYPE_CHECKING:
    from http.client import HTTPMessage
    from typing import IO

    from vmha.heartbeat.history.alerts.message import Message
    from vmha.heartbeat.render.model import Alerts

MAIL, WEBHOOK, COMMAND = "mail", "webhook", "command"
ANSWERS_S = 20.0
RUNS_S = 60.0
TLS_PORT = 465
LOCAL = ("localhost", "127.0.0.1", "[::1]")
PROXY = "proxy="
_URL = re.compile(r"\w+://\S+")


def of(alerts: Alerts) -> dict[str, str]:
    """Return the configured targets, each with its name for messages."""
    found = {
        MAIL: ", ".join(alerts.mail),
        WEBHOOK: alerts.webhook_file and f"the URL in {alerts.webhook_file}",
        COMMAND: alerts.command,
    }
    return {target: text for target, text in found.items() if text}


def send(target: str, alerts: Alerts, message: Message, node: str) -> str:
    """Send a message from ``node`` to one target, and return its answer.

    Raises AgentError with the reason if nobody got the message.
    """
    if target == MAIL:
        return _mail(alerts, _letter(alerts, message, node))
    if target == WEBHOOK:
        return _post(_request(alerts.webhook_file, message))
    return _run(alerts.command, message)


def _letter(alerts: Alerts, message: Message, node: str) -> EmailMessage:
    letter = EmailMessage()
    letter["Subject"] = one_line(message.subject)
    letter["From"] = alerts.mail_from or f"vmha <root@{node}>"
    letter["To"] = ", ".join(alerts.mail)
    letter["Date"] = formatdate(localtime=True)
    letter["Message-ID"] = make_msgid(domain=node)
    letter["Auto-Submitted"] = "auto-generated"  # RFC 3834: no answers of holidays
    if message.is_urgent:
        letter["Importance"] = "high"
    letter.set_content(message.text)
    return letter


def _mail(alerts: Alerts, letter: EmailMessage) -> str:
    login = _secret(alerts.mail_login_file) if alerts.mail_login_file else []
    server = alerts.mail_server or "localhost"
    try:
        refused = _delivered(_connected(server, bool(login)), login, letter)
    except smtplib.SMTPAuthenticationError as error:  # its text may repeat the login
        raise Refused(f"{server} refuses the login: {error.smtp_code}") from None
    except smtplib.SMTPRecipientsRefused as error:
        raise Refused(f"{server} refuses {', '.join(error.recipients)}") from None
    except smtplib.SMTPResponseException as error:
        said = error.smtp_error
        said = said if isinstance(said, str) else said.decode(errors="replace")
        raise Refused(f"{server} refuses: {error.smtp_code} {one_line(said)}") from None
    except UnicodeError:  # its text has a part of the password
        raise Refused(f"the login for {server}, or its name, is not ASCII") from None
    except (OSError, smtplib.SMTPException, ValueError) as error:
        raise Unreachable(f"{server}: {_reason(error)}") from None
    others = f", but not for {', '.join(refused)}" if refused else ""
    return f"{server} has accepted it{others}"


def _delivered(
    connection: smtplib.SMTP, login: list[str], letter: EmailMessage
) -> dict[str, tuple[int, bytes]]:
    """Send a letter, and return the addresses that the server refuses.

    What goes wrong afterwards is no reason to send it again.
    """
    try:
        if login:
            connection.login(login[0], login[1])
        return connection.send_message(letter)
    finally:
        with suppress(OSError, smtplib.SMTPException):
            connection.quit()
        connection.close()


def _connected(server: str, has_login: bool) -> smtplib.SMTP:
    """Return a connection, encrypted if there is a login or the server offers it.

    A password is sent only to a server with a valid certificate. Without a login the
    certificate is not verified, as between mail servers.
    """
    host, _, port = server.partition(":") if server[0] != "[" else _bracketed(server)
    context = ssl.create_default_context()
    if not has_login:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if port == str(TLS_PORT):
        return smtplib.SMTP_SSL(host, TLS_PORT, timeout=ANSWERS_S, context=context)
    connection = smtplib.SMTP(host, int(port or 25), timeout=ANSWERS_S)
    try:
        connection.ehlo_or_helo_if_needed()
        is_local = host in LOCAL
        if connection.has_extn("starttls") and not (is_local and not has_login):
            connection.starttls(context=context)
        elif has_login and not is_local:
            raise Refused(f"{server} does not offer STARTTLS: the login is not sent")
    except BaseException:
        connection.close()
        raise
    return connection


def _bracketed(server: str) -> tuple[str, str, str]:
    host, _, port = server[1:].partition("]")
    return host, "", port.removeprefix(":")


class _NoRedirect(urllib.request.HTTPRedirectHandler):
    """Treats a redirection as a failure: following it would lose the message."""

    def redirect_request(
        self,
        req: urllib.request.Request,
        fp: IO[bytes],
        code: int,
        msg: str,
        headers: HTTPMessage,
        newurl: str,
    ) -> None:
        """Follow nothing."""


def _request(path: str, message: Message) -> urllib.request.Request:
    """Return JSON for the URL in a file; Slack, Mattermost and Rocket.Chat show "text".

    Only the file names a proxy. The environment does not, because that of a test in a
    shell is not that of the service.
    """
    first, second = _secret(path)
    url, login = _without_login(first, ("http", "https"), f"the first line of {path}")
    whole = f"{message.subject}\n\n{message.text}"
    content = {"text": whole, "subject": message.subject, "urgent": message.is_urgent}
    headers = {"Content-Type": "application/json", "User-Agent": "vmha"}
    request = urllib.request.Request(url, json.dumps(content).encode(), headers)  # noqa: S310
    if login:
        request.add_header("Authorization", login)
    if second.startswith(PROXY):
        named = second.removeprefix(PROXY)
        proxy, login = _without_login(named, ("http",), f"the proxy in {path}")
        parts = urlsplit(proxy)
        request.set_proxy(parts.netloc if parts.port else f"{parts.netloc}:80", "http")
        if login:
            request.add_header("Proxy-Authorization", login)
    return request


def _without_login(url: str, schemes: tuple[str, ...], place: str) -> tuple[str, str]:
    """Return a URL without its login, and that as Basic authentication (RFC 7617)."""
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in schemes and parts.hostname and parts.port != 0
    except ValueError:  # its text may contain the password
        is_valid = False
    if not is_valid or not re.fullmatch(r"[!-~]+", url):
        kinds = " or ".join(f"{scheme}://" for scheme in schemes)
        raise BadOnThisNode(
            f"{place} is no valid {kinds} URL; write spaces, and special characters "
            "of a password, as %XX"
        )
    login, _, host = parts.netloc.rpartition("@")
    if not login:
        return url, ""
    user, _, password = login.partition(":")
    encoded = base64.b64encode(unquote_to_bytes(f"{user}:{password}")).decode()
    return parts._replace(netloc=host).geturl(), f"Basic {encoded}"


def _post(request: urllib.request.Request) -> str:
    opener = urllib.request.build_opener(_NoRedirect, urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=ANSWERS_S) as answer:
            return f"the webhook answers {answer.status}"
    except urllib.error.HTTPError as error:
        error.close()
        raise Refused(f"the webhook answers {error.code}") from None
    except urllib.error.URLError as error:
        reason = _reason(error.reason)
        raise Unreachable(f"the webhook gives no answer: {reason}") from None
    except (OSError, ValueError, http.client.HTTPException) as error:
        reason = type(error).__name__  # their texts may contain the URL
        raise Unreachable(f"the webhook gives no answer: {reason}") from None


def _reason(error: BaseException | str) -> str:
    """Return what went wrong, without the system's number for it."""
    return one_line(str(getattr(error, "strerror", None) or error))


def _run(command: str, message: Message) -> str:
    text = f"{message.subject}\n\n{message.text}"
    environ = {"VMHA_URGENT": "yes" if message.is_urgent else "no"}
    result = process.run([command], Deadline(RUNS_S), environ, text)
    if result.exit_code != 0:
        # Programs that send messages repeat their URL, with its token.
        said = one_line(_URL.sub("(a URL)", result.stderr)) or "it gave no reason"
        raise Refused(f"{command} ended with {result.exit_code}: {said}")
    return f"{command} has ended with 0"


def _secret(path: str) -> list[str]:
    """Return the two first lines of a file that only root may read."""
    lines = private.lines(path, Deadline(ANSWERS_S))
    if not lines or not lines[0]:
        raise BadOnThisNode(f"{path} has an empty first line")
    return [*lines, ""][:2]
