// The vendored uPlot comes without types.
declare const uPlot: any;
