# Prints a Makefile's targets in groups. Only the first group has descriptions, unless `all` is set.
# A target belongs to the first group whose pattern matches its name.
function group(title, pattern) {
    titles[++groups] = title
    patterns[groups] = "^(" pattern ")$"
}

BEGIN {
    group("Get started", "run|test|package|install|up|down|help-all")
    group("Build", "setup|programs|build|profiles|reference|release|clean")
    group("Check the source", "check|lint|format|tidy")
    group("Test", "test-.*|[at]san|fuzz|bench.*|chaos")
    group("Image", "image|size|sbom|scan|check-arm64")
    group("Compose cluster", "logs|smoke|shell|monitoring-.*|s3-.*")
    group("Search cluster", "search-.*|health|shell-.*")
    group("Kubernetes", "kubernetes-.*")
    group("Simulated clouds", "sim-.*")
    group("Other", ".*")
}

/^[a-z0-9-]+:.*## / && !/^help:/ {
    name = substr($0, 1, index($0, ":") - 1)
    g = 1
    while (name !~ patterns[g]) g++
    described[g] = described[g] sprintf("  make %-20s %s\n", name, substr($0, index($0, "## ") + 3))
    if (width[g] + length(name) > 76) {
        names[g] = names[g] sprintf("\n%18s", "")
        width[g] = 0
    }
    names[g] = names[g] "  " name
    width[g] += length(name) + 2
}

END {
    for (g = 1; g <= groups; g++) {
        if (names[g] == "") continue
        if (all || g == 1) printf "%s%s\n%s%s", (g > 1 ? "\n" : ""), titles[g], described[g], (all ? "" : "\n")
        else printf "%-18s%s\n", titles[g], names[g]
    }
}
