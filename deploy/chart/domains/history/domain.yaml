group: konfidence.cloud
definitions: [stagehistories]
