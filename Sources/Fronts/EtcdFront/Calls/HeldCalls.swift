/// The inputs of calls from other shards that wait at the `ReadinessGate`.
///
/// They stay charged to the request budget, which therefore bounds them.
struct HeldCalls {
    private var inputs: [CallAddress: [CallInput]] = [:]

    mutating func begin(with open: CallInput, from address: CallAddress) {
        inputs[address] = [open]
    }

    /// Keeps an input and returns true if its call is held.
    mutating func hold(_ input: CallInput, from address: CallAddress) -> Bool {
        !inputs.isEmpty && inputs[address]?.append(input) != nil
    }

    /// Returns the inputs of a call in their order, and whether its client still waits.
    mutating func release(_ address: CallAddress) -> (inputs: [CallInput], isWanted: Bool) {
        let held = inputs.removeValue(forKey: address) ?? []
        return (held, !held.contains { if case .cancel = $0 { true } else { false } })
    }
}
