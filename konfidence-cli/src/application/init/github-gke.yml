    - id: google
      uses: google-github-actions/auth@v3
      with:
        workload_identity_provider: ${{ vars.WORKLOAD_IDENTITY_PROVIDER }}
        service_account: @SUBJECT@
        token_format: access_token
    - uses: google-github-actions/get-gke-credentials@v3
      with:
        project_id: ${{ vars.CLUSTER_PROJECT }}
        location: ${{ vars.CLUSTER_LOCATION }}
        cluster_name: ${{ vars.CLUSTER_NAME }}
