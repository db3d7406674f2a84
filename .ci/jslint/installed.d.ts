// The suites install these packages themselves, in several releases.
declare module "@lancedb/lancedb";
declare module "@langchain/*";
