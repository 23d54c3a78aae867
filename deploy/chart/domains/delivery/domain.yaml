group: konfidence.cloud
# Another platform may own definitions of these names, which would make Helm refuse a release that does not need them.
definitions: [deploymenttargets, stageversions, vectoractivations, vectordeployments]
# Without this domain a Stage never gets a status, so its own definition cannot make Helm and Flux wait for one.
reportsOn: [stages]
