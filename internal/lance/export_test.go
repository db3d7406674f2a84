package lance

const (
	FooterLen           = footerLen
	IndependentCovering = independentCovering
	MaxDepth            = maxDepth
	MaxFields           = maxFields
	MaxIndexFields      = maxIndexFields
	MaxIndexes          = maxIndexes
	MaxText             = maxText
	MaxTexts            = maxTexts
	MixedFileFormats    = mixedFileFormats
)

var (
	NewLower    = newLower
	ParseFooter = parseFooter
)
