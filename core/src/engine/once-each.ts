// Remembers what a costly pure function has made of an object. A cluster record can have megabytes, and is sent again and again until it has arrived.

/** The objects must not change. Results are forgotten with them. */
export function onceEach<Key extends object, Result>(compute: (key: Key) => Result): (key: Key) => Result {
  const results = new WeakMap<Key, Result>();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key) as Result;
  };
}
