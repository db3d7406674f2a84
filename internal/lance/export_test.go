package lance

const (
	FooterLen           = footerLen
	IndependentCovering = independentCovering
	MaxDepth            = maxDepth
	MaxFields           = maxFields
	MaxIndexFields      = maxIndexFields
	MaxIndexes          = maxIndexes
	MaxManifest         = maxManifest
	MaxText             = maxText
	MaxTexts            = maxTexts
	MixedFileFormats    = mixedFileFormats
)

var (
	NewLower    = newLower
	ParseFooter = parseFooter
)
