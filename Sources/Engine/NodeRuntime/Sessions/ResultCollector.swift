/// Collects a fixed number of results that arrive in any order, and passes them on in slot order.
public final class ResultCollector<Value> {
    private var results: [Value?]
    private var missingCount: Int
    private let completion: ([Value]) -> Void

    /// Calls `completion` before it returns if `count` is zero.
    public init(count: Int, completion: @escaping ([Value]) -> Void) {
        results = [Value?](repeating: nil, count: count)
        missingCount = count
        self.completion = completion
        if count == 0 { completion([]) }
    }

    /// Fills a slot, which must be empty; the last one triggers the completion.
    public func set(_ result: Value, at slot: Int) {
        precondition(results[slot] == nil, "slot \(slot) already has a result")
        results[slot] = result
        missingCount -= 1
        if missingCount == 0 { completion(results.compactMap { $0 }) }
    }
}
