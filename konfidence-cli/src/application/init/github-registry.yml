    - name: Log in to the registry
      run: printenv REGISTRY_PASSWORD | docker login @HOST@ --username "$REGISTRY_USER" --password-stdin
      env:
        REGISTRY_USER: ${{ @USER@ }}
        REGISTRY_PASSWORD: ${{ @PASSWORD@ }}
