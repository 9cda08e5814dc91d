# bash completion for holt. To load it: source <(holt completion bash)

_holt() {
	local word
	COMPREPLY=()
	while IFS= read -r word; do
		if [ "$word" = :files ]; then
			return # -o default makes bash complete file names
		fi
		COMPREPLY+=("$word")
	done < <("${1/#\~\//$HOME/}" complete bash -- "${COMP_LINE:0:COMP_POINT}" "$2" 2>/dev/null)
	if [ ${#COMPREPLY[@]} = 0 ]; then
		compopt +o default 2>/dev/null # bash 3 has no compopt
	fi
}

complete -o default -F _holt holt
