// The vendored uPlot comes without types. These are the parts of it that charts.js uses.

interface Plot {
  readonly ctx: CanvasRenderingContext2D;
  readonly bbox: { left: number; top: number; width: number; height: number };
  readonly cursor: { left: number };
  readonly over: HTMLElement;
  readonly width: number;
  readonly height: number;
  valToPos(value: number, scale: "x" | "y", inCanvasPixels?: boolean): number;
  setSize(size: { width: number; height: number }): void;
  destroy(): void;
}

interface PlotOptions {
  tzDate(seconds: number): Date;
  hooks: Record<string, ((u: Plot) => void)[]>;
  [option: string]: unknown;
}

declare const uPlot: {
  new (options: PlotOptions, data: unknown, place: HTMLElement): Plot;
  readonly pxRatio: number;
  readonly paths: { stepped(options: { align: number }): unknown };
  join(tables: number[][][]): unknown;
  tzDate(date: Date, zone: string): Date;
};
