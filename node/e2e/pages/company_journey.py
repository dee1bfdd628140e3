"""A new administrator sets up three nodes for 50 employees, with two factors required and a wide logo.

Requests go to the nodes in turn. Each distinct page is checked with axe-core and for overflow, in light and dark mode,
at 390 and 1280 pixels. A failed step does not stop the later ones."""

import base64
import itertools
import re
import subprocess
import time
from contextlib import suppress
from datetime import datetime, timedelta

from company_fixture import DOMAIN, Company, Employee, wait_until
from console_protocols import METADATA, open_form
from console_settings import confirm, expect_image, run_test, save, upload
from playwright.sync_api import expect
from stage import PASSWORD, PATIENCE_MS, Node, Proxy, Stage, free_port

SITE = "Acme Robotics"
WORDMARK = """<svg xmlns="http://www.w3.org/2000/svg" width="300" height="60"><circle cx="30" cy="30" r="24" fill="#f60"/>
<text x="64" y="41" font-family="sans-serif" font-size="30" fill="{color}">Acme Robotics</text></svg>"""
WORST_HEADER_FITS = """() => {
  const side = document.querySelector('.side'), name = side.querySelector('.brand > span');
  name.className = '';
  name.textContent = 'Acme Robotics and Logistics '.repeat(3);
  side.querySelector('.pulse > span:last-child').innerHTML = '<b>Aucun pair joignable depuis ce nœud</b>';
  return side.offsetHeight < 60 && side.scrollWidth <= 390;
}"""
GIVEN_NAMES = ["Eva", "Tom", "Hugo", "Ines", "Jonas", "Lena", "Noah", "Olga", "Priya", "Sam"]
FAMILY_NAMES = ["Berg", "Costa", "Novak", "Okafor", "Tanaka"]
STAFF = {f"{given}.{family}".lower(): f"{given} {family}" for family, given in itertools.product(FAMILY_NAMES, GIVEN_NAMES)}
ENGINEERS = set(list(STAFF)[:10])
MAX_CLICKS = 10
# Some console pages require a recent sign-in.
MAX_SESSION_AGE_S = 240


def set_up_cluster(company: Company, admin: Employee) -> None:
    admin.open("/ui/setup?" + company.first.link().split("?")[1])
    admin.look("setup")
    admin.fill("Your user name", admin.name)
    admin.fill("Password", PASSWORD)
    admin.press("Complete setup")
    # The proxy rewrites the Host header, so the node assumes that the chosen address is another one.
    admin.page.get_by_role("button", name="Continue at").click()
    admin.press("Continue without a passkey")
    admin.see("is running")
    for name in ("acme-2", "acme-3"):
        invitation = company.first.run("node", "invite")["invitation"]
        company.nodes.append(company.stage.begin_node(name, company.options, invitation=invitation))
    company.proxy.lead_to(*company.nodes)


def brand_site(company: Company, admin: Employee) -> None:
    admin.open("/ui/settings")
    admin.fill("Site name", SITE)
    admin.fill("Accent color", "#c2410c")
    admin.page.locator("#help").fill(f"it@{DOMAIN}")
    upload(admin, "Site logo", WORDMARK.format(color="#111"))
    save(admin)
    admin.look("settings-one-logo")
    admin.page.set_viewport_size({"width": 390, "height": 800})
    try:
        assert admin.page.evaluate(WORST_HEADER_FITS), "the phone header must be one row with any name and status"
    finally:
        admin.page.set_viewport_size({"width": 1280, "height": 800})
    admin.open("/ui/settings")
    upload(admin, "Logo for dark mode", WORDMARK.format(color="#fff"))
    save(admin)
    expect(admin.page.locator(".brand .vh")).to_have_text(SITE)
    for is_dark, file in ((True, "dark-logo"), (False, "logo")):
        admin.page.emulate_media(color_scheme="dark" if is_dark else "light")
        expect(admin.page.locator(".logo")).to_have_js_property("currentSrc", f"{company.proxy.origin}/ui/assets/{file}")
        expect_image(admin, ".logo")


def use_phone_menu(company: Company, admin: Employee) -> None:
    admin.open("/ui/groups")
    admin.page.set_viewport_size({"width": 390, "height": 800})
    try:
        admin.press("Menu")
        admin.look("menu")
        admin.press("Users")
        admin.see("Users")
        admin.open("/ui/settings")
        assert admin.page.locator("nav.subnav").evaluate("tabs => tabs.offsetHeight") < 72, "the tabs must fit in one row"
        admin.press("All settings")
        admin.look("settings-menu")
        admin.press("Backups")
        admin.see("Backups")
    finally:
        admin.page.set_viewport_size({"width": 1280, "height": 800})


def configure_mail(company: Company, admin: Employee) -> None:
    admin.open("/ui/settings/mail")
    admin.fill("SMTP server", company.post.address)
    admin.fill("Sender address", f"login@{DOMAIN}")
    run_test(admin, passed=3)
    admin.look("settings-mail")
    save(admin)


def upload_staff(admin: Employee, staff: dict[str, str]) -> None:
    rows = [f"{user},{name},{user}@{DOMAIN},{'Engineering' if user in ENGINEERS else 'Sales'}" for user, name in staff.items()]
    content = "\n".join(["username,name,email,groups", *rows]).encode()
    with admin.page.expect_file_chooser() as chooser:
        admin.page.get_by_label("CSV file", exact=True).click()
    chooser.value.set_files({"name": "staff.csv", "mimeType": "text/csv", "buffer": content})
    admin.press("Show preview")
    admin.page.get_by_role("button", name="Start the import").wait_for()


def wait_for_bulk_action(admin: Employee, total: str) -> None:
    expect(admin.page.get_by_role("heading", name="Finished")).to_be_visible(timeout=90_000)
    admin.read(total)


def import_and_invite(company: Company, admin: Employee) -> None:
    admin.open("/ui/overview")
    before = admin.clicks()
    admin.press("Users")
    admin.press("Import")
    admin.look("import")
    upload_staff(admin, STAFF)
    admin.look("import-preview")
    admin.press("Start the import")
    admin.see("Import complete")
    admin.look("import-result")
    admin.press("Send invitations")
    wait_for_bulk_action(admin, f"Emailed: {len(STAFF)}")
    # The system's file dialog takes two more: the file, and Open.
    clicks = admin.clicks() - before + 2
    print(f"       importing and inviting {len(STAFF)} users took {clicks} clicks")
    for _ in STAFF:
        mail = company.post.mails.get(timeout=PATIENCE_MS / 1000)
        link = re.findall(r"http\S+/ui/link/\S+", mail.get_body(("plain",)).get_content())[0]
        company.invitations[mail["to"].addresses[0].username] = link
    assert company.invitations.keys() == STAFF.keys() and company.post.mails.empty(), "each user must get one email"
    assert 2 < clicks <= MAX_CLICKS, f"{clicks} clicks"
    admin.look("invitations-sent")
    admin.visit("people?state=invited")


def require_two_factors(company: Company, admin: Employee) -> None:
    admin.visit("settings/policies")
    admin.page.locator("#two_factor").select_option("everyone")
    admin.press("Save")
    admin.enroll(checks_pages=True)
    admin.see("Policies")
    admin.sign_in_again(checks_pages=True)


def configure_accounts(company: Company, admin: Employee) -> None:
    admin.visit("settings/accounts")
    admin.page.locator("#allow_name_change").uncheck()
    admin.page.locator("#allow_email_change").uncheck()
    admin.page.locator("#notify_credential_changes").check()
    save(admin)
    for section, key, value in [
        ("lifetimes", "session_minutes", "240"),
        ("backups", "interval_hours", "24"),
        ("audit", "retention_days", "730"),
    ]:
        admin.visit(f"settings/{section}")
        admin.page.locator(f"#{key}").fill(value)
        save(admin)


def connect(admin: Employee, name: str, heading: str = "is connected") -> None:
    admin.look(f"{name.lower()}-new")
    admin.press("Connect")
    admin.see(f"{name} {heading}")
    admin.look(f"{name.lower()}-connected")


def connect_apps(company: Company, admin: Employee) -> None:
    stage = company.stage
    admin.visit("apps/new")
    admin.press("Grafana")
    admin.fill("App URL", stage.app.origin)
    admin.page.get_by_role("checkbox", name="Engineering", exact=True).check()
    connect(admin, "Grafana")
    stage.secrets["grafana"] = re.findall(r"client_secret = (\S+)", admin.page.locator("pre").first.inner_text())[0]
    open_form(admin, "SAML app", "CRM")
    admin.fill("Service provider metadata", METADATA.replace("https://{host}", stage.app.origin))
    connect(admin, "CRM")
    open_form(admin, "Forward auth", "Intranet")
    admin.fill("Site URLs", company.intranet)
    connect(admin, "Intranet")
    open_form(admin, "LDAP app", "Mail")
    connect(admin, "Mail", "was added, but cannot connect yet")
    expect(admin.page.get_by_text("ldap.listen")).to_be_in_viewport()
    node, company.ldap_port = company.nodes[2], free_port()
    listener = {"SYMBOLON_LDAP__STARTTLS_LISTEN": f"127.0.0.1:{company.ldap_port}", "SYMBOLON_LDAP__ALLOW_PLAIN": "true"}
    company.restart(node, lambda: node.environment.update(listener))


def accept_invitations(company: Company, admin: Employee) -> None:
    """The links were sent before the policy, and before their sender set up a second factor."""
    eva, tom = company.eva, company.browser("tom.costa")
    tom.open(company.invitations[tom.name])
    tom.look("invitation")
    devices = tom.context.new_cdp_session(tom.page)
    devices.send("WebAuthn.enable")
    options = {"protocol": "ctap2", "transport": "internal", "hasResidentKey": True, "hasUserVerification": True}
    devices.send("WebAuthn.addVirtualAuthenticator", {"options": {**options, "isUserVerified": True}})
    tom.press("Use a passkey instead")
    tom.see("My apps")
    tom.look("my-apps")
    tom.open(grafana_request(company))
    tom.read("To request access")
    tom.look("access-denied")
    tom.open(company.invitations[tom.name])
    tom.see("This link is no longer valid")
    tom.read(f"it@{DOMAIN}")
    tom.look("invalid-link")
    tom.context.close()
    eva.open(company.invitations[eva.name])
    eva.choose_password()
    eva.enroll()
    eva.see("My apps")
    admin.open(f"/ui/audit?q={tom.name}")
    admin.read("could not use")


def grafana_request(company: Company) -> str:
    return str(company.stage.authorize("grafana", redirect_uri=f"{company.stage.app.origin}/login/generic_oauth"))


def bind(company: Company) -> int:
    """Binds with Eva's app password, and returns the LDAP result code."""
    dn = f"uid={company.eva.name},ou=people,dc=mail,dc=symbolon"
    command = ["ldapsearch", "-x", "-H", f"ldap://127.0.0.1:{company.ldap_port}", "-D", dn, "-w", company.app_password]
    return subprocess.run([*command, "-b", dn], capture_output=True, timeout=30).returncode


def use_all_protocols(company: Company, admin: Employee) -> None:
    eva, stage = company.eva, company.stage
    eva.open(grafana_request(company))
    assert stage.redeem("grafana", eva.back_at_app()["code"], "/login/generic_oauth")["id_token"]
    eva.open("/saml/crm/login")
    assert b"status:Success" in base64.b64decode(eva.back_at_app()["SAMLResponse"])
    eva.open(company.intranet)
    eva.see(f"Hello, {eva.name}")
    eva.open("/ui/account")
    eva.press("New app password")
    eva.page.locator("select[name=app]").select_option("mail")
    eva.fill("Device or program", "Phone")
    eva.press("Create app password")
    company.app_password = eva.page.locator("#app-password").inner_text()
    eva.look("app-password")
    wait_until(lambda: bind(company) == 0, "LDAP accepts the app password")
    eva.visit("account")
    expect(eva.page.locator("#email")).to_have_count(0)
    wait_until(lambda: any(eva.name in mail["to"] for mail in list(company.post.mails.queue)), "Eva is notified")


def change_many_users(company: Company, admin: Employee) -> None:
    admin.visit("groups")
    admin.press("New group")
    admin.fill("Name", "vpn")
    admin.press("Create group")
    admin.see("vpn")
    admin.visit("people?group=Engineering")
    assert {row["username"] for row in admin.export()} == ENGINEERS
    admin.page.get_by_label("Action", exact=True).select_option(label="Add to group")
    admin.fill("Group name", "vpn")
    admin.press("Apply to all results")
    admin.look("bulk-confirm")
    admin.press("Confirm")
    wait_for_bulk_action(admin, f"Changed: {len(ENGINEERS)}")
    admin.open("/ui/people?state=not-set-up")
    assert len(admin.export()) == len(STAFF) - 2
    admin.open("/ui/import")
    admin.page.get_by_label("Update existing users").check()
    upload_staff(admin, {"sam.novak": "Samuel Novak"})
    admin.read("Samuel Novak")
    admin.look("import-update")
    admin.press("Start the import")
    wait_for_bulk_action(admin, "Changed: 1")
    admin.open("/ui/people/sam.novak")
    admin.see("Samuel Novak")


def review_access(company: Company, admin: Employee) -> None:
    for page in ("apps", "apps/grafana", "apps/grafana/access", "people/eva.berg", "people/eva.berg/why", "access"):
        admin.visit(page)
    admin.visit("access/apps/grafana")
    assert {row["username"] for row in admin.export()} == ENGINEERS
    admin.visit("access/roles")
    assert [row["id"] for row in admin.export()] == [admin.name]


def reset_lost_factor(company: Company, admin: Employee) -> None:
    lena = company.browser("lena.berg")
    lena.open(company.invitations[lena.name])
    lena.choose_password()
    lena.enroll()
    lena.see("My apps")
    admin.open(f"/ui/people/{lena.name}")
    admin.page.locator("a[href$='/factors']").click()
    confirm(admin, "reset-factors")
    admin.press("Create an enrollment link")
    admin.page.locator(".confirm button").first.click()
    lena.open(admin.page.locator(".once .big code").inner_text())
    admin.look("enrollment-link")
    lena.press("Sign in")
    lena.give_password()
    lena.enroll()
    lena.context.close()


def offboard(company: Company, admin: Employee) -> None:
    eva = company.eva
    admin.visit("people/tom.costa/offboard")
    admin.fill("Date and time", f"{datetime.now() + timedelta(days=30):%Y-%m-%dT17:00}")
    admin.press("Schedule offboarding")
    admin.read("Offboarding is scheduled for")
    admin.look("offboarding-scheduled")
    admin.visit("access/offboardings")
    admin.read("Tom Costa")
    admin.open(f"/ui/people/{eva.name}")
    admin.press("Offboard")
    admin.press("Offboard now")
    admin.see("What ended")
    admin.look("offboarded")
    for app in ("Grafana", "CRM", "Intranet", "Mail"):
        expect(admin.page.get_by_role("region", name="Apps to clean up")).to_contain_text(app)
    admin.visit("groups/Engineering")
    for url in (grafana_request(company), "/saml/crm/login", company.intranet, "/ui/account"):
        eva.open(url)
        expect(eva.page.get_by_label("Password", exact=True)).to_be_visible()
    assert bind(company) == 49, "LDAP must return invalidCredentials"


def search_history(company: Company, admin: Employee) -> None:
    admin.visit("audit")
    admin.visit("people/eva.berg/delete")
    for field in admin.page.locator(".confirm input:visible").all():
        field.fill("eva.berg")
    admin.page.locator(".confirm button").first.click()
    admin.see("Users")
    admin.visit("audit?q=eva.berg")
    for text in ("Grafana", "CRM", "Intranet", "Mail", admin.name):
        expect(admin.page.locator("main tr", has_text=text).first).to_be_visible()
    assert admin.export()


def export_and_apply(company: Company, admin: Employee) -> None:
    files = str(company.directory / "identity")
    company.first.run("export", files)
    company.first.run("apply", files, "--adopt", "--yes")
    wait_until(lambda: "data-managed" in admin.page.request.get(f"{company.proxy.origin}/ui/apps/crm").text(), "CRM is managed")
    admin.visit("apps/crm")
    company.first.run("check", "sign-in")
    for page in ("overview", "nodes", "advanced", "advanced/address"):
        admin.visit(page)


def expect_grant_in_log(company: Company, admin: Employee) -> None:
    for node in company.nodes:
        company.proxy.lead_to(node)

        def is_listed() -> bool:
            admin.open("/ui/audit?q=hugo.berg")
            return bool(admin.page.locator("main tr", has_text="admins").filter(has_text=admin.name).count())

        wait_until(is_listed, f"{node.directory.name} lists the grant with its actor")
    company.proxy.lead_to(*company.nodes)


def restore_node(company: Company, admin: Employee) -> None:
    node, backup = company.nodes[1], str(company.directory / "backup.tar")
    node.run("backup", "--without-identity", backup)
    company.proxy.lead_to(node)
    admin.open("/ui/people/hugo.berg")
    admin.page.locator("[name=join]").fill("admins")
    admin.press("Add")
    confirm(admin, "promote")
    admin.read("Saved")
    company.restart(node, lambda: node.run("restore", backup, "--force"))
    expect_grant_in_log(company, admin)


def restore_cluster(company: Company, admin: Employee) -> None:
    for node in company.nodes:
        node.run("backup", "--without-identity", f"{node.directory}.tar")

    def restore(node: Node) -> None:
        node.run("restore", f"{node.directory}.tar", "--force")

    def accept() -> bool:
        with suppress(RuntimeError):
            company.nodes[-1].run("node", "accept-database", "--yes")
            return True
        return False

    with company.restarting_all(restore):
        wait_until(accept, "the newest backup is accepted")
    admin.open("/ui/overview")
    expect(admin.page.get_by_label("Password", exact=True)).to_be_visible()
    admin.sign_in_again()
    expect_grant_in_log(company, admin)


def change_issuer(company: Company, admin: Employee) -> None:
    proxy = company.proxy = Proxy()
    with company.restarting_all(lambda node: node.environment.update(SYMBOLON_CLUSTER__ISSUER=proxy.origin)):
        proxy.lead_to(*company.nodes)
    admin.sign_in_again()
    admin.open("/ui/apps/grafana")
    expect(admin.page.locator("main")).to_contain_text(proxy.origin)


def retire_node(company: Company, admin: Employee) -> None:
    node = company.nodes.pop(1)
    company.proxy.lead_to(*company.nodes)
    node.run("node", "leave", "--yes")
    node.end()
    expect_grant_in_log(company, admin)


def lose_node(company: Company, admin: Employee) -> None:
    node = company.nodes.pop(0)
    company.proxy.lead_to(*company.nodes)
    node.process.kill()
    admin.sign_in_again()
    expect_grant_in_log(company, admin)
    admin.look("audit-node-down")
    admin.open("/ui/overview")
    admin.look("overview-node-down")


STEPS = [
    set_up_cluster,
    brand_site,
    use_phone_menu,
    configure_mail,
    import_and_invite,
    require_two_factors,
    configure_accounts,
    connect_apps,
    accept_invitations,
    use_all_protocols,
    change_many_users,
    review_access,
    reset_lost_factor,
    offboard,
    search_history,
    export_and_apply,
    restore_node,
    restore_cluster,
    change_issuer,
    retire_node,
    lose_node,
]


def run(stage: Stage) -> bool:
    """Runs all steps, and returns whether they passed."""
    expect.set_options(timeout=PATIENCE_MS)
    company = Company(stage)
    stage.node.end()
    stage.node, admin, results = company.first, company.admin, []
    for step in STEPS:

        def perform() -> None:
            if hasattr(admin, "phone") and time.monotonic() - admin.signed_in_at > MAX_SESSION_AGE_S:
                admin.sign_in_again()
            step(company, admin)

        results.append(stage.attempt(step.__name__.replace("_", " "), perform))
    return all(results)
