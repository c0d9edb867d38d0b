/// A slab of elements with stable indexes, which are reused after removal.
struct WatchSlots<Element: Sendable>: Sendable {
    /// The slots, nil where free; callers may only mutate occupied ones in place.
    var elements: [Element?] = []

    private var free: [Int] = []

    var count: Int { elements.count - free.count }

    mutating func insert(_ element: Element) -> Int {
        if let number = free.popLast() {
            elements[number] = element
            return number
        }
        elements.append(element)
        return elements.count - 1
    }

    mutating func remove(_ number: Int) {
        guard elements[number] != nil else { return }
        elements[number] = nil
        free.append(number)
    }
}
