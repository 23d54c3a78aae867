group: konfidence.cloud
