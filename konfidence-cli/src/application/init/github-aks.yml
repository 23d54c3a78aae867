    - uses: azure/login@v2
      with:
        client-id: ${{ vars.AZURE_CLIENT_ID }}
        tenant-id: ${{ vars.AZURE_TENANT_ID }}
        subscription-id: ${{ vars.AZURE_SUBSCRIPTION_ID }}
    - uses: azure/use-kubelogin@v1
      with:
        kubelogin-version: latest
      env:
        GITHUB_TOKEN: ${{ github.token }}
    - uses: azure/aks-set-context@v4
      with:
        resource-group: ${{ vars.CLUSTER_RESOURCE_GROUP }}
        cluster-name: ${{ vars.CLUSTER_NAME }}
        admin: "false"
        use-kubelogin: "true"
