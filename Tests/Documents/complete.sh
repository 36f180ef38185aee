# shellcheck shell=bash
# Prints the bash completions for the last word of a command: complete.sh EXECUTABLE WORD…
executable=$1
name=${executable##*/}
shift
PATH=${executable%/*}:$PATH
# shellcheck source=/dev/null
source <("$executable" --generate-completion-script bash)
[[ $(complete -p "$name") =~ -F\ ([^ ]+) ]] || exit 1
COMP_WORDS=("$name" "$@")
COMP_CWORD=$#
COMP_LINE="${COMP_WORDS[*]}"
COMP_POINT=${#COMP_LINE}
"${BASH_REMATCH[1]}" "$name" "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
printf '%s\n' "${COMPREPLY[@]}"
