package bodies_test

import _ "github.com/lancemaster/lancemaster/internal/test/hermetic"
