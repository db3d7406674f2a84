package repeats

var Settings = settings
