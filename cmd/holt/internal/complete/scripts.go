package complete

import _ "embed"

// The completion scripts for each shell.
var (
	//go:embed scripts/holt.bash
	Bash string
	//go:embed scripts/holt.zsh
	Zsh string
	//go:embed scripts/holt.fish
	Fish string
)
