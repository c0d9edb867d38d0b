# Converts one command's unwrapped --help to roff. Options that every command has are listed only if
# is_root is set.

function escape(text) {
    gsub(/\\/, "\\\\e", text)
    gsub(/-/, "\\\\-", text)
    gsub(/'/, "\\\\(aq", text)
    gsub(/`/, "\\\\(ga", text)
    return "\\&" text
}

function end_example() {
    if (in_example) print ".fi"
    in_example = 0
}

function paragraph(text) {
    end_example()
    print (after_blank || NR == 1) ? ".PP" : ".br"
    print escape(text)
}

# A heading is printed with its first entry, so that an empty list has none.
function entry(label, text) {
    hidden = !is_root && label ~ /^(--version|-h, --help)$/
    if (hidden) return
    if (heading != "") print ".PP\n" escape(heading)
    heading = ""
    print ".TP\n\\fB" escape(label) "\\fR"
    if (text != "") print escape(text)
}

/^ *$/ { after_blank = 1; next }

/^OVERVIEW: / { paragraph(substr($0, 11)); after_blank = 0; next }

/^USAGE: / {
    end_example()
    if (!is_root) print ".PP\nUsage: \\fB" escape(substr($0, 8)) "\\fR"
    after_usage = 1
    next
}

after_usage && /^[A-Z][^a-z]*:$/ {
    heading = substr($0, 1, 1) tolower(substr($0, 2))
    in_list = 1
    next
}

/^  See '.* help / { next }

in_list && /^  [^ ]/ {
    line = substr($0, 3)
    # Descriptions start in column 27, or on the next line after a longer label.
    if (match(line, /  +/)) entry(substr(line, 1, RSTART - 1), substr(line, RSTART + RLENGTH))
    else if (substr(line, 24, 1) == " " && substr(line, 25, 1) ~ /[^-<]/) entry(substr(line, 1, 23), substr(line, 25))
    else entry(line, "")
    next
}

after_usage {
    sub(/^ +/, "")
    if (!hidden) print ".br\n" escape($0)
    next
}

/^ / {
    if (!in_example) print (after_blank ? ".PP\n.nf" : ".nf")
    in_example = 1
    after_blank = 0
    print escape($0)
    next
}

{ paragraph($0); after_blank = 0 }

END { end_example() }
