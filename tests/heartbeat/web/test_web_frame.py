"""What all screens share: forms, menus, the navigation, and the age of answers."""

from playwright.sync_api import expect

FORM = """import("./dialog.js").then(({open}) => open({
    verb: "Create",
    title: "Every kind of field",
    fields: ({source, name}) => [
        {name: "name", label: "Name", problem: name === "db1" && "It exists."},
        {name: "cpu", label: "Processors", kind: "number", value: "2"},
        {name: "source", label: "Source", kind: "cards", choices: [
            {value: "none", label: "Template", why: "There is none"},
            ["image", "Image", "Boots at once"], ["iso", "Installer", "An ISO file"]]},
        {name: "file", label: "File", section: "Disk",
            choices: ["a", "b"].map(stem => [`${stem}.${source}`, stem])},
        {name: "disk", label: "Size", kind: "size", section: "Disk", value: "8G"},
        {name: "key", label: "Key", kind: "lines", section: "More", folded: true,
            when: () => source === "image"},
        {name: "off", label: "Leave it off", kind: "checkbox", section: "More",
            folded: true, hint: "For a template"},
    ],
    words: v => ["create", v.name, `--${v.source}=${v.file}`, `--disk=${v.disk}`,
        `--cpu=${v.cpu}`, v.key && `--ssh-key=${v.key}`, v.off && "--no-start",
    ].filter(Boolean),
}))"""


def test_a_form_sends_only_what_it_shows(page, vmha):
    vmha.operation("create")
    visit = page("guests")
    visit.frame.evaluate(FORM)
    visit.fill({"Name": "db1", "File": "b.image", "Size": "512M", "Key": "hidden"})
    expect(visit.dialog.get_by_role("button", name="Show the plan")).to_be_disabled()
    visit.look("form")
    visit.fill({"Name": "new", "Source": "iso", "Leave it off": True})
    visit.press("Show the plan")
    visit.consent()
    visit.finish()
    line = "create new --iso=a.iso --disk=512M --cpu=2 --no-start --yes --detach"
    assert vmha.started == [line.split()]


# A busy browser may draw, and take keys, before it delivers the event of a new address.
DRAWN_BEFORE_THE_EVENT = """async () => {
    history.pushState(null, "", "#/nodes");  // this sends no event
    (await import("./store.js")).redraw();
}"""
LATE_EVENT = """() => {
    dispatchEvent(new HashChangeEvent("hashchange"));
    return new Promise(requestAnimationFrame);
}"""


def test_a_dialog_closes_with_its_own_screen_and_not_with_the_one_before(page):
    visit = page("guests")
    visit.frame.evaluate(DRAWN_BEFORE_THE_EVENT)
    visit.frame.get_by_role("button", name="Maintain node1").click()
    visit.fill({"Command": "reboot"})
    visit.frame.evaluate(LATE_EVENT)
    assert visit.dialog.is_visible()
    expect(visit.dialog.get_by_label("Command")).to_have_value("reboot")
    visit.frame.evaluate("history.back()")
    expect(visit.dialog).to_have_count(0)
