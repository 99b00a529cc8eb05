// The parts of the WebAssembly API that Helios uses. TypeScript declares them only in its DOM
// library, which we do not use.
declare global {
  namespace WebAssembly {
    class Module {
      constructor(bytes: Uint8Array);
    }
    class Instance {
      constructor(module: Module, imports?: Record<string, Record<string, unknown>>);
      readonly exports: Record<string, unknown>;
    }
    class Memory {
      readonly buffer: ArrayBuffer;
      grow(pages: number): number;
    }
    class Table {
      readonly length: number;
      grow(count: number): number;
      get(index: number): unknown;
      set(index: number, value: unknown): void;
    }
    class Global {
      value: number;
    }
    class Exception {}
    class RuntimeError extends Error {}
  }
}

export {};
