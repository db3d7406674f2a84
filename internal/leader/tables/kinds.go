package tables

import (
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/source/folder"
	"github.com/lancemaster/lancemaster/internal/lance/source/namespace"
)

// kinds are those of catalogs. The first that takes a catalog counts, and the last takes all.
var kinds = []source.Kind{
	namespace.Kind,
	folder.Kind,
}
