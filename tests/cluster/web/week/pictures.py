"""The manual's pictures: ``manual-NAME.png`` becomes ``docs/pictures/NAME.png``."""

from cluster.web.week.story import BRIDGE, CLONES, GUEST, TEMPLATE


def label_guests(week):
    visit = week.visit
    visit.at(f"guests/{GUEST}")
    visit.do("Edit the description", {"Description": "Takes the orders"})
    visit.at("guests")
    forms = {GUEST: {"Tags": "shop"}, TEMPLATE: {"Use it as a template": True}}
    for name, form in forms.items():
        visit.do("Edit the tags", form, menu=f"Actions of {name}")
    tags = week.shell(f"crm_resource -r {TEMPLATE} --meta -g vmha-tags")
    assert tags.split() == ["template"]


def photograph(week):
    week.shell("vmha metrics --write")  # the timer lets each node see the backups
    visit = week.visit
    visit.at("")
    visit.frame.locator(".verdict.good").wait_for()
    visit.press(f"If {week.where(GUEST)[0]} dies")
    visit.sees(f"{GUEST} → ")
    visit.look("manual-overview")
    visit.at("guests")
    for name in CLONES:
        visit.frame.get_by_label(f"Select {name}").check()
    visit.sees("% of 1")
    visit.look("manual-guests")
    visit.press("Create a guest")
    visit.tab.page.mouse.move(0, 0)
    visit.fill({"Name": "wiki", "Network": f"bridge={BRIDGE}"})
    visit.look("manual-create")
    visit.at(f"guests/{GUEST}")
    visit.frame.get_by_label("Kind of console").select_option(label="Screen")
    visit.sees("Connected to")
    visit.look("manual-guest")
    visit.at(f"guests/{GUEST}/load")
    visit.look("week-load")
    visit.at(f"guests/{CLONES[0]}/hardware")
    visit.look("manual-hardware")
