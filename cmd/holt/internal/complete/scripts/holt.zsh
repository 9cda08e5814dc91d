#compdef holt
# zsh completion for holt. To load it: source <(holt completion zsh), after compinit

_holt() {
	local word text
	local -a found shown
	while IFS=$'\t' read -r word text; do
		if [[ $word == :files ]]; then
			_files
			return
		fi
		found+=("$word")
		shown+=("$word${text:+  -- $text}")
	done < <(${~words[1]} complete zsh -- "${(@Q)words[2,CURRENT]}" 2>/dev/null)
	compadd -l -d shown -a found
}

if [ "${funcstack[1]}" = _holt ]; then
	_holt "$@"
else
	compdef _holt holt
fi
