#!/bin/sh
# Usage: docs/pictures/chaos.sh REPORT
# Renders chaos.png from the report that the README's chaos command writes. The SVG files here are their own sources.
set -eu
[ "$(id -u)" != 0 ] || as_root=--no-sandbox
chromium --headless ${as_root:-} --disable-background-networking --hide-scrollbars --window-size=1200,860 \
  --screenshot="$(dirname "$0")/chaos.png" "file://$(realpath "$1")"
