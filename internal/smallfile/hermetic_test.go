package smallfile

import _ "github.com/lancemaster/lancemaster/internal/test/hermetic"
