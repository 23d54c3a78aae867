    - uses: aws-actions/configure-aws-credentials@v5
      with:
        role-to-assume: @ROLE@
        # The cluster's user ends with this name.
        role-session-name: @SESSION@
        aws-region: ${{ vars.AWS_REGION }}
    - name: Log in to the cluster
      run: aws eks update-kubeconfig --name "$CLUSTER"
      env:
        CLUSTER: ${{ vars.CLUSTER_NAME }}
