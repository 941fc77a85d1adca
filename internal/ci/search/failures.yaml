# The open failures of the search, which appends them here. An entry leaves only with a fix and a test: see
# docs/testing.md.
