/** An output for complete lines. */
export interface LineSink {
  write(line: string): unknown;
}
