package safetext

import (
	"fmt"
	"strings"
)

// Counted is a number with its noun, as in "1 row" or "2 indexes".
func Counted[N int | int32 | int64 | uint64](n N, one string) string {
	if n == 1 {
		return "1 " + one
	}
	if strings.HasSuffix(one, "x") {
		one += "e"
	}
	return fmt.Sprintf("%d %ss", n, one)
}
