"""tests/page/browser.py: Debian's Chromium without a window, driven over a pipe by its DevTools protocol.

    with Browser() as browser:
        tab = browser.open("http://127.0.0.1:8086/", width=360, dark=True)
        tab.click("#run")
        tab.wait("document.title === 'x'")
        tab.screenshot("page.png")
"""

import base64
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

from testbed import wait_until

WAIT_SECONDS = 60

KEYS = {"Enter": 13, "Tab": 9, "Escape": 27, "ArrowUp": 38, "ArrowDown": 40, "ArrowLeft": 37, "ArrowRight": 39}
ALT, CONTROL, SHIFT = 1, 2, 8


class Browser:
    def __enter__(self):
        self.profile = tempfile.mkdtemp()
        theirs_in, self.out = os.pipe()
        self.into, theirs_out = os.pipe()
        options = ["--headless=new", "--remote-debugging-pipe", "--no-sandbox", "--disable-gpu", "--no-first-run",
                   "--disable-dev-shm-usage", "--disable-background-networking", "--disable-extensions",
                   "--hide-scrollbars", "--ignore-certificate-errors",
                   "--disable-ipc-flooding-protection", "--user-data-dir=" + self.profile]
        self.process = subprocess.Popen(
            ["bash", "-c", 'exec "$@" 3<&%d 4>&%d' % (theirs_in, theirs_out), "bash", "chromium", *options],
            pass_fds=(theirs_in, theirs_out), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL)
        os.close(theirs_in)
        os.close(theirs_out)
        self.rest, self.number, self.events, self.contexts = b"", 0, [], []
        return self

    def __exit__(self, *exc):
        try:
            self.call("Browser.close")
            self.process.wait(10)
        except (OSError, RuntimeError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()
        os.close(self.out)
        os.close(self.into)
        shutil.rmtree(self.profile, ignore_errors=True)

    def _receive(self, seconds):
        """The next message; None when none comes in time."""
        deadline = time.monotonic() + seconds
        while b"\0" not in self.rest:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self.into], [], [], left)[0]:
                return None
            part = os.read(self.into, 1 << 20)
            if not part:
                raise RuntimeError("chromium has ended")
            self.rest += part
        text, self.rest = self.rest.split(b"\0", 1)
        return json.loads(text)

    def call(self, method, session=None, **params):
        self.number += 1
        message = {"id": self.number, "method": method, "params": params, **({"sessionId": session} if session else {})}
        os.write(self.out, json.dumps(message).encode() + b"\0")
        deadline = time.monotonic() + WAIT_SECONDS
        while time.monotonic() < deadline:
            answer = self._receive(WAIT_SECONDS)
            if answer and answer.get("id") == self.number:
                if "error" in answer:
                    raise RuntimeError("%s: %s" % (method, answer["error"]["message"]))
                return answer["result"]
            if answer:
                self.events.append(answer)
        raise RuntimeError(method + ": no answer")

    def open(self, url, width=1200, height=800, dark=False, phone=False, zone=None):
        context = self.call("Target.createBrowserContext")["browserContextId"]
        self.contexts.append(context)
        target = self.call("Target.createTarget", url="about:blank", browserContextId=context)["targetId"]
        tab = Tab(self, self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"])
        for domain in ("Page", "Runtime", "Log"):
            tab.call(domain + ".enable")
        tab.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=phone)
        tab.call("Emulation.setTouchEmulationEnabled", enabled=phone)
        if zone:
            tab.call("Emulation.setTimezoneOverride", timezoneId=zone)
        tab.call("Emulation.setEmulatedMedia",
                 features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])
        tab.go(url)
        return tab

    def close_tabs(self):
        while self.contexts:
            self.call("Target.disposeBrowserContext", browserContextId=self.contexts.pop())
        self.events.clear()


class Tab:
    def __init__(self, browser, session):
        self.browser, self.session = browser, session

    def call(self, method, **params):
        return self.browser.call(method, self.session, **params)

    def go(self, url):
        self.call("Page.navigate", url=url)

    def eval(self, script):
        """The value of an expression of JavaScript; promises are waited for."""
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["exceptionDetails"]["exception"].get("description", "") + "\nin " + script)
        return answer["result"].get("value")

    def wait(self, condition):
        """Until an expression is true. Its value."""
        text = "(() => { try { const v = %s; return v instanceof Node || v } catch { return null } })()" % condition
        return wait_until(lambda: self.eval(text), condition)

    def place(self, selector):
        """The middle of an element, when it is there and can be seen."""
        return self.wait("""(() => {
            const e = document.querySelector(%s);
            e.scrollIntoView({block: "nearest"});
            const r = e.getBoundingClientRect();
            return r.width && r.height && [r.x + r.width / 2, r.y + r.height / 2];
        })()""" % json.dumps(selector))

    def mouse(self, kind, x, y, pressed=1, clicks=1):
        self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left" if pressed else "none",
                  buttons=pressed, clickCount=clicks if kind != "mouseMoved" else 0)

    def click(self, selector, times=1):
        x, y = self.place(selector)
        for clicks in range(1, times + 1):
            self.mouse("mousePressed", x, y, clicks=clicks)
            self.mouse("mouseReleased", x, y, clicks=clicks)

    def tap(self, selector):
        x, y = self.place(selector)
        self.call("Input.dispatchTouchEvent", type="touchStart", touchPoints=[{"x": x, "y": y}])
        self.call("Input.dispatchTouchEvent", type="touchEnd", touchPoints=[])

    def drag(self, selector, start, end):
        """Across an element, between two parts of its width."""
        x, y, width = self.wait("(() => { const r = document.querySelector(%s).getBoundingClientRect(); "
                                "return [r.x, r.y + r.height / 2, r.width] })()" % json.dumps(selector))
        self.mouse("mouseMoved", x + width * start, y, 0)
        self.mouse("mousePressed", x + width * start, y)
        for step in range(1, 6):
            self.mouse("mouseMoved", x + width * (start + (end - start) * step / 5), y)
        self.mouse("mouseReleased", x + width * end, y)

    def type(self, text):
        self.call("Input.insertText", text=text)

    def key(self, key, modifiers=0):
        code = KEYS[key]
        text = {"text": "\r"} if key == "Enter" else {}
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key, windowsVirtualKeyCode=code,
                      modifiers=modifiers, **(text if kind == "keyDown" else {}))

    def screenshot(self, path):
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))

    def complaints(self):
        """Errors of scripts, and what the browser has refused, as by the Content-Security-Policy."""
        found = []
        for event in self.browser.events:
            if event.get("sessionId") != self.session:
                continue
            if event["method"] == "Runtime.exceptionThrown":
                details = event["params"]["exceptionDetails"]
                found.append(details.get("exception", {}).get("description") or details["text"])
            elif event["method"] == "Log.entryAdded" and event["params"]["entry"]["level"] == "error":
                found.append(event["params"]["entry"]["text"] + " " + event["params"]["entry"].get("url", ""))
        return found
