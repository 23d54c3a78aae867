group: konfidence.cloud
definitions: [notifiers]
needs: [history]
credentialsFlag: --notify-credentials
flags:
  hosts: --notify-hosts
  consoleUrl: --notify-console-url
