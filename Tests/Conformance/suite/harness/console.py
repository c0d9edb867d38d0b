"""The web console in Chromium.

With CONSOLE_FROM_SOURCE=1, the browser gets the console's files from the source tree instead of the binary,
so that a change can be tried without a build.
"""

import os
import shutil
from contextlib import contextmanager

from axe_playwright_python.base import AXE_SCRIPT
from playwright.sync_api import expect, sync_playwright

from .system import ROOT, environment

SOURCES = ROOT / "Sources" / "Fronts" / "WebAssets" / "console"
TIMEOUT_MS = 60_000
CHROMIUM_FLAGS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-software-rasterizer",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-domain-reliability",
    "--metrics-recording-only",
    "--no-pings",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1",
]


@contextmanager
def chromium():
    program = shutil.which("chromium")
    assert program, "chromium is not installed: run `make setup`"
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=program, args=CHROMIUM_FLAGS, env=environment())


class Console:
    """One browser tab with its own cookies. Leaving its `with` block fails if the page had any error."""

    def __init__(self, browser, url, **options):
        self.url = url
        # The test CA is not in the browser's trust store.
        defaults = {"ignore_https_errors": True, "timezone_id": "UTC", "reduced_motion": "reduce"}
        self.context = browser.new_context(**defaults | options)
        self.context.set_default_timeout(TIMEOUT_MS)
        if os.environ.get("CONSOLE_FROM_SOURCE"):
            self.context.route(f"{url}/", self._serve_source)
            self.context.route(f"{url}/console/**", self._serve_source)
        self.page = self.context.new_page()
        self.main = self.page.get_by_role("main")
        self.dialog = self.page.get_by_role("dialog")
        self.problems = []
        self.page.on("pageerror", lambda error: self.problems.append(error.stack))
        self.page.on("console", self._on_message)
        self.page.on("request", self._on_request)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.context.close()
        assert not self.problems

    def _serve_source(self, route):
        name = route.request.url.removeprefix(self.url).removeprefix("/console").lstrip("/")
        if name:
            route.fulfill(path=SOURCES / name)
        else:
            # The real response supplies the Content-Security-Policy.
            route.fulfill(response=route.fetch(), body=(SOURCES / "index.html").read_bytes())

    def _on_message(self, message):
        # Chromium reports violations of the Content-Security-Policy here, and also each failed request.
        is_api_status = message.text.startswith("Failed to load") and "/api/v1/" in message.location["url"]
        is_offline = "ERR_INTERNET_DISCONNECTED" in message.text
        if message.type == "error" and not is_api_status and not is_offline:
            self.problems.append(f"{message.text} at {message.location['url']}")

    def _on_request(self, request):
        if not f"{request.url}/".removeprefix("blob:").startswith(f"{self.url}/"):
            self.problems.append(f"a request to {request.url}")

    def open(self, route):
        """Go to a route such as /topics, and wait until everything on it has loaded."""
        self.page.goto(f"{self.url}/#{route}")
        # The page is rendered by the hashchange event, which is queued before the next frame.
        self.page.evaluate("new Promise(requestAnimationFrame)")
        expect(self.page.get_by_role("heading", level=1)).to_be_visible()
        expect(self.page.locator(".skeleton")).to_have_count(0)

    def log_in(self, account):
        expect(self.page).to_have_title("Log in to Martlet")
        self.page.get_by_label("User").fill(account.login)
        self.page.get_by_label("Password").fill(account.password)
        self.click("Log in")
        expect(self.page.get_by_role("button", name="Log out")).to_be_visible()

    def click(self, name):
        """Click a button outside of dialogs."""
        self.page.locator("#app").get_by_role("button", name=name, exact=True).click()

    def follow(self, name):
        """Follow a link or a tab of the page."""
        self.main.get_by_role("link", name=name, exact=True).click()

    def fill(self, fields):
        """Set the dialog's controls, by their labels."""
        for label, value in fields.items():
            control = self.dialog.get_by_label(label, exact=True)
            if isinstance(value, bool):
                control.set_checked(value)
            elif control.evaluate("element => element.tagName") == "SELECT":
                control.select_option(label=value)
            else:
                control.fill(value)

    def submit(self, fields=None):
        """Fill in and submit the dialog, which may stay open."""
        self.fill(fields or {})
        self.dialog.locator("[type=submit]").click()

    def confirm(self, fields=None):
        """Like `submit`, but wait until the change has succeeded."""
        self.submit(fields)
        expect(self.dialog, "the dialog should have closed").to_have_text([])

    def rows(self, table):
        return self.page.get_by_role("table", name=table, exact=True).locator("> tbody > tr:not(.details)")

    def row(self, table, text):
        return self.rows(table).filter(has_text=text)

    def column(self, table, number):
        """The cells of a column, counted from 1."""
        return self.rows(table).locator(f"> td:nth-child({number})")

    def stat(self, label):
        return self.main.locator(f"dt:text-is('{label}') + dd")

    def accessibility_violations(self):
        """What axe finds on the page in the light theme, and its contrast problems in the dark one."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(AXE_SCRIPT)
        found = []
        for theme, only in (("dark", {"runOnly": ["color-contrast"]}), ("light", {})):
            self.page.emulate_media(color_scheme=theme)
            options = {"resultTypes": ["violations"], "preload": False} | only
            found += self.page.evaluate(
                """async ([theme, options]) => (await axe.run(options)).violations.flatMap(
                    ({id, nodes}) => nodes.map((node) => `${theme}: ${id}: ${node.html}`))""",
                [theme, options],
            )
        return found
