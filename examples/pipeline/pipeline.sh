#!/bin/sh
# The stages of a pipeline: check, plan or deploy. The last two need NODE_URL, BOOTSTRAP_TOKEN and, for a private authority, CA_FILE.
set -eu

remote() { bootstrap "$@" --url="$url" --ca-file="${CA_FILE:-}"; }

# NODE_URL may list several nodes, separated by spaces. The first that responds is used, or else the last.
select_node() {
  url=
  for url in $NODE_URL; do
    if remote status >/dev/null; then return; fi
  done
}

case "${1:-}" in
check)
  bootstrap -configcheck -offline
  bootstrap test # it warns that site.properties is not here
  ;;
plan)
  select_node
  remote deploy --dry-run
  ;;
deploy)
  select_node
  remote deploy
  remote status
  # 1 is degraded, as with a standby that is down. Only failing and unknown fail the stage.
  remote health || [ $? -eq 1 ]
  ;;
*)
  echo "usage: $0 check|plan|deploy" >&2
  exit 2
  ;;
esac
