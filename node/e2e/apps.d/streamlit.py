"""Streamlit, with the least app that signs people in."""

from bench import Bench, Seen
from home import Home

APP = """
import streamlit as st

if not st.user.is_logged_in:
    st.button("Sign in", on_click=st.login)
    st.stop()
st.text(f"{st.user.name}|{st.user.email}|{' '.join(st.user.groups)}")
"""


def install(home: Home) -> None:
    home.pip("streamlit[auth]")


def connect(bench: Bench) -> Seen:
    bench.add()
    bench.server.command("group", "set", "staff")
    bench.server.command("group", "join", "staff", "eva")
    (bench.scratch / "app.py").write_text(APP)
    (bench.scratch / ".streamlit").mkdir()
    (bench.scratch / ".streamlit/secrets.toml").write_text(bench.text("secrets.toml"))
    port = bench.at.split(":")[1]
    options = ["--server.address=127.0.0.1", f"--server.port={port}", "--server.headless=true", "--browser.gatherUsageStats=false"]
    program = bench.start("streamlit", bench.home.bin / "streamlit", "run", "app.py", *options, env=bench.environment())
    program.answers(bench.address)

    page = bench.page
    page.goto(bench.address)
    page.get_by_role("button", name="Sign in").click()
    bench.sign_in()
    shown = page.get_by_text("eva@example.org")
    shown.wait_for()
    name, email, groups = shown.inner_text().split("|")
    assert "staff" in groups, groups
    return Seen(bench.home.version("streamlit"), name, email, f"in {groups}")
