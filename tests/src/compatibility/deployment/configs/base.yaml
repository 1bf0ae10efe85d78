# The file that existing.yaml extends.
region: europe-west1
