package rulefile

import _ "github.com/lancemaster/lancemaster/internal/test/hermetic"
