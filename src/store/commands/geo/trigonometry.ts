// Sine, cosine and arc sine that give the same result on every machine and with every version of
// Node, unlike those of Math: only additions, multiplications, divisions and square roots, whose
// results IEEE 754 defines. The error is below two units in the last place.

/** Pi / 2 in three parts; multiples of the first two are exact. */
const HALF_PI = [1.5707963267341256, 6.077100506303966e-11, 2.0222662487959506e-21] as const;

/** Enough terms for angles up to pi / 4. */
const TAYLOR_TERMS = 10;

function taylorSine(x: number): number {
  const square = x * x;
  let sum = 0;
  for (let n = TAYLOR_TERMS; n >= 1; n--) sum = (-square / (2 * n * (2 * n + 1))) * (1 + sum);
  return x + x * sum;
}

function taylorCosine(x: number): number {
  const square = x * x;
  let sum = 0;
  for (let n = TAYLOR_TERMS; n >= 2; n--) sum = (-square / (2 * n * (2 * n - 1))) * (1 + sum);
  const half = square / 2;
  return 1 - (half + half * sum);
}

/** Computes sin(x + turns * pi / 2). Precision drops for angles beyond a few full circles. */
function shiftedSine(x: number, turns: number): number {
  const quarter = Math.round(x / (HALF_PI[0] + HALF_PI[1]));
  const rest = x - quarter * HALF_PI[0] - quarter * HALF_PI[1] - quarter * HALF_PI[2];
  const place = (((quarter + turns) % 4) + 4) % 4;
  const value = place % 2 === 0 ? taylorSine(rest) : taylorCosine(rest);
  return place < 2 ? value : -value;
}

export function sine(x: number): number {
  return shiftedSine(x, 0);
}

export function cosine(x: number): number {
  return shiftedSine(x, 1);
}

/** `x` must be in [0, 1]. */
export function arcSine(x: number): number {
  if (x > 0.5) {
    return HALF_PI[0] - (2 * taylorArcSine(Math.sqrt((1 - x) / 2)) - HALF_PI[1]);
  }
  return taylorArcSine(x);
}

/** Requires x <= 0.5, where each term of the series is at most a quarter of the previous one. */
function taylorArcSine(x: number): number {
  const square = x * x;
  let sum = 0;
  for (let n = 26; n >= 1; n--) {
    const odd = 2 * n - 1;
    sum = ((square * odd * odd) / (2 * n * (2 * n + 1))) * (1 + sum);
  }
  return x + x * sum;
}
