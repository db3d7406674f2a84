//go:build !linux && !darwin

package datadir

import "os"

func birthTime(*os.File) int64 { return 0 }
