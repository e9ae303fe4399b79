// The order `feature`. ../README.md describes it.

/** The limit of the semaphore in all programs. */
export const PERMITS = 4;

/**
 * Returns the answer, when the last operation has ended. `operations` has a function for each name.
 * It takes `{ number, key, keys, sqlPort }` of a caller and the number of that caller's operations
 * so far, and returns the number of its results.
 */
export async function repeatOperation([name, keyPattern, ...words], operations) {
  const [callers, size, time, sqlPort] = words.map(Number);
  const end = performance.now() + time;
  let allOperations = 0;
  let allResults = 0;

  async function repeat(number) {
    const key = keyPattern.replaceAll("#", number);
    const keys = Array.from({ length: size }, (_, nth) => `${key}-${nth}`);
    for (let nth = 0; nth === 0 || performance.now() < end; nth += 1) {
      const results = await operations[name]({ number, key, keys, sqlPort }, nth);
      allOperations += 1;
      allResults += results;
    }
  }

  await Promise.all(Array.from({ length: callers }, (_, number) => repeat(String(number))));
  return `done ${allOperations} ${allResults}`;
}
