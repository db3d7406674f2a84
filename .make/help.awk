# Prints the described targets of make files under their headings, or only those that the variable `only` lists.
BEGIN {
  FS = ":.*## "
  print "usage: make TARGET [OPTION=value]. What a target needs beside Go and Python is in parentheses."
}

/^##@ / && $0 != heading {
  heading = $0
  all = all "\n" substr(heading, 5) "\n"
}

/^[a-z0-9-]+:.*## / {
  line[$1] = sprintf("  %-22s %s", $1, $2)
  all = all line[$1] "\n"
}

END {
  if (only == "") {
    printf "%s", all
    exit
  }
  print ""
  count = split(only, names, " ")
  for (i = 1; i <= count; i++) print line[names[i]]
  print "\n`make help-all` also lists the others: single linters, suites, benchmarks and packaging."
}
