# Converts docs/README.md into DocFX's table of contents. A heading is a section, and a link in the first column of a table is a page.
# Links in the second column, and the pages that the README.md of a subdirectory lists, are nested below that page.

function entry(indent, name, href) {
    gsub(/`/, "", name)
    gsub(/'/, "''", name)
    print indent "- name: '" toupper(substr(name, 1, 1)) substr(name, 2) "'"
    if (href != "") print indent "  href: " href
}

# Fills names and hrefs with the links to pages in a text, and returns their number.
function links(text, names, hrefs,    count, link, middle) {
    for (count = 0; match(text, /\[[^]]+\]\([^):#]+\.md\)/); text = substr(text, RSTART + RLENGTH)) {
        link = substr(text, RSTART + 1, RLENGTH - 2)
        middle = index(link, "](")
        names[++count] = substr(link, 1, middle - 1)
        hrefs[count] = substr(link, middle + 2)
    }
    return count
}

function child(name, href) {
    if (href in listed) return
    listed[href] = 1
    if (!children++) print "    items:"
    entry("    ", name, href)
}

function directory(readme,    path, line, count, i, names, hrefs) {
    path = substr(readme, 1, index(readme, "/"))
    while ((getline line < ("docs/" readme)) > 0) {
        count = links(line, names, hrefs)
        for (i = 1; i <= count; i++) if (hrefs[i] !~ /\//) child(names[i], path hrefs[i])
    }
}

BEGIN {
    FS = "|"
    entry("", "Overview", "README.md")
    # A page that has its own row is not nested below another page as well.
    while ((getline < "docs/README.md") > 0) for (i = links($2, names, hrefs); i > 0; i--) listed[hrefs[i]] = 1
}

/^## / { entry("", substr($0, 4), ""); print "  expanded: true"; print "  items:" }

/^\|.*\.md\)/ {
    count = links($2, names, hrefs)
    label = $2
    gsub(/^ +| +$/, "", label)
    children = 0
    if (!count) entry("  ", label, "")
    for (i = 1; i <= count; i++) {
        children = 0
        entry("  ", names[i], hrefs[i])
        if (hrefs[i] ~ /^[a-z-]+\/README\.md$/) directory(hrefs[i])
    }
    count = links($3, names, hrefs)
    for (i = 1; i <= count; i++) child(names[i], hrefs[i])
}
