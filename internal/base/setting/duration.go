package setting

import (
	"time"

	"holt/internal/base/units"
)

// ParseDuration parses the value of any flag or variable that takes a duration. See units.ParseDuration.
func ParseDuration(text string) (time.Duration, error) { return units.ParseDuration(text) }
