#!/bin/sh
# Both commands of the package for npm's registry. This script becomes the platform's command of the same name, so
# that no process stands between that command and a signal.
commands=$(node -p 'require(path.join(fs.realpathSync(process.argv[1]), "../..")).commands' "$0") || exit
exec "$commands/${0##*/}" "$@"
