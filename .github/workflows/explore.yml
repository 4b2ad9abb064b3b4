name: explore
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  explore:
    uses: ./.github/workflows/debian.yml
    with:
      command: make explore MINUTES=120
