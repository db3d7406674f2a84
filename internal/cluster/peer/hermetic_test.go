package peer

import _ "github.com/lancemaster/lancemaster/internal/test/hermetic"
