image: ""
replicas: 1
greeting: Good morning
