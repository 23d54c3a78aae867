# Every application of the shared namespace installs this chart, under its own name.
version: 1
crashes: false
hasFrontEnd: true
hasDatabase: false
# Whether its Service selects the front ends of all applications.
isLoose: false
# The names of a further Service, and of a Job that is a hook.
service: ""
hook: ""
# The Service of the database that each request calls.
calls: postgres-db
images: {busybox: "", postgres: ""}
