// Package transition says what each command of the journal does; see [Apply].
//
// A transition takes a View and a Command. It returns a Change (what to write) or a Refusal (why nothing happens). So masters that
// apply the same commands in the same order hold the same state. The replicated journal rests on that.
//
// # Between builds
//
// Masters of two builds apply the same journal during an upgrade. So a transition decides by bytes, ASCII letters and
// stored values only. Some values depend on tables of the build: the lower case of an index name, the form of a
// locator, the JSON of properties. They are computed before a command is proposed, and travel in it.
package transition
